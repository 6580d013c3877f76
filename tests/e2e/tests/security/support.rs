//! Programs and files of the machine, as these tests use them.

use anyhow::{Context, Result, ensure};
use e2e::{cluster::manual::ManualCluster, wait::WAIT_TIMEOUT};
use nix::unistd::{Uid, User};
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Stdio,
};
use tokio::process::Command;

/// The standard output of a program that succeeds, without white space around it.
pub(crate) async fn output(command: &mut Command) -> Result<String> {
    let program = command.as_std().get_program().display().to_string();
    let running = command.stdin(Stdio::null()).kill_on_drop(true).output();
    // One program makes thousands of requests.
    let ended =
        tokio::time::timeout(3 * WAIT_TIMEOUT, running).await.with_context(|| format!("{program} does not end"))?;
    let ended = ended.with_context(|| format!("start {program}"))?;
    let printed = String::from_utf8_lossy(&ended.stdout).trim().to_owned();
    ensure!(
        ended.status.success(),
        "{program}: {}\n{printed}\n{}",
        ended.status,
        String::from_utf8_lossy(&ended.stderr)
    );
    Ok(printed)
}

/// The arguments in a line without quotes.
pub(crate) fn words(line: &str) -> Vec<String> {
    line.split_whitespace().map(str::to_owned).collect()
}

/// Everything below a directory that is no directory itself. Links are not followed.
pub(crate) fn entries_below(directory: &Path) -> Vec<PathBuf> {
    let below = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => entries_below(&entry.path()),
        _ => vec![entry.path()],
    };
    fs::read_dir(directory).into_iter().flatten().flatten().flat_map(below).collect()
}

/// All regular files below a directory.
pub(crate) fn files_below(directory: &Path) -> Vec<PathBuf> {
    entries_below(directory).into_iter().filter(|entry| entry.is_file() && !entry.is_symlink()).collect()
}

/// A directory in which tasks of any user can leave something for the test.
pub(crate) fn mailbox(site: &ManualCluster) -> Result<PathBuf> {
    let directory = site.home().join("mailbox");
    fs::create_dir_all(&directory)?;
    fs::set_permissions(&directory, fs::Permissions::from_mode(0o1777))?;
    Ok(directory)
}

/// Waits until a file ends with a whole line, and returns its text.
pub(crate) async fn delivered(file: &Path) -> Result<String> {
    let read = async || fs::read_to_string(file).ok().filter(|text| text.ends_with('\n'));
    Ok(e2e::wait::until(&format!("{} is written", file.display()), read).await?.trim().to_owned())
}

/// A Unix user other than root as whom an agent of this test can run tasks.
pub(crate) fn task_user() -> Result<String> {
    if Uid::effective().is_root() {
        return Ok("daemon".to_owned());
    }
    Ok(User::from_uid(Uid::effective())?.context("this user has no name")?.name)
}
