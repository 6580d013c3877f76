//! Where secrets are looked up: in files of one directory, and in variables of this process's environment whose names begin
//! as the operator says. What an app names is never opened: a file that hangs would stop everything, and others are nobody's
//! business.

use arc_swap::ArcSwap;
use marathon_lite_core::scheduler::SecretStore;
use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    io::{self, Read},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    thread,
    time::Duration,
};

/// The largest secret, in bytes: it becomes a variable of an environment.
const SECRET_BYTES_MAX: u64 = 64 * 1024;

/// The most files that are read.
const FILES_MAX: usize = 10_000;

/// How deep directories may lie in each other.
const DEPTH_MAX: usize = 8;

/// How often the files are read again.
const LOOK: Duration = Duration::from_secs(1);

/// What files hold, by their path below the directory.
type Texts = BTreeMap<String, String>;

/// What apps may look up: `file:NAME`, `file:/DIRECTORY/NAME` or only the path, without the line break at its end; and
/// `env:NAME`. Files are read in the background, as often as they may have changed.
///
/// # Errors
/// If the directory cannot be read.
pub(crate) fn store(directory: Option<&Path>, prefix: Option<&str>) -> io::Result<SecretStore> {
    let prefix = prefix.map(str::to_owned);
    let mut files = None;
    if let Some(directory) = directory {
        let directory = directory.canonicalize()?;
        let texts = Arc::new(ArcSwap::from_pointee(read_all(&directory)?));
        let (root, watched) = (directory.clone(), Arc::downgrade(&texts));
        thread::Builder::new().name("secrets".to_owned()).spawn(move || keep_reading(&root, &watched))?;
        files = Some((directory.display().to_string(), texts));
    }
    Ok(SecretStore::new(move |source| {
        if let Some(name) = source.strip_prefix("env:") {
            let is_open = prefix.as_ref().is_some_and(|prefix| name.starts_with(prefix.as_str()));
            return if is_open { std::env::var(name).ok() } else { None };
        }
        let (directory, texts) = files.as_ref()?;
        let path = source.strip_prefix("file:").unwrap_or(source);
        let path = path.strip_prefix("//").map_or(path, |path| path);
        let name = path.strip_prefix(directory.as_str()).unwrap_or(path).trim_start_matches('/');
        texts.load().get(name).cloned()
    }))
}

/// Reads the files again and again, until nobody asks for them any more.
fn keep_reading(directory: &Path, texts: &Weak<ArcSwap<Texts>>) {
    loop {
        thread::sleep(LOOK);
        // While they cannot be read, what they held is still right.
        let read = read_all(directory);
        let Some(texts) = texts.upgrade() else { return };
        match read {
            Ok(read) if read != **texts.load() => texts.store(Arc::new(read)),
            Ok(_) => {}
            Err(error) => tracing::warn!(directory = %directory.display(), %error, "cannot reload the secrets"),
        }
    }
}

fn read_all(root: &Path) -> io::Result<Texts> {
    let mut texts = Texts::new();
    let mut directories = vec![(root.to_owned(), 0)];
    while let Some((directory, depth)) = directories.pop() {
        let entries = match fs::read_dir(&directory) {
            // Others are not ours, as what a file system finds is not.
            Err(error) if directory != root => {
                tracing::debug!(directory = %directory.display(), %error, "skipping unreadable secrets");
                continue;
            }
            entries => entries?,
        };
        for path in entries.flatten().map(|entry| entry.path()) {
            // A link may lead to another file of the directory, as where secrets are mounted, but not out of it.
            let Some(real) = path.canonicalize().ok().filter(|real| real.starts_with(root)) else { continue };
            if real.is_dir() {
                if depth < DEPTH_MAX && !path.is_symlink() {
                    directories.push((path, depth + 1));
                }
            } else if texts.len() < FILES_MAX
                && let Some(text) = read(&real)
                && let Ok(name) = path.strip_prefix(root).map(Path::to_owned).map(PathBuf::into_os_string)
                && let Ok(name) = name.into_string()
            {
                texts.insert(name, text);
            }
        }
    }
    Ok(texts)
}

/// The text of a secret; none if it is no file, no text or too long.
fn read(path: &Path) -> Option<String> {
    let file = OpenOptions::new().read(true).custom_flags(nix::libc::O_NONBLOCK).open(path).ok()?;
    if !file.metadata().ok()?.is_file() {
        return None;
    }
    let mut text = String::new();
    file.take(SECRET_BYTES_MAX + 1).read_to_string(&mut text).ok()?;
    let is_short = text.len() as u64 <= SECRET_BYTES_MAX;
    is_short.then(|| text.strip_suffix('\n').unwrap_or(&text).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::{sys::stat::Mode, unistd::mkfifo};
    use std::os::unix::fs::symlink;

    #[test]
    fn only_files_of_the_directory_are_secrets() {
        let (directory, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let place = |name: &str| directory.path().join(name);
        fs::create_dir(place("db")).unwrap();
        fs::write(place("db/password"), "s3cr3t\n").unwrap();
        fs::write(place("long"), "x".repeat(70_000)).unwrap();
        fs::write(other.path().join("file"), "private").unwrap();
        symlink(other.path().join("file"), place("escape")).unwrap();
        symlink("db/password", place("link")).unwrap();
        mkfifo(&place("pipe"), Mode::S_IRWXU).unwrap();
        let store = store(Some(directory.path()), None).unwrap();
        let full = place("db/password").canonicalize().unwrap().display().to_string();
        for source in ["db/password", "file:db/password", "file:/db/password", "link", &full, &format!("file://{full}")]
        {
            assert_eq!(store.get(source).as_deref(), Some("s3cr3t"), "{source}");
        }
        let elsewhere = other.path().join("file").display().to_string();
        for source in ["long", "escape", "pipe", "db", "db/../db/password", &elsewhere, "/etc/passwd", "env:PATH", ""] {
            assert_eq!(store.get(source), None, "{source}");
        }
        fs::write(place("new"), "news").unwrap();
        while store.get("new").is_none() {
            thread::yield_now();
        }
    }

    #[test]
    fn only_variables_of_the_right_name_are_secrets() {
        let store = store(None, Some("PAT")).unwrap();
        assert!(store.get("env:PATH").is_some());
        assert!(
            store.get("env:HOME").is_none() && store.get("env:PATENT").is_none() && store.get("/etc/passwd").is_none()
        );
        let error = super::store(Some(Path::new("/no/such/directory")), None).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::NotFound);
    }
}
