//! Writes HAProxy's files. Each file is replaced atomically.

use haproxy_gen_core::render::{Map, Rendered, with_distinct_names};
use std::{
    fs::{self, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

const PREVIOUS_MAX: usize = 10;

const CONFIG: &str = "haproxy.cfg";

/// The next configuration, while HAProxy has a look at it. Its complaints are read by this ending.
const CANDIDATE: &str = "candidate.cfg";

const PREVIOUS: &str = "previous";

#[derive(Debug, thiserror::Error)]
#[error("{}", path.display())]
pub(crate) struct Error {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// The configuration and the maps as they are on the disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Texts(Vec<(String, Option<String>)>);

#[derive(Debug, Clone)]
pub(crate) struct Files {
    directory: PathBuf,
}

impl Files {
    pub(crate) fn open(directory: &Path) -> Result<Self, Error> {
        let failed = |source| Error { path: directory.to_owned(), source };
        fs::create_dir_all(directory.join(PREVIOUS)).map_err(failed)?;
        Ok(Self { directory: directory.canonicalize().map_err(failed)? })
    }

    /// The files of an earlier or current run. This creates nothing.
    pub(crate) fn existing(directory: &Path) -> Option<Self> {
        Some(Self { directory: directory.canonicalize().ok()? })
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(crate) fn config(&self) -> PathBuf {
        self.path(CONFIG)
    }

    /// The text of the configuration; none if there is none.
    pub(crate) fn read_config(&self) -> Result<Option<String>, Error> {
        self.read(CONFIG)
    }

    /// The text of a map; none if there is none.
    pub(crate) fn read_map(&self, map: Map) -> Result<Option<String>, Error> {
        self.read(map.file_name())
    }

    /// The text of a file; none if there is no such file.
    pub(crate) fn read(&self, name: &str) -> Result<Option<String>, Error> {
        let path = self.path(name);
        match fs::read(&path) {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(source) => Err(Error { path, source }),
        }
    }

    pub(crate) fn texts(&self) -> Result<Texts, Error> {
        let names = Map::ALL.iter().map(|map| map.file_name()).chain([CONFIG]);
        names.map(|name| Ok((name.to_owned(), self.read(name)?))).collect::<Result<_, _>>().map(Texts)
    }

    /// Writes a configuration where HAProxy can have a look at it, with all that it names and that is not there yet.
    pub(crate) fn propose(&self, rendered: &Rendered) -> Result<PathBuf, Error> {
        for map in Map::ALL {
            if !self.path(map.file_name()).exists() {
                self.write(map.file_name(), &rendered.maps.text(map))?;
            }
        }
        if let Some((path, list)) = &rendered.certificates {
            let name = Path::new(path).file_name().unwrap_or_default();
            self.write(&name.to_string_lossy(), list)?;
        }
        let path = self.path(CANDIDATE);
        fill(&path, &rendered.config).map_err(|source| Error { path: path.clone(), source })?;
        Ok(path)
    }

    /// Puts the configuration that was proposed, and its maps, in the place of the ones before. These are kept.
    pub(crate) fn accept(&self, rendered: &Rendered) -> Result<(), Error> {
        if self.read_config()?.as_ref() == Some(&rendered.config) {
            return self.update(rendered);
        }
        self.keep_previous()?;
        for map in Map::ALL {
            self.write(map.file_name(), &rendered.maps.text(map))?;
        }
        self.rename(CANDIDATE, CONFIG)
    }

    /// Writes servers and maps anew; all else of the configuration is as it was.
    pub(crate) fn update(&self, rendered: &Rendered) -> Result<(), Error> {
        for map in Map::ALL {
            self.write(map.file_name(), &rendered.maps.text(map))?;
        }
        self.write(CONFIG, &rendered.config)
    }

    /// Changes the configuration that an earlier haproxy-gen left so that HAProxy 3.3 and later take it. False if it needs no
    /// change.
    pub(crate) fn renew(&self) -> Result<bool, Error> {
        let config = self.read_config()?.unwrap_or_default();
        let renewed = with_distinct_names(&config);
        if renewed != config {
            self.write(CONFIG, &renewed)?;
        }
        Ok(renewed != config)
    }

    pub(crate) fn restore(&self, texts: &Texts) -> Result<(), Error> {
        for (name, text) in &texts.0 {
            match text {
                Some(text) => self.write(name, text)?,
                None => drop(fs::remove_file(self.path(name))),
            }
        }
        Ok(())
    }

    /// Replaces a file unless it says the same already.
    pub(crate) fn write(&self, name: &str, text: &str) -> Result<(), Error> {
        self.replace(name, text, |_| Ok(()))
    }

    /// The same for a file that every user may read.
    pub(crate) fn write_for_all(&self, name: &str, text: &str) -> Result<(), Error> {
        self.replace(name, text, |path| fs::set_permissions(path, PermissionsExt::from_mode(0o644)))
    }

    fn replace(&self, name: &str, text: &str, finish: fn(&Path) -> io::Result<()>) -> Result<(), Error> {
        if self.read(name)?.as_deref() == Some(text) {
            return Ok(());
        }
        let next = format!("{name}.new");
        let path = self.path(&next);
        fill(&path, text).and_then(|()| finish(&path)).map_err(|source| Error { path, source })?;
        self.rename(&next, name)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// A name stands only once its directory is on the disk too.
    fn rename(&self, from: &str, to: &str) -> Result<(), Error> {
        let path = self.path(to);
        let done = fs::rename(self.path(from), &path).and_then(|()| File::open(&self.directory)?.sync_all());
        done.map_err(|source| Error { path, source })
    }

    /// Keeps the configuration, and lets go of the oldest that are too many.
    fn keep_previous(&self) -> Result<(), Error> {
        let Some(text) = self.read(CONFIG)? else { return Ok(()) };
        let directory = self.path(PREVIOUS);
        let failed = |source| Error { path: directory.clone(), source };
        fill(&directory.join(format!("{:.9}.cfg", jiff::Timestamp::now())), &text).map_err(failed)?;
        let entries = fs::read_dir(&directory).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(failed)?;
        let mut kept: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).collect();
        kept.sort();
        for old in kept.iter().rev().skip(PREVIOUS_MAX) {
            fs::remove_file(old).map_err(failed)?;
        }
        self.forget_lists(&kept)
    }

    /// Removes the lists of certificates that no configuration names any more.
    fn forget_lists(&self, configs: &[PathBuf]) -> Result<(), Error> {
        let texts: Vec<String> = configs.iter().filter_map(|config| fs::read_to_string(config).ok()).collect();
        let proposed = self.read(CANDIDATE)?.unwrap_or_default();
        let failed = |source| Error { path: self.directory.clone(), source };
        for entry in fs::read_dir(&self.directory).map_err(failed)?.flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_list = name.starts_with("certificates-") && name.ends_with(".list");
            if is_list && !texts.iter().chain([&proposed]).any(|text| text.contains(&name)) {
                fs::remove_file(entry.path()).map_err(failed)?;
            }
        }
        Ok(())
    }
}

/// Writes a file to the disk. It may hold hashes of passwords.
fn fill(path: &Path, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o640).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;
    use haproxy_gen_core::{
        model::Model,
        render::{Params, Renderer},
    };

    /// A configuration that differs from others by its number.
    fn rendered(files: &Files, number: u32) -> Rendered {
        let directory = files.directory().display().to_string();
        let params = Params { maxconn: Some(number), directory, ..Params::default() };
        let mut rendered = Renderer::new([].into()).unwrap().render(&Model::default(), &params).unwrap();
        let list = format!("certificates-{number}.list");
        rendered.config.push_str(&format!("# {list}\n"));
        rendered.certificates = Some((files.path(&list).display().to_string(), number.to_string()));
        rendered
    }

    #[test]
    fn configurations_are_replaced_put_back_and_kept_for_a_while() {
        let directory = tempfile::tempdir().unwrap();
        let files = Files::open(&directory.path().join("new")).unwrap();
        assert_eq!(files.read_config().unwrap(), None);
        let nothing = files.texts().unwrap();
        let many = u32::try_from(PREVIOUS_MAX).unwrap() + 5;
        for number in 1..=many {
            let next = rendered(&files, number);
            assert_eq!(fs::read_to_string(files.propose(&next).unwrap()).unwrap(), next.config);
            files.accept(&next).unwrap();
            assert_eq!(files.read_config().unwrap(), Some(next.config));
        }
        let count = |directory: &Path| fs::read_dir(directory).unwrap().count();
        assert_eq!(count(&files.path(PREVIOUS)), PREVIOUS_MAX);
        let lists = |number| files.path(&format!("certificates-{number}.list")).exists();
        assert!(!lists(1) && lists(many - 1) && lists(many));
        let before = files.texts().unwrap();
        let other = rendered(&files, 1);
        files.update(&other).unwrap();
        files.restore(&before).unwrap();
        assert_eq!(files.texts().unwrap(), before);
        files.restore(&nothing).unwrap();
        assert_eq!(files.read_config().unwrap(), None);
    }

    #[test]
    fn a_directory_that_cannot_be_is_named() {
        let error = Files::open(Path::new("/proc/nowhere")).unwrap_err();
        assert_eq!(error.to_string(), "/proc/nowhere");
    }
}
