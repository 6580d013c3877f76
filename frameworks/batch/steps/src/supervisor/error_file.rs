//! Finds Open MPI's warning about PMIx in a task's own error file, which the client of the step never sees.

use crate::{
    protocol::messages::{Mpi, Stream, Task},
    step::NO_PMIX_WARNING,
};
use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

/// How much of a task's output is searched. Open MPI warns in `MPI_Init`, which programs call early.
const SEARCH_BYTES: u64 = 1 << 20;

/// The error file of a task without PMIx.
pub(super) struct ErrorFile {
    path: PathBuf,
    /// Where the task's output begins. What comes before belongs to earlier steps.
    start: u64,
}

impl ErrorFile {
    /// Call this before the task starts. Returns `None` if the task's errors need no search.
    pub(super) fn of(task: &Task) -> Option<Self> {
        let (Mpi::Pmi, Stream::File(name)) = (task.mpi, &task.error) else { return None };
        let path = Path::new(task.directory.as_deref().unwrap_or(".")).join(name);
        let start = if task.append { fs::metadata(&path).map_or(0, |metadata| metadata.len()) } else { 0 };
        Some(Self { path, start })
    }

    /// Returns a message that repeats the warning, so that the client treats it like relayed output.
    pub(super) fn warning(&self) -> Option<String> {
        let output = self.read().ok()?;
        let has_warning = String::from_utf8_lossy(&output).contains(NO_PMIX_WARNING);
        has_warning
            .then(|| format!("slurmstepd: error: Open MPI wrote to {}: {NO_PMIX_WARNING}\n", self.path.display()))
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        let mut output = Vec::new();
        // Opening a named pipe would block.
        if fs::metadata(&self.path)?.is_file() {
            let mut file = File::open(&self.path)?;
            file.seek(SeekFrom::Start(self.start))?;
            file.take(SEARCH_BYTES).read_to_end(&mut output)?;
        }
        Ok(output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_of_an_earlier_step_does_not_count() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let error = Stream::File(path.display().to_string());
        let task = Task { error, append: true, mpi: Mpi::Pmi, ..Task::default() };
        fs::write(&path, NO_PMIX_WARNING).unwrap();
        let file = ErrorFile::of(&task).unwrap();
        assert_eq!(file.warning(), None);
        fs::write(&path, NO_PMIX_WARNING.repeat(2)).unwrap();
        assert!(file.warning().unwrap().contains(NO_PMIX_WARNING));
    }
}
