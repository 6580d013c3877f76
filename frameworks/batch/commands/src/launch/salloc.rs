//! `salloc`.

use super::allocation::{InteractiveJob, allocate, termination};
use crate::{Failure, OptionName, options::Tool, submission};
use batch_steps::{Allocation, mpi::Launchers, process::inherited, symlinks};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tokio::process::Command;

/// Runs a command on this machine while it holds a job, and returns the command's exit code.
pub(crate) async fn salloc(arguments: &[String]) -> Result<i32, Failure> {
    let (options, mut words) = Tool::Salloc.parse(arguments)?;
    let directory = submission::directory(&options)?;
    let is_quiet = options.has(OptionName::Quiet);
    let say = |text: String| {
        if !is_quiet {
            eprintln!("salloc: {text}");
        }
    };
    let has_shell = !options.has(OptionName::NoShell);
    let name = words.first().map_or(if has_shell { "interactive" } else { "no-shell" }, String::as_str).to_owned();
    let InteractiveJob { id, variables: of_job, mut hold } = allocate(Tool::Salloc, options, &[name]).await?;
    say(format!("Granted job allocation {id}"));
    if !has_shell {
        Allocation::of(&of_job)?.keep().await?;
        return Ok(0);
    }
    let mut variables = inherited::variables();
    submission::enter_job(&mut variables, of_job);
    let temporary = tempfile::tempdir()?;
    let tools = symlinks::create_for_job(temporary.path(), &std::env::current_exe()?)?;
    Launchers::write(&tools, &tools, &Allocation::of(&variables)?.hosts)?.apply(&mut variables);
    // Even a job's only agent is another machine, whose supervisor has to correct the variables of MPICH's ranks.
    variables.entry("HYDRA_ENV".to_owned()).or_insert_with(|| "none".to_owned());
    words.extend(words.is_empty().then(|| variables.get("SHELL").map_or("/bin/sh", String::as_str).to_owned()));
    let terminated = termination()?;
    let child = Command::new(&words[0]).args(&words[1..]).envs(variables).current_dir(directory).spawn();
    let mut child =
        child.map_err(|error| Failure::Other(format!("Unable to exec command \"{}\": {error}", words[0])))?;
    tokio::select! {
        _ = child.wait() => say(format!("Relinquishing job allocation {id}")),
        () = hold.revoked() => say(format!("Job allocation {id} has been revoked.")),
        () = terminated => {}
    }
    let running = child.id();
    if let Some(running) = running {
        // Interactive shells ignore SIGTERM.
        let _ = kill(Pid::from_raw(running.cast_signed()), Signal::SIGHUP);
    }
    // A command that is ended early has not done its work, whatever it returns.
    let code = batch_steps::exit_code(child.wait().await?).max(running.is_some().into());
    hold.release(code).await;
    Ok(code)
}
