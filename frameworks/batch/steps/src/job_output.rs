//! Runs the command of a job that names its output files or has tasks on other agents, and copies the output.

use crate::{
    Error,
    forked::{
        handover::{self, Handover},
        is_plain_file,
        running::Running,
        spawn::Program,
    },
    process::{JOB_SIGNALS, child, inherited, oom, output_file::open_output},
    release,
    supervisor::exit_with_status,
    symlinks,
};
use batch_api::{
    Redirection,
    slurm::{SCRIPT, SCRIPT_JOB, ScriptFailure, TerminationReport, Variables},
};
use nix::unistd::{Pid, dup2_stderr, dup2_stdout};
use proffer_os::{relay::Relay, signals::UsualSignals};
use std::{
    fs::File,
    io::{self, Write},
    os::{
        fd::AsFd,
        unix::{fs::OpenOptionsExt, process::CommandExt},
    },
    path::{Component, Path, PathBuf},
    process::{Command, ExitStatus},
    time::Duration,
};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::timeout,
};

/// How much later than the command this process may notice a signal that was sent to both.
const SIGNAL_SPREAD: Duration = Duration::from_millis(50);

/// Runs a command with pipes in place of this process's output files, and ends as the command did. Without a command it
/// takes over the one that the fork has started. Without either it only succeeds, which tells a job that its agent has
/// this program.
///
/// # Errors
/// The command cannot be started.
pub async fn run_with_output(command: &[String]) -> Result<i32, Error> {
    let running = if command.is_empty() {
        let Some(Handover { child, relay, .. }) = Handover::<()>::take(&mut inherited::variables())? else {
            return Ok(0);
        };
        Some((child, relay))
    } else {
        None
    };
    let (status, report) = run(command, running).await.map_err(Error::here("cannot run the job's command"))?;
    if let Some(line) =
        oom::line(&format!("{}.batch", std::env::var("PROFFER_JOB_ID").unwrap_or_default()), oom::kills())
    {
        let _ = io::stderr().write_all(line.as_bytes());
    }
    if let Ok(sandbox) = std::env::var("PROFFER_SANDBOX") {
        release::write_report(Path::new(&sandbox), &report);
    }
    if let Some(failure) = report.failure {
        // Standard error may be the very file that cannot be written.
        let _ = writeln!(io::stderr(), "proffer: {}", failure.message);
        return Ok(1);
    }
    Ok(exit_with_status(status))
}

async fn run(command: &[String], running: Option<(Pid, Relay)>) -> io::Result<(ExitStatus, TerminationReport)> {
    let mut ending = signal(SignalKind::terminate())?;
    for handled in JOB_SIGNALS {
        drop(signal(SignalKind::from_raw(handled as i32))?);
    }
    let is_terminated = handover::unblock_signals();
    let (child, relay) = running.map_or_else(|| start(command), Ok)?;
    let relay = relay.spawn()?;
    let status = child::wait(child).await?;
    // The command's children may still use the grace period.
    let limit = if status.success() { Duration::ZERO } else { SIGNAL_SPREAD };
    let is_ending = is_terminated || timeout(limit, ending.recv()).await.is_ok();
    let mut report = TerminationReport::default();
    if let Err(error) = relay.finish(is_ending).await
        && status.success()
    {
        report.failure = Some(ScriptFailure::new(&format!("cannot write the job's output: {error}"), false));
    }
    if !is_ending {
        // The tasks that have served the command on other agents end with it.
        let variables = inherited::variables();
        tokio::select! {
            release = release::other_agents(&variables) => report.release = release,
            _ = ending.recv() => {}
        }
    }
    Ok((status, report))
}

fn start(command: &[String]) -> io::Result<(Pid, Relay)> {
    let mut output = duplicate(io::stdout())?;
    let mut errors = duplicate(io::stderr())?;
    let relay = Relay::insert([&mut output, &mut errors])?;
    let mut shell = Command::new("/bin/sh");
    let score = oom::ChildScore::new();
    // SAFETY: between fork and exec, this only makes system calls.
    unsafe {
        shell.pre_exec(move || {
            score.apply();
            Ok(())
        });
    }
    shell.args(["-c", "exec \"$@\"", "sh"]).args(command).stdout(output).stderr(errors).usual_signals();
    shell.spawn().map(|child| (Pid::from_raw(child.id().cast_signed()), relay))
}

fn duplicate(file: impl AsFd) -> io::Result<File> {
    file.as_fd().try_clone_to_owned().map(File::from)
}

/// Does in a fork of the launcher what the described line does, and returns the exit code. None: the command has not been
/// started.
pub(crate) fn run_forked(line: &Redirection, own: &Variables, score: Option<File>) -> Option<i32> {
    let mut variables = own.clone();
    enter(line.directory.as_deref(), &mut variables)?;
    let script = if line.has_script { Some(write_script(&mut variables)?) } else { None };
    let arguments: Vec<String> = script.into_iter().chain(line.command.iter().cloned()).collect();
    let path = symlinks::find_in_path(arguments.first()?, variables.get("PATH")?)?;
    let open = |path: &String| is_plain_file(path).then(|| open_output(Path::new(path), true).ok())?;
    let output = line.output.as_ref().map_or_else(|| duplicate(io::stdout()).ok(), open)?;
    let errors = line.error.as_ref().map_or_else(|| duplicate(&output).ok(), open)?;
    let program = Program { path: &path, arguments: &arguments, variables: &variables, session: None };
    let mut streams = (duplicate(&output).ok()?, duplicate(&errors).ok()?);
    let relay = Relay::insert([&mut streams.0, &mut streams.1]).ok()?;
    let mut running = Running::start(&program, streams, relay, score).ok()?;
    if let Some(code) = running.wait(None) {
        return Some(code);
    }
    let _ = (dup2_stdout(&output), dup2_stderr(&errors));
    // The job's libraries may not suit this binary. `proffer exec` removes the prefix again.
    let held = |name: String| if name.starts_with("LD_") { format!("PROFFER_HELD_{name}") } else { name };
    let variables = variables.into_iter().map(|(name, value)| (held(name), value)).collect();
    Some(running.into_handover(()).execute("job-output", variables))
}

/// Changes the directory and the variables as a shell does. None if it fails, or if the result depends on the shell.
fn enter(directory: Option<&str>, variables: &mut Variables) -> Option<()> {
    let mut current = std::env::current_dir().ok()?;
    if let Some(directory) = directory.map(Path::new) {
        if directory.is_relative() || directory.components().any(|part| part == Component::ParentDir) {
            return None;
        }
        std::env::set_current_dir(directory).ok()?;
        variables.insert("OLDPWD".to_owned(), current.to_str()?.to_owned());
        current = directory.components().collect::<PathBuf>();
    }
    variables.insert("PWD".to_owned(), current.to_str()?.to_owned());
    Some(())
}

/// Moves the script from its variable into the sandbox, and returns its path.
fn write_script(variables: &mut Variables) -> Option<String> {
    let path = format!("{}/{}", variables.get("PROFFER_SANDBOX")?, Redirection::SCRIPT_FILE);
    variables.remove(SCRIPT_JOB);
    let mut file = File::options().write(true).create_new(true).mode(0o700).open(&path).ok()?;
    file.write_all(variables.remove(SCRIPT)?.as_bytes()).ok()?;
    Some(path)
}
