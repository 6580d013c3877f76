//! Starts exec sessions in containers. The engine runs commands. A process of this machine makes copies, because the
//! engine would copy as root, and would write to a file's final name.

use super::{
    CHUNK_BYTES, Error, ExecSession, NOT_FOUND, NOT_RUNNABLE, Outputs, Window,
    client::{Helper, supervised},
    engine_copy,
    request::{MARK, Request},
    terminal_type,
};
use crate::{
    docker::{Engine, SANDBOX_LABEL},
    host::{procfs::Stat, users},
    layout::Layout,
};
use bollard::{
    Docker,
    container::LogOutput,
    errors::Error as Api,
    exec::{StartExecOptions, StartExecResults},
    models::{ContainerSummaryStateEnum, ExecConfig, ExecInspectResponse},
};
use futures::{Stream, StreamExt, stream};
use proffer_proto::v1::{ExecCommand, ExecStart, exec_output::Output, exec_start::Action};
use proto_types::retry::Backoff;
use std::{path::Path, process::Stdio, time::Duration};
use tokio::time::{sleep, timeout};

/// How long the engine may take to answer, or to start a command.
pub(super) const ENGINE_TIMEOUT: Duration = Duration::from_secs(30);

/// Between polls of a command's state.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(500));

/// The engine's default, Ctrl-P and Ctrl-Q, would hold back a key that shells use.
const DETACH_KEYS: &str = "ctrl-^,ctrl-_,ctrl-^,ctrl-_";

#[derive(Clone)]
pub(super) struct Container {
    pub(super) docker: Docker,
    pub(super) id: String,
}

pub async fn start_in_container(engine: &Engine, sandbox: &Path, start: ExecStart) -> Result<ExecSession, Error> {
    let listed = engine.list(vec![format!("{SANDBOX_LABEL}={}", sandbox.display())]).await;
    let mut listed = listed?.into_iter();
    let running = listed.find(|found| found.state == Some(ContainerSummaryStateEnum::RUNNING));
    let id = running.and_then(|found| found.id).ok_or(Error::NotRunning)?;
    let container = Container { docker: engine.docker()?, id };
    if let Some(Action::Command(command)) = start.action {
        return container.run(command).await;
    }
    let found = ask(container.docker.inspect_container(&container.id, None)).await?;
    let directory = found.config.and_then(|config| config.working_dir).filter(|path| !path.is_empty());
    let directory = directory.unwrap_or_else(|| "/".to_owned());
    let layout = Layout::around(sandbox);
    match container.reach(found.state.and_then(|state| state.pid)) {
        Some(request) => {
            supervised(&Request { start: Some(start), is_container: true, directory, ..request }, None).await
        }
        None if layout.is_secured() => Err(Error::CopyNeedsRoot),
        None => engine_copy::begin(container, Path::new(&directory), start, layout.root()).await,
    }
}

pub(super) async fn ask<T>(question: impl Future<Output = Result<T, Api>>) -> Result<T, Error> {
    timeout(ENGINE_TIMEOUT, Box::pin(question)).await.map_err(|_| Error::EngineTimeout)?.map_err(Error::from)
}

impl Container {
    /// A request with a process that the engine has named, if the agent can reach it. An agent that is in a container itself
    /// may know another process by this number.
    fn reach(&self, pid: Option<i64>) -> Option<Request> {
        let pid = i32::try_from(pid?).ok().filter(|_| users::own() == 0)?;
        let start_ticks = Stat::of(pid)?.start_ticks;
        let is_inside = std::fs::read_to_string(format!("/proc/{pid}/cgroup")).ok()?.contains(&self.id);
        is_inside.then(|| Request { pid, start_ticks, ..Request::default() })
    }

    async fn run(self, command: ExecCommand) -> Result<ExecSession, Error> {
        let mark = uuid::Uuid::new_v4().to_string();
        let request = Request { mark: mark.clone(), ..Request::default() };
        let cleaner = Helper::start(&request, [Stdio::null(), Stdio::null(), Stdio::null()]).await;
        let mut cleanup = Cleanup { cleaner: cleaner.map_err(Error::Spawn)?, unreachable: None };
        let id = ask(self.docker.create_exec(&self.id, configuration(&command, &mark))).await?.id;
        // Without `tty` here, the output of a terminal comes in frames too, and none of its bytes is taken for a header.
        let options = StartExecOptions { output_capacity: Some(CHUNK_BYTES), ..StartExecOptions::default() };
        let StartExecResults::Attached { output, input } = ask(self.docker.start_exec(&id, Some(options))).await?
        else {
            return Err(Error::NotAttached);
        };
        let started = self.wait(&id, |state| state.pid.is_some_and(|pid| pid > 0) || has_ended(state));
        let started = timeout(ENGINE_TIMEOUT, started).await.map_err(|_| Error::EngineTimeout)??;
        if started.pid == Some(0) && started.exit_code.is_some_and(|code| code == i64::from(NOT_RUNNABLE)) {
            return Ok(ExecSession { input, outputs: not_started(output).await, window: None });
        }
        match self.reach(started.pid) {
            Some(request) => cleanup.cleaner.send(&Request { mark, ..request }).await.map_err(Error::Spawn)?,
            None if has_ended(&started) && users::own() == 0 => {}
            None => cleanup.unreachable = Some((self.clone(), mark)),
        }
        let window = command.terminal.map(|size| (Window::Engine(self.docker.clone(), id.clone()), size));
        if let Some((window, size)) = &window {
            window.resize(*size).await;
        }
        let end = async move {
            let code = self.wait(&id, has_ended).await?.exit_code.and_then(|code| u32::try_from(code).ok());
            drop(cleanup);
            code.map(Output::ExitCode).ok_or(Error::NoExitCode)
        };
        let outputs = output.flat_map(|said| stream::iter(pieces(said))).chain(stream::once(end)).boxed();
        Ok(ExecSession { input, outputs, window: window.map(|(window, _)| window) })
    }

    /// Asks for the state of a command until it is as wanted.
    async fn wait(&self, id: &str, is_wanted: fn(&ExecInspectResponse) -> bool) -> Result<ExecInspectResponse, Error> {
        let mut backoff = BACKOFF;
        loop {
            let state = match timeout(ENGINE_TIMEOUT, Box::pin(self.docker.inspect_exec(id)))
                .await
                .map_err(|_| Error::EngineTimeout)?
            {
                // The container has ended and was removed, and its end has killed the command.
                Err(Api::DockerResponseServerError { status_code: 404, .. }) => {
                    ExecInspectResponse { exit_code: Some(128 + 9), ..ExecInspectResponse::default() }
                }
                other => other?,
            };
            if is_wanted(&state) {
                return Ok(state);
            }
            sleep(backoff.next_pause()).await;
        }
    }
}

fn has_ended(state: &ExecInspectResponse) -> bool {
    state.running != Some(true) && state.exit_code.is_some()
}

/// User, directory and privileges are left to the engine, which takes those of the container.
fn configuration(command: &ExecCommand, mark: &str) -> ExecConfig {
    let terminal = terminal_type(command).map(|kind| format!("TERM={kind}"));
    ExecConfig {
        attach_stdin: Some(true),
        attach_stdout: Some(true),
        attach_stderr: Some(true),
        tty: Some(terminal.is_some()),
        console_size: command.terminal.map(|size| vec![size.rows as usize, size.columns as usize]),
        detach_keys: Some(DETACH_KEYS.to_owned()),
        env: Some(terminal.into_iter().chain([format!("{MARK}={mark}")]).collect()),
        cmd: Some(command.arguments.clone()),
        ..ExecConfig::default()
    }
}

fn pieces(said: Result<LogOutput, Api>) -> Vec<Result<Output, Error>> {
    let (kind, bytes): (fn(Vec<u8>) -> Output, _) = match said {
        Ok(LogOutput::StdErr { message }) => (Output::Stderr, message),
        Ok(other) => (Output::Stdout, other.into_bytes()),
        // The engine resets the connection of a command that has ended without reading its input.
        Err(Api::IOError { err }) if err.kind() == std::io::ErrorKind::ConnectionReset => return Vec::new(),
        Err(error) => return vec![Err(error.into())],
    };
    bytes.chunks(CHUNK_BYTES).map(|piece| Ok(kind(piece.to_vec()))).collect()
}

/// The engine writes why a command did not start to standard output, with the same exit code for all reasons.
async fn not_started(mut output: impl Stream<Item = Result<LogOutput, Api>> + Unpin) -> Outputs {
    let said = timeout(ENGINE_TIMEOUT, output.next()).await.ok().flatten().and_then(Result::ok);
    let said = said.map(|said| said.to_string()).unwrap_or_default();
    let reason = said.rsplit("exec: ").next().unwrap_or_default().trim().trim_end_matches(": unknown");
    let is_missing = ["not found", "no such file"].iter().any(|words| reason.contains(words));
    let line = format!("proffer: cannot run the command in the container: {reason}\n");
    let code = if is_missing { NOT_FOUND } else { NOT_RUNNABLE };
    stream::iter([Ok(Output::Stderr(line.into())), Ok(Output::ExitCode(code.into()))]).boxed()
}

/// Dropping this kills what is left of a command.
struct Cleanup {
    cleaner: Helper,
    /// The container and the mark, if the cleaner cannot reach the processes. The container's shell does its work then.
    unreachable: Option<(Container, String)>,
}

impl Drop for Cleanup {
    fn drop(&mut self) {
        let Some((Container { docker, id }, mark)) = self.unreachable.take() else { return };
        let script = format!(
            "for p in /proc/[0-9]*; do case $(cat $p/environ) in *{MARK}={mark}*) kill -9 ${{p#/proc/}};; esac; done"
        );
        let configuration = ExecConfig { cmd: Some(vec!["sh".into(), "-c".into(), script]), ..ExecConfig::default() };
        tokio::spawn(async move {
            let command = ask(docker.create_exec(&id, configuration)).await?;
            let options = StartExecOptions { detach: true, ..StartExecOptions::default() };
            ask(docker.start_exec(&command.id, Some(options))).await.map(drop)
        });
    }
}
