//! Starts the script of a job with one agent in a fork of the launcher. The supervisor only starts if the job needs it.

use super::{environment::NodeEnvironment, mirror, own_output, script, server};
use crate::{
    allocation,
    forked::{handover, is_plain_file, running::Running, spawn::Program},
    symlinks,
};
use batch_api::slurm::{SCRIPT, SCRIPT_JOB, SUPERVISOR_CONFIG, Script, SupervisorConfig, Variables};
use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File},
    io,
    os::fd::{AsFd, RawFd},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// What the supervisor needs to know about a script that has been started.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Started {
    /// The socket for steps on this machine.
    pub(super) listener: RawFd,
    /// The directory with Slurm's commands.
    pub(super) commands: PathBuf,
    pub(super) mirrored: mirror::Passed,
    pub(super) elapsed: Duration,
}

/// Runs the script and returns its exit code, or becomes the supervisor. None: the script has not been started.
pub(crate) fn run(own: &Variables, work_directory: &Path, score: Option<File>) -> Option<i32> {
    let started = Instant::now();
    let config: SupervisorConfig = serde_json::from_str(own.get(SUPERVISOR_CONFIG)?).ok()?;
    let script = config.script.as_ref().filter(|script| config.capacities.len() == 1 && script.input.is_none())?;
    // A long script has only a placeholder here, and must be downloaded.
    let text = own.get(SCRIPT).filter(|_| !own.contains_key(SCRIPT_JOB))?;
    let commands = symlinks::shared(work_directory, Path::new(own.get("PROFFER_PROGRAM")?))?;
    let listener = server::bind_locally(&allocation::key(own).ok()?, 0).ok()?;
    let node_env = NodeEnvironment::with_commands(own.clone(), config.node, commands.clone());
    let Ok((mut running, mut mirrored)) = start(&node_env, script, text, score) else {
        let _ = fs::remove_file(node_env.sandbox().join(script::FILE));
        return None;
    };
    if let Some(code) = running.wait(Some(listener.as_fd())) {
        mirrored.copy(node_env.sandbox());
        return Some(code);
    }
    let state =
        Started { listener: handover::pass(listener), commands, mirrored: mirrored.pass(), elapsed: started.elapsed() };
    Some(running.into_handover(state).execute("job-supervisor", node_env.own))
}

fn start(
    node_env: &NodeEnvironment,
    script: &Script,
    text: &str,
    score: Option<File>,
) -> io::Result<(Running, mirror::Files)> {
    let variables = node_env.of_submitter();
    script::enter(script).map_err(io::Error::other)?;
    if NodeEnvironment::needs_login(&variables)
        || node_env.lacks_user(&variables)
        || !script.output.iter().chain(&script.error).all(|path| is_plain_file(path))
    {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let (mut output, mut errors) = script::outputs(script)?;
    let relay = own_output::relay(script, text, [&mut output, &mut errors])?;
    let mirrored = mirror::Files::open(script, node_env.sandbox());
    let arguments = script::write(node_env, script, text)?;
    let program = Program {
        path: Path::new(&arguments[0]),
        arguments: &arguments,
        variables: &node_env.localised(variables)?,
        session: Some(&script.inherited),
    };
    Ok((Running::start(&program, (output, errors), relay, score)?, mirrored))
}
