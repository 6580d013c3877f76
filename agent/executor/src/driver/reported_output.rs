//! Adds small outputs to the terminal updates of tasks that request it.

use crate::output::segments::read_small;
use executor_core::Executor;
use proto_types::{
    executor_messages::FromExecutor,
    reported_output::{TaskOutput, is_file_of_task},
};
use std::path::Path;

/// Only new updates get their output. The core keeps them without it, and sends them so after a reconnection.
pub(super) fn add(core: &Executor, message: &mut FromExecutor) {
    let FromExecutor::Updates(updates) = message else { return };
    for status in updates.iter_mut().map(|update| &mut update.status).filter(|status| status.state.is_terminal()) {
        let launch = core.launch_of(&status.task).filter(|launch| launch.task.reports_output());
        if let Some(output) = launch.and_then(|launch| read(&launch.sandbox)) {
            status.set_output(&output);
        }
    }
}

/// None: it is too large or cannot be read. The scheduler then fetches it, and learns of any error that way.
///
/// The files are small and were just written, so reading them takes less time than waking another thread.
fn read(sandbox: &Path) -> Option<TaskOutput> {
    let stdout = read_small(&sandbox.join("stdout"), TaskOutput::BYTES_MAX).ok()??;
    let stderr = read_small(&sandbox.join("stderr"), TaskOutput::BYTES_MAX - stdout.len()).ok()??;
    let mut entries = sandbox.read_dir().ok()?.flatten();
    let has_files = entries.any(|entry| is_file_of_task(&entry.file_name().to_string_lossy()));
    Some(TaskOutput::new(stdout, stderr).with_files(has_files))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn sandbox(files: &[(&str, &[u8])]) -> tempfile::TempDir {
        let directory = tempfile::tempdir().unwrap();
        for (name, bytes) in files {
            fs::write(directory.path().join(name), bytes).unwrap();
        }
        directory
    }

    #[test]
    fn both_outputs_count_for_the_limit() {
        let long = vec![7; TaskOutput::BYTES_MAX - 1];
        let fits = sandbox(&[("stdout", &long), ("stderr", b"a")]);
        assert_eq!(read(fits.path()), Some(TaskOutput::new(long.clone(), b"a".to_vec())));
        assert_eq!(read(sandbox(&[("stdout", &long), ("stderr", b"ab")]).path()), None);
    }

    #[test]
    fn the_short_end_of_a_rotated_output_is_not_reported() {
        let rotated = sandbox(&[("stdout", b"end"), ("stderr", b""), (".stdout.parts", b"262144 0\n")]);
        assert_eq!(read(rotated.path()), None);
    }

    #[test]
    fn only_the_files_of_the_task_count() {
        for (name, counts) in [("result.txt", true), ("stdout.csv", true), ("stderr.2", false), (".input", false)] {
            let directory = sandbox(&[("stdout", b""), ("stderr", b""), (name, b"")]);
            assert_eq!(read(directory.path()).unwrap().has_files, counts, "{name}");
        }
    }

    #[test]
    fn a_link_is_not_followed() {
        let linked = sandbox(&[("other", b"text"), ("stderr", b"")]);
        std::os::unix::fs::symlink(linked.path().join("other"), linked.path().join("stdout")).unwrap();
        assert_eq!(read(linked.path()), None);
    }
}
