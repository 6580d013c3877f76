//! Changes single settings in a role's TOML file. The operator's other lines stay as they are.

use crate::usage;
use anyhow::{Context, Result};
use std::{
    fs,
    io::{self, Write},
    os::unix::fs::{MetadataExt, PermissionsExt, fchown},
    path::{Path, PathBuf},
};
use toml::{Table, Value};

pub(super) struct Settings {
    pub(super) path: PathBuf,
    stored: String,
    text: String,
}

fn is_key(written: &str, key: &str) -> bool {
    written.trim().trim_matches(['"', '\'']).replace('_', "-") == key
}

impl Settings {
    /// A missing file counts as empty.
    pub(super) fn read(path: PathBuf) -> Result<Self> {
        let stored = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            read => read.with_context(|| path.display().to_string())?,
        };
        stored
            .parse::<Table>()
            .map_err(|error| usage(format!("{} is not valid TOML: {}", path.display(), error.message())))?;
        Ok(Self { path, text: stored.clone(), stored })
    }

    pub(super) fn get(&self, key: &str) -> Option<Value> {
        let table: Table = self.text.parse().ok()?;
        table.into_iter().find(|(written, _)| is_key(written, key)).map(|(_, value)| value)
    }

    pub(super) fn text(&self, key: &str) -> Option<String> {
        self.get(key)?.as_str().map(str::to_owned)
    }

    /// The items of a list. A missing one is empty.
    pub(super) fn words(&self, key: &str) -> Vec<String> {
        self.get(key).map(|value| control::words_of_setting(&value)).unwrap_or_default()
    }

    pub(super) fn parsed<T: std::str::FromStr<Err: std::fmt::Display>>(&self, key: &str) -> Result<Option<T>> {
        self.text(key)
            .map(|text| text.parse().map_err(|why| usage(format!("{}: {key}: {why}", self.path.display()))))
            .transpose()
    }

    pub(super) fn set(&mut self, key: &str, value: impl Into<Value>) -> Result<()> {
        let value = value.into();
        if self.get(key).as_ref() == Some(&value) {
            return Ok(());
        }
        let others =
            self.text.lines().filter(|line| !line.split_once('=').is_some_and(|(written, _)| is_key(written, key)));
        self.text = others.flat_map(|line| [line, "\n"]).collect::<String>() + &format!("{key} = {value}\n");
        let why = || usage(format!("cannot set {key} in {}; write its value on one line", self.path.display()));
        (self.get(key) == Some(value)).then_some(()).ok_or_else(why)
    }

    /// Sets it unless the operator has, and returns its value as text.
    pub(super) fn set_default(&mut self, key: &str, value: &str) -> Result<String> {
        if self.get(key).is_none() {
            self.set(key, value)?;
        }
        Ok(self.text(key).unwrap_or_else(|| value.to_owned()))
    }

    pub(super) fn is_changed(&self) -> bool {
        self.text != self.stored || !self.path.exists()
    }

    pub(super) fn save(&self) -> Result<()> {
        replace(&self.path, self.text.as_bytes())
    }
}

/// Replaces a file in one step. It keeps its owner and its mode.
pub(super) fn replace(path: &Path, content: &[u8]) -> Result<()> {
    let write = || -> io::Result<()> {
        let directory = path.parent().unwrap_or(path);
        fs::create_dir_all(directory)?;
        let mut draft = tempfile::NamedTempFile::new_in(directory)?;
        let earlier = fs::metadata(path).ok();
        fchown(&draft, earlier.as_ref().map(MetadataExt::uid), earlier.as_ref().map(MetadataExt::gid))?;
        draft.as_file().set_permissions(earlier.map_or(PermissionsExt::from_mode(0o644), |file| file.permissions()))?;
        draft.write_all(content)?;
        draft.as_file().sync_all()?;
        Ok(draft.persist(path).map(drop)?)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_lines_and_the_mode_stay_and_a_second_run_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("agent.toml");
        fs::write(&path, "# master = \"example\"\r\nconfig_dir = 'old'\r\n\r\nzone = \"a\"").unwrap();
        fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
        let change = || {
            let mut settings = Settings::read(path.clone()).unwrap();
            settings.set("config-dir", "new").unwrap();
            settings.set("master", "10.0.0.5:5050").unwrap();
            assert_eq!(settings.set_default("zone", "b").unwrap(), "a");
            settings
        };
        change().save().unwrap();
        let expected = "# master = \"example\"\n\nzone = \"a\"\nconfig-dir = \"new\"\nmaster = \"10.0.0.5:5050\"\n";
        assert_eq!(fs::read_to_string(&path).unwrap(), expected);
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
        assert!(!change().is_changed());
    }

    #[test]
    fn a_value_on_several_lines_is_not_cut() {
        let text = "master = [\n\"a\",\n]\n".to_owned();
        let mut settings = Settings { path: "agent.toml".into(), stored: text.clone(), text };
        assert!(settings.set("master", "b").unwrap_err().to_string().contains("on one line"));
    }
}
