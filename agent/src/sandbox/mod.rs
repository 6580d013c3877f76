//! Serves the files and the output of tasks from their sandboxes.

pub(crate) mod executor_files;
pub(crate) mod files;
pub(crate) mod output;
