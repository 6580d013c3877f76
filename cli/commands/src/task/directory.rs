//! Where the commands of `run` and `map` work: in their sandboxes, or with `--here` in the caller's directory.

use crate::usage;
use anyhow::{Context, Result};
use std::{fs, os::unix::fs::MetadataExt, path::PathBuf};

/// The caller's directory, by the path that their shell shows. A link on that path may lead elsewhere on the agents.
pub(super) fn current() -> Result<String> {
    let real = std::env::current_dir().context("--here: cannot find the current directory")?;
    let identity = |path: &PathBuf| fs::metadata(path).ok().map(|metadata| (metadata.dev(), metadata.ino()));
    let shown = std::env::var_os("PWD").map(PathBuf::from);
    let shown = shown.filter(|shown| shown.is_absolute() && identity(shown) == identity(&real));
    let path = shown.unwrap_or(real).into_os_string();
    path.into_string().map_err(|_| usage("--here: the path of the current directory is not valid UTF-8"))
}

/// Tells the user that this task, given as FRAMEWORK/TASK, has written files that are not in their own directory.
pub(super) fn note_left_files(task: &str) {
    eprintln!(
        "proffer: {task} left files in its sandbox on the agent. List them with `proffer files {task}`, and fetch one \
         with `proffer files --cat {task} FILE`. On a shared disk, --here runs commands in your directory"
    );
}
