//! Starts, watches and kills the processes of executors. They leave the agent's session, so they outlive the agent.

use super::{
    cgroups::ExecutorCgroups,
    cluster_variables::ClusterVariables,
    command::{StartDirectory, command_and_user},
    limits::ExecutorLimits,
    output,
    process::{PROCESS, Process, kill_all_of, never_ran},
};
use crate::event::Event;
use agent_core::{Input, journal::fact::ExecutorStart};
use agent_executor::{layout::Layout, sandbox::volumes::wipe_volume};
use nix::sys::signal::Signal;
use proffer_server::shutdown::CancellationToken;
use proto_types::{ExecutorId, FrameworkId, VolumeId};
use std::{
    collections::HashMap,
    io::ErrorKind,
    os::unix::process::ExitStatusExt,
    path::PathBuf,
    process::ExitStatus,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{process::Child, sync::mpsc};
use tracing::{info, warn};

/// How often a process that is not our child is looked at.
const WATCH_INTERVAL: Duration = Duration::from_millis(250);

/// Between the end of a process and its report, so that messages of an executor that had just connected arrive first.
const EXIT_REPORT_DELAY: Duration = Duration::from_millis(100);

/// Requests that may wait. The driver waits when there are more: one comes for each start or end of an executor.
const REQUESTS_MAX: usize = 256;

/// What is to be done with a process, or with what tasks left on the disk.
#[derive(Debug)]
pub(crate) enum SupervisorRequest {
    Start(Box<ExecutorStart>),
    Watch { framework: FrameworkId, executor: ExecutorId, token: String },
    Kill { framework: FrameworkId, executor: ExecutorId, token: String },
    Wipe(VolumeId),
    LookUpUser { name: String, for_master: bool },
}

#[derive(Debug, Clone)]
pub(crate) struct Launcher {
    pub(crate) layout: Layout,
    pub(crate) socket: PathBuf,
    pub(crate) program: Vec<String>,
    /// Further environment of built-in executors. Custom ones only get the engine's socket from it.
    pub(crate) environment: Vec<(String, String)>,
    /// Further environment of custom executors.
    pub(crate) cluster: ClusterVariables,
    pub(crate) boot_id: String,
    pub(crate) cgroups: ExecutorCgroups,
    /// None: executors use the machine's name servers.
    pub(crate) resolver: Option<agent_executor::host::resolver::ResolverFiles>,
    pub(crate) limits: ExecutorLimits,
}

#[derive(Debug, Clone)]
pub(crate) struct Supervisor {
    requests: mpsc::Sender<SupervisorRequest>,
    pub(crate) limits: ExecutorLimits,
}

#[derive(Debug)]
enum Stage {
    /// It is being prepared; once this is cancelled it does not run any more.
    Preparing(CancellationToken),
    Runs(Process),
}

type StartsByToken = Arc<Mutex<HashMap<String, Stage>>>;

impl Supervisor {
    pub(crate) fn start(launcher: Launcher, events: mpsc::Sender<Event>) -> Self {
        let (requests, mut incoming) = mpsc::channel(REQUESTS_MAX);
        let known = StartsByToken::default();
        let limits = launcher.limits.clone();
        tokio::spawn(async move {
            // Requests are carried out side by side: a slow start must not keep a kill waiting. Those about one executor
            // follow each other only after its end was reported.
            while let Some(request) = incoming.recv().await {
                if let SupervisorRequest::Start(start) = &request {
                    // Known before the next request is looked at, which may be to kill it.
                    lock(&known).insert(start.token.clone(), Stage::Preparing(CancellationToken::new()));
                }
                tokio::spawn(carry_out(request, launcher.clone(), Arc::clone(&known), events.clone()));
            }
        });
        Self { requests, limits }
    }

    pub(crate) async fn send(&self, request: SupervisorRequest) {
        let _ = self.requests.send(request).await;
    }
}

async fn carry_out(request: SupervisorRequest, launcher: Launcher, known: StartsByToken, events: mpsc::Sender<Event>) {
    let mut is_success = false;
    let (framework, executor, token, message) = match request {
        SupervisorRequest::Start(start) => {
            let framework = start.framework.clone();
            let executor = start.info.id.clone();
            let token = start.token.clone();
            let message;
            (message, is_success) = run(*start, &launcher, &known, &events).await;
            (framework, executor, token, message)
        }
        SupervisorRequest::Watch { framework, executor, token } => {
            if let Some(Stage::Preparing(_)) = lock(&known).get(&token) {
                // This process of the agent is starting it, and will say when it ends.
                return;
            }
            let path = launcher.layout.run(&framework, &executor).join(PROCESS);
            let noted = Process::load(&path, &launcher.boot_id).filter(|(_, of)| *of == token);
            let process = noted.map(|(process, _)| process);
            if process.is_none_or(|process| !process.ran())
                && never_ran(&launcher.layout.run(&framework, &executor), &token, &launcher.boot_id)
            {
                info!(%framework, %executor, "an earlier run of the agent ended before it started an executor");
                let _ = events.send(Event::Input(Input::ExecutorNeverRan { framework, executor, token })).await;
                return;
            }
            if let Some(process) = process {
                lock(&known).insert(token.clone(), Stage::Runs(process));
                watch(process).await;
            }
            kill_leftovers(process, &executor, &token, &launcher.cgroups).await;
            (framework, executor, token, "its process is gone".to_owned())
        }
        SupervisorRequest::Kill { framework, executor, token } => {
            // Whoever prepares or watches it says when it is dead.
            match lock(&known).get(&token) {
                Some(Stage::Preparing(stop)) => return stop.cancel(),
                Some(Stage::Runs(process)) => return process.signal(Signal::SIGKILL, !executor.is_built_in()),
                None => {}
            }
            kill_leftovers(None, &executor, &token, &launcher.cgroups).await;
            (framework, executor, token, "the agent does not know its process".to_owned())
        }
        SupervisorRequest::Wipe(volume) => {
            let gone = wipe(launcher.layout, volume.clone()).await;
            let _ = events.send(Event::Input(Input::VolumeWiped { volume, gone })).await;
            return;
        }
        SupervisorRequest::LookUpUser { name, for_master } => {
            if let Some(is_known) = crate::conditions::users::is_known(name.clone()).await {
                let _ = events.send(Event::Input(Input::UserLookedUp { name, is_known, for_master })).await;
            }
            return;
        }
    };
    if !executor.is_built_in() {
        let limits = launcher.limits.clone();
        let start = token.clone();
        let removal = tokio::task::spawn_blocking(move || {
            let cause = limits.oom_cause(&start);
            limits.remove(&start);
            cause
        });
        if let Ok(Some(why)) = removal.await {
            let framework = framework.clone();
            let executor = executor.clone();
            let token = token.clone();
            let message = format!("{message}; the kernel killed one of its processes because {why}");
            let _ = events.send(Event::Input(Input::ExecutorOomKilled { framework, executor, token, message })).await;
        }
        output::copied(&launcher.layout.executor_sandbox(&framework, &executor)).await;
    }
    lock(&known).remove(&token);
    let input = Input::ExecutorExited { framework, executor, token, message, is_success };
    let _ = events.send(Event::Input(input)).await;
}

/// Removes the data of a volume; says whether it is gone.
async fn wipe(layout: Layout, volume: VolumeId) -> bool {
    let id = volume.clone();
    match tokio::task::spawn_blocking(move || wipe_volume(&layout, &id)).await {
        Ok(Ok(())) => info!(%volume, "removed the data of a volume"),
        Ok(Err(error)) => {
            warn!(%volume, %error, "cannot remove the data of a volume");
            return false;
        }
        Err(_) => return false,
    }
    true
}

/// Starts an executor and waits for its end. Returns how it ended, and whether that was with exit code 0.
async fn run(
    start: ExecutorStart,
    launcher: &Launcher,
    known: &StartsByToken,
    events: &mpsc::Sender<Event>,
) -> (String, bool) {
    let framework = start.framework.clone();
    let executor = start.info.id.clone();
    let token = start.token.clone();
    let stop = match lock(known).get(&token) {
        Some(Stage::Preparing(stop)) => stop.clone(),
        _ => CancellationToken::new(),
    };
    let what = command_and_user(&start).filter(|_| start.info.command.shell);
    let user = start.info.command.user.clone().or_else(|| start.user.clone());
    let spawned = spawn(launcher, start, &stop).await;
    let mut child = match spawned {
        Ok(child) => child,
        Err(error) => {
            let cause = error.downcast_ref::<std::io::Error>();
            let of_user = cause.and_then(|cause| cause.get_ref()?.downcast_ref::<agent_executor::host::users::Error>());
            let unknown_user = user.filter(|_| of_user.is_some_and(|error| error.is_failed_lookup()));
            let kind = cause.map(std::io::Error::kind);
            let error = proffer_client::exit::chain(&*error);
            warn!(%framework, %executor, %error, "cannot start an executor");
            let is_full = matches!(kind, Some(ErrorKind::StorageFull | ErrorKind::QuotaExceeded));
            if is_full || kind == Some(ErrorKind::ReadOnlyFilesystem) || unknown_user.is_some() {
                let message = if is_full { format!("its disk is full: {error}") } else { error.clone() };
                let input = Input::ExecutorCannotStart { framework, executor, token, message, unknown_user };
                let _ = events.send(Event::Input(input)).await;
            }
            return (format!("it cannot be started: {error}"), false);
        }
    };
    let process = child.id().and_then(|pid| Process::of(i32::try_from(pid).ok()?));
    if let Some(process) = process {
        lock(known).insert(token.clone(), Stage::Runs(process));
        if stop.is_cancelled() {
            process.signal(Signal::SIGKILL, !executor.is_built_in());
        }
        info!(%framework, %executor, pid = process.pid, "started an executor");
    }
    let status = child.wait().await;
    let is_success = status.as_ref().is_ok_and(ExitStatus::success);
    let end = match status {
        Ok(status) => match (status.code(), what) {
            (Some(126), Some(what)) => format!("exited with 126: the shell may not run {what}; see its stderr"),
            _ => describe(status),
        },
        Err(error) => format!("cannot wait for its process: {error}"),
    };
    kill_leftovers(process, &executor, &token, &launcher.cgroups).await;
    tokio::time::sleep(EXIT_REPORT_DELAY).await;
    (end, is_success)
}

/// What a custom executor leaves behind ends with it: its tasks are reported as over. Those of the built-in one live on.
async fn kill_leftovers(process: Option<Process>, executor: &ExecutorId, token: &str, cgroups: &ExecutorCgroups) {
    let built_in = executor.is_built_in();
    let token = token.to_owned();
    let cgroups = cgroups.clone();
    // Looking through all processes takes a while where there are many.
    let ended = tokio::task::spawn_blocking(move || {
        if !built_in {
            kill_all_of(process, &token, &cgroups);
        }
        cgroups.remove(&token);
    });
    let _ = ended.await;
}

type StartError = Box<dyn std::error::Error + Send + Sync>;

/// Fetches what an executor needs, and starts it unless it is told to stop before.
async fn spawn(launcher: &Launcher, start: ExecutorStart, stop: &CancellationToken) -> Result<Child, StartError> {
    const STOPPED: &str = "it was stopped before it started";
    let start = Arc::new(start);
    let place = {
        let launcher = launcher.clone();
        let start = Arc::clone(&start);
        tokio::task::spawn_blocking(move || StartDirectory::prepare(&launcher, &start)).await??
    };
    let uris = &start.info.command.uris;
    if !uris.is_empty() {
        let cache = launcher.layout.cache();
        let fetching = agent_executor::fetch::fetch(uris, place.directory(), place.owner(), &cache);
        stop.run_until_cancelled(fetching).await.ok_or(STOPPED)??;
    }
    let launcher = launcher.clone();
    let what = command_and_user(&start);
    let mut command = tokio::task::spawn_blocking(move || place.command(&launcher, &start)).await??;
    if stop.is_cancelled() {
        return Err(STOPPED.into());
    }
    let named = |error: std::io::Error| match what {
        Some(what) => std::io::Error::new(error.kind(), format!("cannot run {what}: {error}")),
        None => error,
    };
    Ok(command.spawn().map_err(named)?)
}

/// Waits until a process that is not our child is gone.
async fn watch(process: Process) {
    while process.is_alive() {
        tokio::time::sleep(WATCH_INTERVAL).await;
    }
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exited with {code}"),
        (None, Some(signal)) => {
            let name = Signal::try_from(signal).map_or("an unknown signal", Signal::as_str);
            format!("ended by {name}")
        }
        (None, None) => "ended".to_owned(),
    }
}

fn lock(known: &StartsByToken) -> std::sync::MutexGuard<'_, HashMap<String, Stage>> {
    known.lock().unwrap_or_else(PoisonError::into_inner)
}
