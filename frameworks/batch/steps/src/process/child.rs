//! Waits for a child that Tokio has not started.

use nix::{libc, unistd::Pid};
use std::{io, os::unix::process::ExitStatusExt, process::ExitStatus};
use tokio::signal::unix::{SignalKind, signal};

/// Reaps the child when it ends. Nothing is lost if this is cancelled.
pub(crate) async fn wait(child: Pid) -> io::Result<ExitStatus> {
    let mut exits = signal(SignalKind::child())?;
    loop {
        let mut status = 0;
        // SAFETY: the status lives through the call. The safe form has no real-time signals.
        match unsafe { libc::waitpid(child.as_raw(), &raw mut status, libc::WNOHANG) } {
            0 => exits.recv().await.ok_or(io::ErrorKind::Interrupted)?,
            ..0 => return Err(io::Error::last_os_error()),
            _ => return Ok(ExitStatus::from_raw(status)),
        }
    }
}
