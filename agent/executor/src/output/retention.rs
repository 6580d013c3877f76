//! The limit on how much of a task's output is kept.

use super::segments;
use proto_types::{
    TaskInfo,
    output::{InvalidOutputLimit, parse_limit},
};
use std::{
    fs::{self, rename},
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};

/// How many MiB are kept of each of stdout and stderr, unless the agent or the task has a setting.
pub const KEEP_OUTPUT_DEFAULT: u32 = 256;

/// Files that an output is kept in, with the one that is written to. The oldest is removed as a whole.
const FILES: usize = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rotation {
    /// A file that would grow beyond this is put aside first.
    pub size: u64,
    /// How many files there are, the current one included.
    pub files: usize,
}

impl Default for Rotation {
    fn default() -> Self {
        Self::keeping(KEEP_OUTPUT_DEFAULT)
    }
}

impl Rotation {
    /// Keeps about this many MiB.
    #[must_use]
    pub fn keeping(mebibytes: u32) -> Self {
        Self { size: (u64::from(mebibytes) << 20) / FILES as u64, files: FILES }
    }

    /// Reads a number of MiB.
    pub fn parse(text: &str) -> Result<Self, InvalidOutputLimit> {
        parse_limit(text).map(Self::keeping)
    }

    /// The task's own choice, or else this one.
    pub(crate) fn of(self, task: &TaskInfo) -> Result<Self, InvalidOutputLimit> {
        Ok(task.keep_output_mib()?.map_or(self, Self::keeping))
    }

    /// Moves what was put aside of a file earlier one further, the oldest segment over the edge: gives the place that is free
    /// then. None: nothing is put aside.
    pub(crate) fn make_room(self, path: &Path) -> io::Result<Option<PathBuf>> {
        if self.files < 2 {
            return Ok(None);
        }
        let newest = segments::numbered(path, 1);
        if fs::symlink_metadata(&newest).is_ok() {
            for number in (1..self.files - 1).rev() {
                skip_missing(rename(segments::numbered(path, number), segments::numbered(path, number + 1)))?;
            }
        }
        Ok(Some(newest))
    }
}

/// Ignores that a file is missing: it need not be moved or removed.
pub(crate) fn skip_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_amount_is_read_as_mebibytes() {
        assert_eq!(Rotation::parse(" 1024 ").unwrap(), Rotation { size: 256 << 20, files: 4 });
        assert_eq!(Rotation::default(), Rotation { size: 64 << 20, files: 4 });
        for wrong in ["", "0", "-1", "1GiB", "99999999999"] {
            let error = Rotation::parse(wrong).unwrap_err().to_string();
            assert!(error.starts_with("PROFFER_KEEP_OUTPUT must be a number of MiB"), "{error}");
        }
    }
}
