//! Sets the wall clock of single processes.

use anyhow::{Context, Result};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// Where Debian's faketime keeps its library.
const LIBRARIES: [&str; 2] =
    ["/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1", "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1"];

/// A wall clock that can be set.
pub struct Clock {
    directory: TempDir,
}

impl Clock {
    pub fn new() -> Result<Self> {
        let clock = Self { directory: harness::directory("files")? };
        clock.set("+0")?;
        Ok(clock)
    }

    fn file(&self) -> PathBuf {
        self.directory.path().join("clock")
    }

    /// So far from the true time, such as `+2h`.
    pub fn set(&self, offset: &str) -> Result<()> {
        let draft = self.directory.path().join("draft");
        std::fs::write(&draft, format!("{offset}\n"))?;
        std::fs::rename(&draft, self.file()).context("set a clock")
    }

    /// What a process has in its environment to go by it. Its other clocks stay, as they do when a real clock is set.
    pub fn environment(&self) -> Result<Vec<(String, String)>> {
        harness::require!(Program("faketime"));
        let library = LIBRARIES.iter().find(|path| Path::new(path).exists());
        let library = library.context("faketime is missing: apt-get install faketime")?;
        let file = self.file().display().to_string();
        let set = [
            ("LD_PRELOAD", *library),
            ("FAKETIME_TIMESTAMP_FILE", &file),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ];
        Ok(set.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
    }
}
