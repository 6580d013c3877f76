//! Runs the script of a job.

use super::{
    Supervisor,
    environment::NodeEnvironment,
    forked::Started,
    mirror::{Files, Mirror},
    own_output, process,
    records::now_ms,
    spawn_hint,
    time_limit::TimeLimit,
};
use crate::{
    Error,
    forked::handover::Handover,
    process::{
        child,
        output_file::{about, open_output},
    },
    protocol::messages::Task,
    script_download,
    task_control::is_preempted,
};
use batch_api::slurm::{SCRIPT, SCRIPT_JOB, Script};
use nix::{
    sys::stat::{Mode, umask},
    unistd::Pid,
};
use proffer_os::relay::{Background, Relay};
use std::{
    fs::{self, File},
    io::{self, Write},
    os::{
        fd::AsFd,
        unix::{fs::OpenOptionsExt, process::ExitStatusExt},
    },
    path::Path,
    process::ExitStatus,
};

/// The name of the script in the sandbox.
pub(super) const FILE: &str = "slurm_script";

/// Runs the script to its end.
pub(super) async fn run(supervisor: &Supervisor, script: &Script, limit: TimeLimit) -> Result<ExitStatus, Error> {
    enter(script)?;
    let (mut output, mut errors) = outputs(script).map_err(Error::here("cannot open the job's output"))?;
    let sandbox = supervisor.node_env.sandbox();
    let _mirror = Mirror::start(Files::open(script, sandbox), sandbox);
    let text = supervisor.node_env.variable(SCRIPT);
    let relay = own_output::relay(script, text, [&mut output, &mut errors]).and_then(Relay::spawn);
    let relay = relay.map_err(Error::here("cannot create pipes for the job's output"))?;
    let status = match start(supervisor, script, output, &errors).await {
        Ok(child) => {
            supervisor.state().has_script_started = true;
            wait(supervisor, child, limit, errors).await
        }
        Err(source) => {
            let _ = writeln!(errors, "slurmstepd: error: cannot start the script: {source}");
            drop(errors);
            Err(Error::Here { what: "cannot start the script", source })
        }
    };
    finish(supervisor, script, relay, status).await
}

/// The same for a script that the fork has started.
pub(super) async fn take_over(
    supervisor: &Supervisor,
    script: &Script,
    limit: TimeLimit,
    Handover { child, relay, errors, state }: Handover<Started>,
) -> Result<ExitStatus, Error> {
    supervisor.state().has_script_started = true;
    let _mirror = Mirror::start(Files::adopt(state.mirrored), supervisor.node_env.sandbox());
    let relay = relay.spawn().map_err(Error::here("cannot copy the job's output"))?;
    let status = wait(supervisor, child, limit, errors).await;
    finish(supervisor, script, relay, status).await
}

/// Gives this process the script's directory and umask.
pub(super) fn enter(script: &Script) -> Result<(), Error> {
    if let Some(directory) = script.directory.as_deref().map(Path::new) {
        let what = "cannot enter the working directory; all agents must share the submitter's files";
        std::env::set_current_dir(directory).map_err(|error| about(directory, &error)).map_err(Error::here(what))?;
    }
    if let Some(mask) = script.inherited.umask {
        umask(Mode::from_bits_truncate(mask));
    }
    Ok(())
}

/// Copies the rest of the output.
async fn finish(
    supervisor: &Supervisor,
    script: &Script,
    relay: Background,
    status: Result<ExitStatus, Error>,
) -> Result<ExitStatus, Error> {
    // The script's children may still use the grace period.
    let copied = relay.finish(supervisor.is_stopping()).await;
    if status.as_ref().is_ok_and(ExitStatus::success) {
        copied.map_err(Error::here("cannot write the job's output"))?;
    } else {
        // The job's result does not depend on the hint.
        let _ = spawn_hint::add(script);
    }
    status
}

/// Waits for the script, and tells its standard error if it was cancelled or ran out of memory.
async fn wait(supervisor: &Supervisor, script: Pid, limit: TimeLimit, mut errors: File) -> Result<ExitStatus, Error> {
    supervisor.state().script = Some(script.as_raw());
    let ended = supervisor.ending.run_until_cancelled(child::wait(script)).await;
    // A script that traps the signal may exit before this process has noticed its own.
    let is_signalled = |status: &ExitStatus| status.signal().is_some() || is_preempted(supervisor.node_env.sandbox());
    if matches!(&ended, Some(Ok(status)) if is_signalled(status)) {
        supervisor.is_ending().await;
    }
    if supervisor.ending.is_cancelled() {
        let job = supervisor.node_env.variable("SLURM_JOB_ID");
        let host = supervisor.node_env.host();
        let why = limit.cause(supervisor.node_env.sandbox());
        let now = proffer_client::datetime::show(now_ms());
        let line = format!("slurmstepd: error: *** JOB {job} ON {host} CANCELLED AT {now:.19}{why} ***\n");
        let _ = errors.write_all(line.as_bytes());
    }
    let status = match ended {
        Some(status) => status,
        None => child::wait(script).await,
    };
    supervisor.state().script = None;
    let step = format!("{}.batch", supervisor.node_env.variable("SLURM_JOB_ID"));
    if let Some(line) = crate::process::oom::line(&step, crate::process::oom::kills()) {
        let _ = errors.write_all(line.as_bytes());
    }
    if supervisor.node_env.own.contains_key(SCRIPT_JOB) {
        // The sandboxes of an array would fill the disk with copies.
        let _ = fs::remove_file(supervisor.node_env.sandbox().join(FILE));
    }
    status.map_err(Error::here("cannot wait for the script"))
}

pub(super) fn outputs(script: &Script) -> io::Result<(File, File)> {
    let open = |path: &String| open_output(Path::new(path), !script.append);
    let output =
        script.output.as_ref().map_or_else(|| io::stdout().as_fd().try_clone_to_owned().map(File::from), open)?;
    let errors = script.error.as_ref().map_or_else(|| output.try_clone(), open)?;
    Ok((output, errors))
}

async fn text(supervisor: &Supervisor) -> io::Result<String> {
    if !supervisor.node_env.own.contains_key(SCRIPT_JOB) {
        return Ok(supervisor.node_env.variable(SCRIPT).to_owned());
    }
    let download =
        supervisor.ending.run_until_cancelled(Box::pin(script_download::script(&supervisor.node_env.own))).await;
    download.ok_or(io::ErrorKind::Interrupted)?.map_err(|error| io::Error::other(proffer_client::exit::chain(&error)))
}

/// Writes the script into the sandbox, and returns the command that runs it.
pub(super) fn write(node_env: &NodeEnvironment, script: &Script, text: &str) -> io::Result<Vec<String>> {
    let path = node_env.sandbox().join(FILE);
    fs::OpenOptions::new().write(true).create_new(true).mode(0o700).open(&path)?.write_all(text.as_bytes())?;
    let start = login_shell(text, node_env.tools()).unwrap_or_default();
    Ok([&start, &[path.display().to_string()][..], &script.arguments].concat())
}

async fn start(supervisor: &Supervisor, script: &Script, output: File, errors: &File) -> io::Result<Pid> {
    let text = text(supervisor).await?;
    let command = write(&supervisor.node_env, script, &text)?;
    let input = Path::new(script.input.as_deref().unwrap_or("/dev/null"));
    let task = Task { command, inherited: script.inherited.clone(), ..Task::default() };
    let mut command = process::command(&task, &supervisor.node_env.of_script().await?);
    command.stdin(File::open(input).map_err(|error| about(input, &error))?).stdout(output).stderr(errors.try_clone()?);
    let spawned = command.as_std_mut().spawn().map(|child| Pid::from_raw(child.id().cast_signed()));
    // The script exists, so a failure concerns its interpreter.
    spawned.map_err(|error| about(Path::new(text.lines().next().unwrap_or_default()), &error))
}

/// The start of the command line for a script that begins like `#!/bin/bash -l`. Debian's profile replaces `PATH`, so the
/// shell adds Slurm's commands again before it reads the script.
fn login_shell(text: &str, tools: &Path) -> Option<Vec<String>> {
    let (shell, option) = text.lines().next()?.strip_prefix("#!")?.trim().split_once([' ', '\t'])?;
    let option = option.trim_start();
    let letters = option.strip_prefix('-').filter(|letters| letters.chars().all(|one| one.is_ascii_lowercase()));
    let logs_in = option == "--login" || letters.is_some_and(|letters| letters.contains('l'));
    let is_known = ["sh", "bash", "dash", "ksh", "zsh"].contains(&shell.rsplit('/').next()?);
    let line = format!(r#"PATH='{}':$PATH; . "$0""#, tools.display().to_string().replace('\'', r"'\''"));
    // This is how a script finds out that it is read by another one, and then it would do nothing.
    let asks_how_it_runs = text.contains("(return");
    (logs_in && is_known && !asks_how_it_runs).then(|| [shell, option, "-c", &line].map(str::to_owned).into())
}
