//! Reads the report that a task of a job has left for its framework.

use crate::host::safe_path::open_regular;
use executor_core::{Adoption, Executor, Input};
use proto_types::termination::{BYTES_MAX, FILE};
use std::{fs::File, io::Read, path::Path};

/// The input that must come before this one, if this is the end of a task with a report.
pub(super) fn before(core: &Executor, input: &Input) -> Option<Input> {
    let (Input::Exited { task, .. } | Input::Adopted { task, adoption: Adoption::Exited(_) }) = input else {
        return None;
    };
    let launch = core.launch_of(task).filter(|launch| launch.task.job_id().is_some())?;
    Some(Input::TerminationReported { task: task.clone(), report: read(&launch.sandbox)? })
}

/// The file is small and was just written, so reading it takes less time than waking another thread.
fn read(sandbox: &Path) -> Option<Vec<u8>> {
    let file = open_regular(&sandbox.join(FILE), File::options().read(true)).ok()?;
    let mut report = Vec::new();
    file.take(BYTES_MAX as u64 + 1).read_to_end(&mut report).ok()?;
    (report.len() <= BYTES_MAX).then_some(report)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn only_a_small_regular_file_is_read() {
        let sandbox = tempfile::tempdir().unwrap();
        let path = sandbox.path().join(FILE);
        assert_eq!(read(sandbox.path()), None);
        fs::write(&path, vec![7; BYTES_MAX + 1]).unwrap();
        assert_eq!(read(sandbox.path()), None);
        fs::write(&path, "report").unwrap();
        assert_eq!(read(sandbox.path()), Some(b"report".to_vec()));
        fs::rename(&path, sandbox.path().join("other")).unwrap();
        std::os::unix::fs::symlink("other", &path).unwrap();
        assert_eq!(read(sandbox.path()), None);
    }
}
