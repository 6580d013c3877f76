//! Where secrets are looked up: in files of one directory, and in variables of this process's environment whose names begin
//! as the operator says. What an app names is never opened: a file that hangs would stop everything, and others are nobody's
//! business.

use crate::{api::Failure, cipher::Cipher, leader::backup::Stored};
use arc_swap::ArcSwap;
use marathon_lite_core::{
    scheduler::{SecretStore, Unavailable, value_stored_under},
    secrets::{Content, Kind, Name},
};
use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::{self, ErrorKind, Read},
    os::unix::{ffi::OsStringExt, fs::OpenOptionsExt},
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    thread,
    time::Duration,
};

/// The largest secret, in bytes: it may become a variable of an environment.
const SECRET_BYTES_MAX: u64 = 64 * 1024;

/// The most files that are read.
const FILES_MAX: usize = 10_000;

/// How deep directories may lie in each other.
const DEPTH_MAX: usize = 8;

/// How often the files are read again.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// What apps may look up: `file:NAME`, `file:/DIRECTORY/NAME` or only the path; and `env:NAME`. Files are read in the
/// background, as often as they may have changed.
pub(crate) fn store(directory: Option<&Path>, prefix: Option<&str>) -> io::Result<SecretStore> {
    let prefix = prefix.map(str::to_owned);
    let files = directory.map(watch).transpose()?;
    Ok(SecretStore::new(move |source| {
        if let Some(name) = source.strip_prefix("env:") {
            let is_open = prefix.as_ref().is_some_and(|prefix| name.starts_with(prefix.as_str()));
            let value = is_open.then(|| std::env::var_os(name)).flatten();
            return value.map(|value| value.into_vec().into()).ok_or(Unavailable::NotFound);
        }
        let path = source.strip_prefix("file:").unwrap_or(source);
        files.as_ref().ok_or(Unavailable::NotFound)?.load().get(path.strip_prefix("//").unwrap_or(path))
    }))
}

/// The same store, which can also decrypt stored secrets.
pub(crate) fn with_cipher(store: SecretStore, cipher: Cipher) -> SecretStore {
    store.decrypting(move |name, sealed| {
        cipher.open(&name.to_string(), sealed).map(Arc::from).map_err(|why| Unavailable::Unusable(why.to_string()))
    })
}

/// The value of a stored secret or configuration file.
pub(crate) fn open(cipher: &Cipher, name: &Name, content: &Content) -> Result<Vec<u8>, Failure> {
    match name.kind {
        Kind::Config => Ok(content.0.to_vec()),
        Kind::Secret => cipher
            .open(&name.to_string(), &content.0)
            .map_err(|why| Failure::unavailable(format!("cannot read {}: {why}", name.in_words()))),
    }
}

/// Encrypts the secrets that an instance without the key has stored.
pub(crate) fn encrypt_stored(cipher: &Cipher, stored: &mut Stored) {
    for (key, value) in stored {
        let name = value_stored_under(key).filter(|name| name.kind == Kind::Secret);
        if let Some(sealed) = name.and_then(|name| cipher.reseal(&name.to_string(), value)) {
            *value = sealed;
        }
    }
}

fn watch(directory: &Path) -> io::Result<Arc<ArcSwap<Files>>> {
    // Not its real path: a link on the way may be pointed elsewhere.
    let directory = std::path::absolute(directory)?;
    let files = Arc::new(ArcSwap::from_pointee(Files::read(&directory)?));
    let watched = Arc::downgrade(&files);
    thread::Builder::new().name("secrets".to_owned()).spawn(move || keep_reading(&directory, &watched))?;
    Ok(files)
}

/// Reads the files again and again, until nobody asks for them any more.
fn keep_reading(directory: &Path, files: &Weak<ArcSwap<Files>>) {
    let mut has_warned = false;
    loop {
        thread::sleep(RELOAD_INTERVAL);
        let read = Files::read(directory);
        let Some(files) = files.upgrade() else { return };
        if let Some(error) = read.as_ref().err().filter(|_| !has_warned) {
            tracing::warn!(directory = %directory.display(), %error, "cannot reload the secrets");
        }
        has_warned = read.is_err();
        match read {
            Ok(read) => files.store(Arc::new(read)),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                files.store(Arc::new(Files::none("the directory of secrets does not exist any more")));
            }
            // While they cannot be read, what they held is still right.
            Err(_) => {}
        }
    }
}

/// Why a file is no secret. Apps show this text, so it includes the cause.
#[derive(Debug, thiserror::Error)]
enum FileError {
    #[error("cannot follow {0}: {1}")]
    Follow(PathBuf, io::Error),
    #[error("cannot read {0}: {1}")]
    Read(PathBuf, io::Error),
    #[error("{0} is a link that leads out of the directory of secrets")]
    Outside(PathBuf),
    #[error("{0} is a link to a directory above it")]
    Cycle(PathBuf),
    #[error("it is more than {max} directories deep", max = DEPTH_MAX)]
    TooDeep,
}

/// The directory at one moment.
#[derive(Debug, Default)]
struct Files {
    /// Its path as the operator wrote it, and its real one.
    paths: [PathBuf; 2],
    /// The content of each file, or why it is no secret.
    files: BTreeMap<PathBuf, Result<Arc<[u8]>, FileError>>,
    /// Each directory, and why not all of it was read.
    directories: BTreeMap<PathBuf, Option<String>>,
}

impl Files {
    fn none(why: &str) -> Self {
        Self { directories: [(PathBuf::new(), Some(why.to_owned()))].into(), ..Self::default() }
    }

    fn read(directory: &Path) -> io::Result<Self> {
        let root = directory.canonicalize()?;
        let mut all = Self { paths: [directory.to_owned(), root.clone()], ..Self::default() };
        all.add_directory(Path::new(""), &mut vec![root])?;
        Ok(all)
    }

    fn get(&self, path: &str) -> Result<Arc<[u8]>, Unavailable> {
        let below = self.paths.iter().find_map(|root| Path::new(path).strip_prefix(root).ok()?.to_str());
        let name = Path::new(below.unwrap_or(path).trim_start_matches('/'));
        if let Some(file) = self.files.get(name) {
            return file.as_ref().cloned().map_err(|error| Unavailable::Unusable(error.to_string()));
        }
        let why_not = |above: &Path| match self.files.get(above) {
            Some(file) => file.as_ref().err().map(FileError::to_string),
            None => self.directories.get(above)?.clone(),
        };
        let directory = || self.directories.contains_key(name).then(|| "it is a directory".to_owned());
        Err(name.ancestors().find_map(why_not).or_else(directory).map_or(Unavailable::NotFound, Unavailable::Unusable))
    }

    /// Reads the last of the real paths in `way`, which begins with the root.
    fn add_directory(&mut self, name: &Path, way: &mut Vec<PathBuf>) -> io::Result<()> {
        let mut skipped = None;
        for entry in fs::read_dir(&way[way.len() - 1])?.flatten() {
            // Kubernetes keeps the versions of a volume under such names, and links to the files of the current one.
            if entry.file_name().as_encoded_bytes().starts_with(b"..") {
                continue;
            }
            if self.files.len().max(self.directories.len()) >= FILES_MAX {
                skipped = Some(format!("the directory of secrets has more than {FILES_MAX} files"));
                break;
            }
            let name = name.join(entry.file_name());
            if let Err(why) = self.add(&name, &entry.path(), way) {
                self.files.insert(name, Err(why));
            }
        }
        self.directories.insert(name.to_owned(), skipped);
        Ok(())
    }

    fn add(&mut self, name: &Path, path: &Path, way: &mut Vec<PathBuf>) -> Result<(), FileError> {
        let real = path.canonicalize().map_err(|error| FileError::Follow(name.to_owned(), error))?;
        if !real.starts_with(&way[0]) {
            return Err(FileError::Outside(name.to_owned()));
        }
        if !real.is_dir() {
            let content = read(&real).map_err(|error| FileError::Read(name.to_owned(), error))?;
            self.files.insert(name.to_owned(), Ok(content.into()));
            return Ok(());
        }
        if way.contains(&real) {
            return Err(FileError::Cycle(name.to_owned()));
        }
        if way.len() > DEPTH_MAX {
            return Err(FileError::TooDeep);
        }
        way.push(real);
        let added = self.add_directory(name, way);
        way.pop();
        added.map_err(|error| FileError::Read(name.to_owned(), error))
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = OpenOptions::new().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    let mut content = Vec::new();
    if file.take(SECRET_BYTES_MAX + 1).read_to_end(&mut content)? as u64 > SECRET_BYTES_MAX {
        return Err(io::Error::other(format!("it is larger than {} KiB", SECRET_BYTES_MAX / 1024)));
    }
    Ok(content)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::{sys::stat::Mode, unistd::mkfifo};
    use std::os::unix::fs::symlink;

    fn write(path: &Path, content: impl AsRef<[u8]>) {
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// The content of a secret, or why there is none.
    fn text(store: &SecretStore, source: &str) -> String {
        match store.get(source) {
            Ok(content) => String::from_utf8_lossy(&content).into_owned(),
            Err(Unavailable::NotFound) => "not found".to_owned(),
            Err(Unavailable::Unusable(why)) => why,
        }
    }

    fn wait_for(store: &SecretStore, source: &str, expected: &str) {
        while text(store, source) != expected {
            thread::park_timeout(Duration::from_millis(20));
        }
    }

    #[test]
    fn only_files_of_the_directory_are_secrets() {
        let directory = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        write(&place("db/password"), "s3cr3t\n");
        write(&other.path().join("file"), "private");
        symlink("db/password", place("link")).unwrap();
        let store = store(Some(directory.path()), None).unwrap();
        let full = place("db/password").canonicalize().unwrap().display().to_string();
        for source in ["db/password", "file:db/password", "file:/db/password", "link", &full, &format!("file://{full}")]
        {
            assert_eq!(text(&store, source), "s3cr3t\n", "{source}");
        }
        let elsewhere = other.path().join("file").display().to_string();
        for source in ["db/../db/password", &elsewhere, "/etc/passwd", "env:PATH", "db/other"] {
            assert_eq!(text(&store, source), "not found", "{source}");
        }
    }

    #[test]
    fn a_file_that_is_no_secret_has_a_reason() {
        let directory = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        write(&place("long"), "x".repeat(70_000));
        write(&place("1/2/3/4/5/6/7/8/near"), "near");
        write(&place("1/2/3/4/5/6/7/8/9/deep"), "deep");
        write(&other.path().join("file"), "private");
        for (target, link) in [(other.path(), "escape"), (Path::new("gone"), "broken"), (Path::new("."), "circle")] {
            symlink(target, place(link)).unwrap();
        }
        mkfifo(&place("pipe"), Mode::S_IRWXU).unwrap();
        let store = store(Some(directory.path()), None).unwrap();
        for (source, why) in [
            ("long", "larger than 64 KiB"),
            ("1/2/3/4/5/6/7/8/near", "near"),
            ("1/2/3/4/5/6/7/8/9/deep", "more than 8 directories deep"),
            ("escape/file", "escape is a link that leads out"),
            ("broken", "cannot follow broken"),
            ("circle/long", "a link to a directory above it"),
            ("pipe", "not a regular file"),
            ("1/2", "it is a directory"),
        ] {
            assert!(text(&store, source).contains(why), "{source}: {}", text(&store, source));
        }
    }

    #[test]
    fn links_are_followed_as_they_are_now() {
        let directory = tempfile::tempdir().unwrap();
        let place = |name: &str| directory.path().join(name);
        write(&place("v1/shop/password"), "old");
        // As Kubernetes mounts a secret with a key in a directory.
        write(&place("v2/..2026_01_01/shop/password"), "new");
        for (target, link) in [("..2026_01_01", "v2/..data"), ("..data/shop", "v2/shop"), ("v1", "now"), ("v2", "next")]
        {
            symlink(target, place(link)).unwrap();
        }
        let store = store(Some(&place("now")), None).unwrap();
        assert_eq!(text(&store, "shop/password"), "old");
        fs::rename(place("next"), place("now")).unwrap();
        wait_for(&store, "shop/password", "new");
        assert_eq!(text(&store, &place("now/shop/password").display().to_string()), "new");
        fs::remove_file(place("now")).unwrap();
        wait_for(&store, "shop/password", "the directory of secrets does not exist any more");
    }

    #[test]
    fn a_leader_with_the_key_encrypts_only_secrets() {
        let keys = ["secret-values/secret:/a@1", "secret-values/config:/a@1", "secrets/secret:/a"];
        let plain = Cipher::default().seal("secret:/a", b"value");
        let cipher = Cipher::with_key(1);
        let mut stored: Stored = keys.map(|key| (key.to_owned(), plain.clone())).into();
        encrypt_stored(&cipher, &mut stored);
        assert_eq!(keys.map(|key| stored[key] == plain), [false, true, true]);
        assert_eq!(cipher.open("secret:/a", &stored[keys[0]]).unwrap(), b"value");
    }

    #[test]
    fn only_variables_of_the_right_name_are_secrets() {
        let store = store(None, Some("PAT")).unwrap();
        assert!(store.get("env:PATH").is_ok());
        for source in ["env:HOME", "env:PATENT", "/etc/passwd"] {
            assert_eq!(store.get(source), Err(Unavailable::NotFound));
        }
        let error = super::store(Some(Path::new("/no/such/directory")), None).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::NotFound);
    }
}
