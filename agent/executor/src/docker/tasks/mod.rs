//! Starts, recovers, stops and removes an executor's container tasks, and reports their events.

#[cfg(test)]
mod engine_tests;
mod orphans;

use crate::{
    docker::{
        Engine, Exit as ContainerExit, SANDBOX, SANDBOX_LABEL, Spec, last_output::has_permission_error, not_started,
    },
    environment::{ExecutorContext, environment},
    event::Event,
    fetch::hex,
    sandbox::{prepare::make_sandbox, staging, substitute_in_container},
    start_failure::StartFailure,
};
use executor_core::{Adoption, Exit, Input, StopOrder, task_oom_cause};
use orphans::{OrphanCleanup, Orphans};
use proffer_client::exit::chain;
use proffer_server::shutdown::CancellationToken;
use proto_types::{
    FrameworkId, TaskId,
    container::{Container, Docker, Network, OF_TASK},
    executor_messages::TaskLaunch,
    status::ContainerStatus,
};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::{sync::mpsc, task::JoinSet};

/// Exit codes of a program that cannot be executed, or is not there, as shells and init processes tell them.
const NOT_EXECUTABLE: i32 = 126;
const NOT_FOUND: i32 = 127;

/// The label that says whose a container is.
const FRAMEWORK: &str = "proffer.framework";
const TASK: &str = "proffer.task";
/// The label that says which agent's it was when it was started; for people, as an agent's id may change.
const AGENT: &str = "proffer.agent";

/// How long containers have to be removed when the executor ends.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);

/// The tasks that are not done with, with their containers as soon as there are any.
pub(crate) type ContainersByTask = Arc<Mutex<BTreeMap<TaskId, Option<String>>>>;

pub(crate) struct Containers {
    engine: Engine,
    events: mpsc::Sender<Event>,
    known: ContainersByTask,
    /// By which starts are told that nobody wants them any more.
    starts: BTreeMap<TaskId, CancellationToken>,
    removals: JoinSet<()>,
    cleanup: OrphanCleanup,
}

impl Containers {
    /// Those of a framework whose sandboxes lie in this directory.
    pub(crate) fn new(engine: Engine, sandboxes: PathBuf, events: mpsc::Sender<Event>) -> Self {
        let known = ContainersByTask::default();
        let left = Orphans { engine: engine.clone(), sandboxes, known: Arc::clone(&known) };
        Self {
            engine,
            events,
            known,
            starts: BTreeMap::new(),
            removals: JoinSet::new(),
            cleanup: OrphanCleanup::new(left),
        }
    }

    pub(crate) fn on_subscribed(&mut self) {
        self.cleanup.on_subscribed();
    }

    pub(crate) fn on_disconnected(&mut self) {
        self.cleanup.on_disconnected();
    }

    pub(crate) fn docker(&self) -> Result<bollard::Docker, super::Error> {
        self.engine.docker()
    }

    /// Stops a start as long as only its image is waited for.
    pub(crate) fn abandon(&mut self, task: &TaskId) {
        if let Some(start) = self.starts.remove(task) {
            start.cancel();
        }
    }

    pub(crate) fn start(&mut self, context: &ExecutorContext, launch: Arc<TaskLaunch>, group: Vec<Arc<TaskLaunch>>) {
        let cancelled = CancellationToken::new();
        self.starts.insert(launch.task.id.clone(), cancelled.clone());
        let engine = self.engine.clone();
        let events = self.events.clone();
        let known = Arc::clone(&self.known);
        lock(&known).insert(launch.task.id.clone(), None);
        let mut spec = spec(context, &launch);
        tokio::spawn(async move {
            let task = launch.task.id.clone();
            let progress = {
                let events = events.clone();
                let task = task.clone();
                move |message: String| {
                    // Progress is worth nothing when there is no room for it.
                    let _ = events.try_send(Event::Input(Input::Progress { task: task.clone(), message }));
                }
            };
            let profiles = engine.load_profiles(&mut spec.docker.options).await;
            let profiles = profiles.map_err(|error| Input::StartFailed { task: task.clone(), message: chain(&error) });
            if let Err(failure) =
                make_sandbox(&launch, group).await.map_err(|error| error.to_input(task.clone())).and(profiles)
            {
                let _ = events.send(Event::Input(failure)).await;
                return;
            }
            let input = match engine.start(&spec, &progress, &cancelled).await {
                Ok(started) => {
                    lock(&known).insert(task.clone(), Some(started.id.clone()));
                    if !started.warnings.is_empty() {
                        let message = format!("the container engine warns: {}", started.warnings.join("; "));
                        let _ = events.send(Event::Input(Input::Warned { task: task.clone(), message })).await;
                    }
                    let image = Box::new(started.image);
                    let _ = events.send(Event::Input(Input::ImageResolved { task: task.clone(), image })).await;
                    let container = ContainerStatus {
                        container_id: started.id.clone(),
                        pid: started.pid,
                        ip_address: started.ip_address,
                    };
                    let _ = events.send(Event::Input(Input::Started { task: task.clone(), container })).await;
                    exited(&engine, &launch, &started.id, &events).await
                }
                // One container can make the engine hang, for example with a mount.
                Err(error) if error.is_transient() && engine.ping().await.is_ok() => {
                    Input::StartFailed { task, message: chain(&error) }
                }
                Err(error) => error.to_input(task),
            };
            let _ = events.send(Event::Input(input)).await;
        });
    }

    /// Finds a task's container by its labels.
    pub(crate) fn adopt(&self, context: &ExecutorContext, launch: Arc<TaskLaunch>) {
        let engine = self.engine.clone();
        let events = self.events.clone();
        let known = Arc::clone(&self.known);
        lock(&known).insert(launch.task.id.clone(), None);
        let wanted = stable_labels(context, &launch);
        tokio::spawn(async move {
            let task = launch.task.id.clone();
            if let Some(Container::Docker(docker)) = &launch.task.container
                && let Err(error) = staging::finish(&launch.sandbox, docker)
            {
                tracing::warn!(%error, %task, "cannot move a staged sandbox to its place");
            }
            let found = loop {
                match engine.find(&wanted).await {
                    Ok(found) => break found,
                    Err(error) => {
                        // As long as the engine says nothing, nothing is known.
                        tracing::warn!(error = %chain(&error), %task, "cannot look for a container");
                        tokio::time::sleep(Duration::from_secs(1)).await;
                    }
                }
            };
            let adopted = |adoption| Input::Adopted { task: task.clone(), adoption };
            let input = match found {
                None => adopted(Adoption::Unstarted),
                Some(found) => {
                    lock(&known).insert(task.clone(), Some(found.id.clone()));
                    if found.running {
                        let container = ContainerStatus {
                            container_id: found.id.clone(),
                            pid: 0,
                            ip_address: found.ip_address.clone(),
                        };
                        let running = Adoption::Running { container, ran: found.ran };
                        let _ = events.send(Event::Input(adopted(running))).await;
                        exited(&engine, &launch, &found.id, &events).await
                    } else {
                        // The engine may still be carrying out the earlier executor's start.
                        let unknown = || Exit::Unknown("its container was created but never ran".to_owned());
                        let exit = found.exit.map_or_else(unknown, |exit| exit_of(&launch, &exit, false));
                        adopted(Adoption::Exited(exit))
                    }
                }
            };
            let _ = events.send(Event::Input(input)).await;
        });
    }

    /// The engine and the id of a task's container, once it has one.
    pub(crate) fn find(&self, task: &TaskId) -> Option<(Engine, String)> {
        Some((self.engine.clone(), lock(&self.known).get(task)?.clone()?))
    }

    pub(crate) fn stop(&self, task: &TaskId, hard: bool, order: StopOrder) {
        let Some(id) = lock(&self.known).get(task).cloned().flatten() else { return };
        self.engine.ending().insert(id.clone());
        let engine = self.engine.clone();
        let events = self.events.clone();
        let task = task.clone();
        tokio::spawn(async move {
            let stopped = if hard { engine.signal(&id, "SIGKILL").await } else { engine.stop(&id, order).await };
            let Err(error) = stopped else { return };
            tracing::warn!(error = %chain(&error), %task, hard, "the engine cannot signal a container");
            if error.is_transient() && engine.stop_without_engine(&id, hard, order).await {
                let exit = Exit::Unknown(format!("exit code unknown: {}", chain(&error)));
                let _ = events.send(Event::Input(Input::Exited { task, exit })).await;
            }
        });
    }

    pub(crate) fn release(&mut self, task: &TaskId) {
        while self.removals.try_join_next().is_some() {}
        self.starts.remove(task);
        let Some(id) = lock(&self.known).remove(task).flatten() else { return };
        let engine = self.engine.clone();
        engine.ending().remove(&id);
        self.removals.spawn(async move { engine.remove_with_retries(&id).await });
    }

    /// Waits until what was to be removed is removed.
    pub(crate) async fn end(&mut self) {
        let _ =
            tokio::time::timeout(SHUTDOWN_TIMEOUT, async { while self.removals.join_next().await.is_some() {} }).await;
    }
}

pub(crate) fn lock(known: &ContainersByTask) -> std::sync::MutexGuard<'_, BTreeMap<TaskId, Option<String>>> {
    known.lock().unwrap_or_else(PoisonError::into_inner)
}

fn labels(context: &ExecutorContext, launch: &TaskLaunch) -> Vec<(String, String)> {
    let agent = context.agent.as_ref().map(|agent| (AGENT.to_owned(), agent.to_string()));
    stable_labels(context, launch).into_iter().chain(agent).collect()
}

/// Those by which a container is found again, also if its agent got another id meanwhile.
fn stable_labels(context: &ExecutorContext, launch: &TaskLaunch) -> Vec<(String, String)> {
    let own = [
        (FRAMEWORK, context.framework.to_string()),
        (TASK, launch.task.id.to_string()),
        (SANDBOX_LABEL, launch.sandbox.display().to_string()),
    ];
    own.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn spec(context: &ExecutorContext, launch: &Arc<TaskLaunch>) -> Spec {
    let Container::Docker(mut docker) =
        launch.task.container.clone().unwrap_or_else(|| unreachable!("only containers"));
    let joins = join(&context.framework, &mut docker);
    for (file, path) in crate::sandbox::secret_files::places(launch) {
        let source = file.display().to_string();
        docker.required_sources.push(source.clone());
        docker.volumes.push(proto_types::container::Mount { source, container_path: path.to_owned(), read_only: true });
    }
    let environment = environment(context, launch, Path::new(SANDBOX));
    let mut task = Arc::clone(&launch.task);
    Arc::make_mut(&mut task).command.pids_max.get_or_insert(context.pids_max);
    Arc::make_mut(&mut task).kill_policy.grace.get_or_insert(context.kill_grace);
    Spec {
        name: name(&context.framework, &launch.task.id),
        task,
        docker,
        environment: environment.into_iter().collect(),
        sandbox: launch.sandbox.clone(),
        user: substitute_in_container(launch).or_else(|| launch.task.command.user.clone()),
        labels: labels(context, launch),
        gpus: launch.gpus.clone(),
        joins,
    }
}

/// Puts the names of containers where other tasks are named. These are the containers that this one joins.
fn join(framework: &FrameworkId, docker: &mut Docker) -> Vec<String> {
    let network = match &mut docker.network {
        Network::Named(name) => Some(name),
        _ => None,
    };
    let ipc = docker.options.iter_mut().filter(|option| option.name == "ipc").map(|option| &mut option.value);
    let mut joins = Vec::new();
    for target in network.into_iter().chain(ipc) {
        let Some(task) = target.strip_prefix(OF_TASK).and_then(|task| task.parse::<TaskId>().ok()) else { continue };
        let container = name(framework, &task);
        *target = format!("container:{container}");
        joins.push(container);
    }
    joins
}

/// The name of a task's container: narrower than the ids are. Where something cannot stand in it, a sum tells it from
/// the names of others.
fn name(framework: &FrameworkId, task: &TaskId) -> String {
    let wanted = format!("proffer-{framework}-{task}");
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
    if wanted.chars().all(is_allowed) {
        return wanted;
    }
    let sum = hex(&Sha256::digest(&wanted)[..4]);
    let readable: String = wanted.chars().map(|letter| if is_allowed(letter) { letter } else { '_' }).collect();
    format!("{readable}-{sum}")
}

async fn exited(engine: &Engine, launch: &TaskLaunch, id: &str, events: &mpsc::Sender<Event>) -> Input {
    let is_measured = launch.task.reports_usage();
    let kills_before = engine.oom_kills();
    let ended = Box::pin(engine.wait(id));
    let (ended, usage) = if is_measured { engine.measure(id, ended).await } else { (ended.await, None) };
    if let Some(usage) = usage {
        let _ = events.send(Event::Input(Input::Measured { task: launch.task.id.clone(), usage })).await;
    }
    let exit = match ended {
        Ok(exit) => {
            let is_machine_full = exit.oom_killed && engine.oom_kills().since(kills_before).is_machine_full();
            exit_of(launch, &exit, is_machine_full)
        }
        Err(error) => Exit::Unknown(format!("exit code unknown: {}", chain(&error))),
    };
    Input::Exited { task: launch.task.id.clone(), exit }
}

fn exit_of(launch: &TaskLaunch, exit: &ContainerExit, is_machine_full: bool) -> Exit {
    let limit_mib = launch.task.memory_limit().map_or(0, |limit| limit.milli() / 1000);
    explain(exit, || task_oom_cause(limit_mib, launch.task.may_exceed_memory(), is_machine_full), &launch.sandbox)
}

fn explain(exit: &ContainerExit, oom_cause: impl FnOnce() -> String, sandbox: &Path) -> Exit {
    let code = i32::try_from(exit.code).unwrap_or(-1);
    if exit.oom_killed {
        // The engine says this of any process in the container.
        return Exit::with_oom_kill(Some(code), None, oom_cause());
    }
    if !exit.error.is_empty() {
        return Exit::Unknown(exit.error.clone());
    }
    match code {
        NOT_EXECUTABLE | NOT_FOUND => match not_started(sandbox) {
            Some((command, reason)) => Exit::Explained {
                code,
                why: format!("command {command:?} cannot be executed in the container: {reason}"),
            },
            None => Exit::Code(code),
        },
        // The engine tells of a signal as a shell does.
        129..=159 => Exit::Signal(code - 128),
        1.. if has_permission_error(sandbox) => Exit::AfterPermissionError(code),
        _ => Exit::Code(code),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_are_told_although_memory_ran_out() {
        let sandbox = tempfile::tempdir().unwrap();
        let exit = |code, oom_killed| {
            let exit = ContainerExit { code, oom_killed, error: String::new() };
            explain(&exit, || task_oom_cause(32, false, false), sandbox.path())
        };
        let why = "it used more than its 32 MiB of memory".to_owned();
        assert_eq!(exit(7, true), Exit::AfterOomKill { code: Some(7), signal: None, why });
        assert_eq!(exit(137, true), Exit::OutOfMemory("it used more than its 32 MiB of memory".to_owned()));
        assert_eq!(
            [exit(7, false), exit(143, false), exit(127, false)],
            [Exit::Code(7), Exit::Signal(15), Exit::Code(127)]
        );
        std::fs::write(sandbox.path().join("stderr"), "[FATAL tini (7)] exec /x failed: No such file or directory\n")
            .unwrap();
        let why = "command \"/x\" cannot be executed in the container: No such file or directory".to_owned();
        assert_eq!(exit(127, false), Exit::Explained { code: 127, why });
    }

    #[test]
    fn only_a_recent_permission_error_explains_a_failure() {
        let long_ago = format!("Permission denied{}", "\nserving".repeat(1000));
        for (stream, text, code, expected) in [
            ("stderr", "mkdir: /data: Permission denied", 1, Exit::AfterPermissionError(1)),
            ("stdout", "chown /data: operation not permitted", 2, Exit::AfterPermissionError(2)),
            ("stderr", "mkdir: /data: Permission denied", 0, Exit::Code(0)),
            ("stderr", "connection refused", 1, Exit::Code(1)),
            ("stderr", long_ago.as_str(), 1, Exit::Code(1)),
        ] {
            let sandbox = tempfile::tempdir().unwrap();
            std::fs::write(sandbox.path().join(stream), text).unwrap();
            let exit = ContainerExit { code, oom_killed: false, error: String::new() };
            assert_eq!(explain(&exit, String::new, sandbox.path()), expected);
        }
    }

    #[test]
    fn containers_of_different_tasks_have_different_names() {
        let named = |task: &str| name(&"f".parse().unwrap(), &task.parse().unwrap());
        assert_eq!(named("a_1"), "proffer-f-a_1");
        let names = ["a:1", "a 1", "a_1"].map(named);
        assert!(names.iter().all(|name| name.starts_with("proffer-f-a_1")), "{names:?}");
        assert!(names[0] != names[1] && names[0] != names[2] && names[1] != names[2], "{names:?}");
    }
}
