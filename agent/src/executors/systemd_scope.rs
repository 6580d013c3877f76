//! The systemd scope of executors and tasks.
//!
//! systemd owns the tree of cgroup v2, and may take controllers away from groups that it does not know. The agent's own unit
//! is no place for tasks either, because systemd kills all of it at a restart. So an agent that runs as root asks systemd for
//! a delegated scope, which all agents of the machine share. systemd removes the scope after its last process.

use agent_executor::cgroup::{CGROUPS, Hierarchy, OTHERS, SCOPE, SLICE, mounts::Tree, scope_in};
use nix::unistd::Uid;
use std::{fs, io, path::Path, process::Stdio, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    process::{Child, Command},
    time::timeout,
};
use tracing::warn;

/// Time that systemd has to create the scope.
const CREATE_TIMEOUT: Duration = Duration::from_secs(25);

/// Another agent may create the scope, or its last process may end, between a look and the next step.
const ATTEMPTS: usize = 3;

/// Keeps the scope alive while no executor runs.
#[derive(Debug)]
pub(crate) struct Scope {
    /// A `cat` in the scope that reads a pipe of the agent, and therefore ends with the agent.
    _placeholder: Child,
}

impl Scope {
    /// Creates or joins the scope. Returns none where no scope is needed, and after a warning if systemd refuses.
    pub(crate) async fn hold() -> Option<Self> {
        let root = Path::new(CGROUPS);
        let is_managed = Path::new("/run/systemd/system").is_dir() && root.join("cgroup.controllers").exists();
        if !is_managed || !Uid::effective().is_root() {
            return None;
        }
        let mut error = io::Error::from(io::ErrorKind::TimedOut);
        for _ in 0..ATTEMPTS {
            let placeholder = match scope_in(root) {
                Some(scope) => Ok(join(&scope)),
                None => timeout(CREATE_TIMEOUT, create()).await,
            };
            match placeholder {
                Ok(Ok(placeholder)) => return Some(Self { _placeholder: placeholder }),
                Ok(Err(refusal)) => error = refusal,
                Err(_) => break,
            }
        }
        warn!(%error, "systemd did not provide {SCOPE}, so tasks get control groups that systemd does not manage");
        None
    }

    /// Warns if the tasks are below the cgroup in which systemd starts the agent. The kernel puts no process into a cgroup
    /// whose children have controllers.
    pub(crate) fn warn_about_restarts(hierarchy: Option<&Hierarchy>) {
        let Some(Hierarchy::V2 { root, .. }) = hierarchy else { return };
        let own = Tree::all().iter().find(|tree| tree.is_unified()).map(|tree| tree.mount().join(tree.own()));
        if own.is_some_and(|own| {
            root.parent() == Some(own.as_path()) && own.extension().is_some_and(|kind| kind == "service")
        }) {
            warn!(
                "tasks are in the agent's own unit. With KillMode=process, systemd cannot restart it while a task runs \
                 (219/CGROUP). Set DelegateSubgroup=agent, or before systemd 254 use the two units in \
                 docs/reference/operate/agents.md"
            );
        }
    }
}

fn spawn(command: &mut Command) -> io::Result<Child> {
    let pipes = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    pipes.process_group(0).kill_on_drop(true).spawn()
}

/// Starts a placeholder in the existing scope.
fn join(scope: &Path) -> io::Result<Child> {
    let group = scope.join(OTHERS);
    if !group.is_dir() {
        fs::create_dir(&group)?;
    }
    let placeholder = spawn(&mut Command::new("cat"))?;
    let pid = placeholder.id().ok_or(io::ErrorKind::NotFound)?;
    fs::write(group.join("cgroup.procs"), pid.to_string())?;
    Ok(placeholder)
}

/// Starts a placeholder in a new scope.
async fn create() -> io::Result<Child> {
    let mut command = Command::new("systemd-run");
    command.args(["--scope", "--quiet", "--collect", "--unit", SCOPE, "--slice", SLICE]);
    // At a shutdown, the agent then stops first, and cannot report the signals to tasks as their results.
    command.arg("--property=Before=proffer-agent.service");
    command.args(["--description=Proffer's tasks", "--property=Delegate=yes", "--property=TasksMax=infinity", "cat"]);
    let mut placeholder = spawn(&mut command)?;
    // `cat` only runs, and echoes, once the scope exists.
    if let (Some(input), Some(output)) = (&mut placeholder.stdin, &mut placeholder.stdout)
        && input.write_u8(b'\n').await.is_ok()
        && output.read_u8().await.is_ok()
    {
        return Ok(placeholder);
    }
    let refusal = placeholder.wait_with_output().await?.stderr;
    Err(io::Error::other(String::from_utf8_lossy(&refusal).trim().to_owned()))
}
