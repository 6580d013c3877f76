//! The record that a machine has joined a cluster, and under which address.
//!
//! It is a file beside the role's settings. So it stays if the role's data is missing, and a clone of the machine has it
//! even after its data was removed.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

#[derive(Debug, Clone)]
pub struct MembershipRecord {
    pub path: PathBuf,
}

impl MembershipRecord {
    /// The record of the role whose `--config` is this file.
    #[must_use]
    pub fn beside(config: &Path) -> Self {
        Self { path: config.with_extension("member") }
    }

    /// The recorded address. None: the machine has not joined.
    pub fn read(&self) -> io::Result<Option<String>> {
        match fs::read_to_string(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => {
                let is_value = |line: &&str| !line.is_empty() && !line.starts_with('#');
                Ok(Some(read?.lines().map(str::trim).find(is_value).unwrap_or_default().to_owned()))
            }
        }
    }

    /// The file's contents for this address.
    #[must_use]
    pub fn text(address: &str) -> String {
        format!("# This machine has joined a cluster under this address. Proffer writes this file.\n{address}\n")
    }
}
