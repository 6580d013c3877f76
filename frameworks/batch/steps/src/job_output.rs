//! Runs the command of a job that names its output files, and copies the output there.

use crate::{Error, process::oom, supervisor::exit_with_status};
use proffer_os::{relay::Relay, signals::UsualSignals};
use std::{fs::File, io, os::fd::AsFd, process::ExitStatus, time::Duration};
use tokio::{
    process::Command,
    signal::unix::{SignalKind, signal},
    time::timeout,
};

/// How much later than the command this process may notice a signal that was sent to both.
const SIGNAL_SPREAD: Duration = Duration::from_millis(50);

/// Runs a command with pipes in place of this process's output files, and ends as the command did. Without a command it
/// only succeeds, which tells a job that its agent has this program.
///
/// # Errors
/// The command cannot be started, or has succeeded but lost output.
pub async fn run_with_output(command: &[String]) -> Result<i32, Error> {
    if command.is_empty() {
        return Ok(0);
    }
    let (status, copied) = run(command).await.map_err(Error::here("cannot run the job's command"))?;
    if let Some(line) =
        oom::line(&format!("{}.batch", std::env::var("PROFFER_JOB_ID").unwrap_or_default()), oom::kills())
    {
        let _ = io::Write::write_all(&mut io::stderr(), line.as_bytes());
    }
    if status.success() {
        copied.map_err(Error::here("cannot write the job's output"))?;
    }
    Ok(exit_with_status(status))
}

async fn run(command: &[String]) -> io::Result<(ExitStatus, io::Result<()>)> {
    // Signals to the job's process group are meant for the command.
    let mut ending = signal(SignalKind::terminate())?;
    for kind in
        [SignalKind::hangup(), SignalKind::interrupt(), SignalKind::user_defined1(), SignalKind::user_defined2()]
    {
        drop(signal(kind)?);
    }
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    let mut errors = File::from(io::stderr().as_fd().try_clone_to_owned()?);
    let relay = Relay::insert([&mut output, &mut errors])?.spawn()?;
    let (mut shell, score) = (Command::new("/bin/sh"), oom::ChildScore::new());
    // SAFETY: between fork and exec, this only makes system calls.
    unsafe {
        shell.pre_exec(move || {
            score.apply();
            Ok(())
        });
    }
    let mut child =
        shell.args(["-c", "exec \"$@\"", "sh"]).args(command).stdout(output).stderr(errors).usual_signals().spawn()?;
    drop(shell);
    let status = child.wait().await?;
    // The command's children may still use the grace period.
    let limit = if status.success() { Duration::ZERO } else { SIGNAL_SPREAD };
    let is_ending = timeout(limit, ending.recv()).await.is_ok();
    Ok((status, relay.finish(is_ending).await))
}
