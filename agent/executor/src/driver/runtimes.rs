//! Carries out the core's effects with the process launcher or the Docker engine.

use super::controls::{self, Controls};
use crate::{
    docker::{self, Engine, tasks::Containers},
    environment::{ExecutorContext, environment, with_machine, with_tmpdir},
    event::Event,
    health::{Commands, Target, probe},
    options::Options,
    output::rotation::Rotations,
    process::{
        self, Client,
        ipc::{self, Namespaces},
        launcher,
        owners::OwnerNamespaces,
        spec::TaskNamespaces,
    },
    sandbox::prepare,
    scripts::Scripts,
    start_failure::StartFailure,
};
use executor_core::{Input, Script, StopOrder};
use nix::sys::signal::Signal;
use proffer_client::exit::chain;
use proto_types::{AgentId, TaskId, executor_messages::TaskLaunch, status::ContainerStatus};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};
use tokio::{sync::mpsc, task::AbortHandle};

/// The process launcher and the Docker engine, with the tasks that they run.
pub(crate) struct Runtimes {
    context: ExecutorContext,
    options: Options,
    events: mpsc::Sender<Event>,
    processes: Option<Client>,
    controls: Controls,
    rotations: Rotations,
    namespaces: Namespaces,
    owners: OwnerNamespaces,
    launcher_lacks: launcher::Lacks,
    scripts: Scripts,
    containers: Containers,
    /// Tasks in containers.
    contained: BTreeMap<TaskId, Arc<TaskLaunch>>,
    /// Tasks whose sandboxes are being filled.
    fetches: BTreeMap<TaskId, AbortHandle>,
}

impl Runtimes {
    pub(crate) fn new(options: &Options, events: mpsc::Sender<Event>) -> Self {
        let context = ExecutorContext {
            framework: options.identity.framework.clone(),
            agent: None,
            hostname: String::new(),
            pids_max: options.pids_max,
            kill_grace: Duration::ZERO,
        };
        let engine = Engine::new(options.docker.clone());
        let sandboxes = options.layout().sandboxes().join(context.framework.as_str());
        Self {
            containers: Containers::new(engine, sandboxes, events.clone()),
            context,
            options: options.clone(),
            events,
            processes: None,
            controls: Controls::new(&options.directory),
            rotations: Rotations::start(),
            namespaces: Namespaces::default(),
            owners: OwnerNamespaces::new(&options.directory),
            launcher_lacks: launcher::Lacks::of(&options.directory),
            scripts: Scripts::default(),
            contained: BTreeMap::new(),
            fetches: BTreeMap::new(),
        }
    }

    pub(crate) fn on_subscribed(&mut self, agent: AgentId, hostname: String, kill_grace: Duration) {
        self.context.agent = Some(agent);
        self.context.hostname = hostname;
        self.context.kill_grace = kill_grace;
        self.containers.on_subscribed();
    }

    /// Follows the agent's settings, which may have changed with its restart. Returns the scripts that it has.
    pub(crate) fn read_scripts(&mut self) -> Vec<Script> {
        match Scripts::read(&self.options.layout()) {
            Ok(scripts) => self.scripts = scripts,
            Err(error) => tracing::warn!(%error, "cannot read the agent's settings for the prolog and the epilog"),
        }
        self.scripts.present()
    }

    pub(crate) fn run_script(&self, script: Script, launch: Arc<TaskLaunch>) {
        let scripts = self.scripts.clone();
        let host = self.context.hostname.clone();
        let events = self.events.clone();
        tokio::spawn(async move {
            let task = launch.task.id.clone();
            let result = scripts.run(script, launch, host).await;
            let _ = events.send(Event::Input(Input::ScriptEnded { task, result })).await;
        });
    }

    pub(crate) fn on_disconnected(&mut self) {
        self.containers.on_disconnected();
    }

    pub(crate) fn prepare(&mut self, group: Vec<Arc<TaskLaunch>>, launch: Arc<TaskLaunch>) {
        // The other tasks of its pod may end during the fetch, and their memory has to stay. The start reports errors.
        let _ = self.open_namespaces(&launch);
        let events = self.events.clone();
        let cache = self.options.cache.clone();
        let task = launch.task.id.clone();
        let fetch = tokio::spawn(async move {
            let task = launch.task.id.clone();
            let input = match prepare::fill(&launch, group, &cache).await {
                Err(error) if error.condition().is_some() => error.to_input(task),
                result => Input::Prepared { task, result: result.map_err(|error| chain(&error)) },
            };
            let _ = events.send(Event::Input(input)).await;
        });
        self.fetches.insert(task, fetch.abort_handle());
    }

    /// Stops what takes time before the task runs.
    pub(crate) fn abandon(&mut self, task: &TaskId) {
        if let Some(fetch) = self.fetches.remove(task) {
            fetch.abort();
        }
        self.containers.abandon(task);
    }

    pub(crate) fn start(&mut self, group: Vec<Arc<TaskLaunch>>, launch: Arc<TaskLaunch>) {
        self.fetches.remove(&launch.task.id);
        let rotation = match self.options.docker.rotation.of(&launch.task) {
            Ok(rotation) => rotation,
            Err(error) => {
                return self.fail(Input::StartFailed { task: launch.task.id.clone(), message: chain(&error) });
            }
        };
        if launch.task.container.is_some() {
            self.contained.insert(launch.task.id.clone(), Arc::clone(&launch));
            self.containers.start(&self.context, launch, group);
            return;
        }
        let namespaces = match self.open_namespaces(&launch) {
            Ok(namespaces) => namespaces,
            Err(error) => return self.fail(error.to_input(launch.task.id.clone())),
        };
        self.rotations.add(launch.task.id.clone(), launch.sandbox.clone(), rotation);
        let client = self.processes().clone();
        let events = self.events.clone();
        let context = self.context.clone();
        // The launcher only makes a sandbox for the right user if it switches to that user itself.
        let needs_sandbox = self.launcher_lacks.namespaces && namespaces.of_user.is_some();
        let lacks = self.launcher_lacks;
        tokio::spawn(async move {
            let task = || launch.task.id.clone();
            let spec = async {
                if needs_sandbox {
                    prepare::make_sandbox(&launch, group).await.map_err(|error| error.to_input(task()))?;
                }
                process::spec(&context, &launch, namespaces, lacks).await.map_err(|error| error.to_input(task()))
            };
            match spec.await {
                Ok(spec) => client.start(spec).await,
                Err(failure) => drop(events.send(Event::Input(failure)).await),
            }
        });
    }

    fn open_namespaces(&mut self, launch: &TaskLaunch) -> Result<TaskNamespaces, process::Error> {
        let of_user = self.owners.open(launch)?;
        let ipc = self.namespaces.open(&launch.task, of_user.as_deref())?;
        let of_user = of_user.as_deref().map(ipc::path_of);
        // A launcher of 0.3 can only enter a namespace in the way that it enters those for IPC.
        let for_old_launcher = of_user.clone().filter(|_| self.launcher_lacks.namespaces);
        let ipc = ipc.or_else(|| Some(["/proc/self/ns/ipc".to_owned(), for_old_launcher?]));
        Ok(TaskNamespaces { of_user, ipc, tmpdir: self.owners.create_tmpdir(&launch.task.id)? })
    }

    fn fail(&self, failure: Input) {
        let events = self.events.clone();
        tokio::spawn(async move { events.send(Event::Input(failure)).await });
    }

    pub(crate) fn adopt(&mut self, launch: Arc<TaskLaunch>) {
        // It must arrive before the task is found, whose first time limit may have passed.
        if let Some(message) = self.controls.read(&launch.task.id) {
            let _ = self.events.try_send(Event::Agent(proto_types::executor_messages::ToExecutor::Message(message)));
        }
        if launch.task.container.is_some() {
            self.contained.insert(launch.task.id.clone(), Arc::clone(&launch));
            self.containers.adopt(&self.context, launch);
            return;
        }
        // Its temporary files have to stay, and its health checks need them.
        let _ = self.owners.open(&launch);
        let otherwise = self.options.docker.rotation;
        let rotation = otherwise.of(&launch.task).unwrap_or(otherwise);
        self.rotations.add(launch.task.id.clone(), launch.sandbox.clone(), rotation);
        let client = self.processes().clone();
        let events = self.events.clone();
        tokio::spawn(async move {
            let (adoption, usage) = process::adopt(&client, &launch).await;
            if let Some(usage) = usage {
                let _ = events.send(Event::Input(Input::Measured { task: launch.task.id.clone(), usage })).await;
            }
            let _ = events.send(Event::Input(Input::Adopted { task: launch.task.id.clone(), adoption })).await;
        });
    }

    pub(crate) fn signal(&mut self, task: &TaskId, hard: bool, order: StopOrder) {
        if self.contained.contains_key(task) {
            self.containers.stop(task, hard, order);
            return;
        }
        let client = self.processes().clone();
        let task = task.clone();
        tokio::spawn(async move {
            if hard { client.signal(&task, Signal::SIGKILL as i32).await } else { client.stop(&task, order).await }
        });
    }

    pub(crate) fn control(&mut self, launch: &TaskLaunch, action: &executor_core::ControlAction) {
        let task = launch.task.id.clone();
        if let executor_core::ControlAction::Store(control) = action {
            self.controls.store(control, &launch.sandbox);
        } else if launch.task.container.is_some() {
            controls::signal_container(&self.containers, task, action.clone());
        } else {
            controls::signal_process(self.processes().clone(), task, action);
        }
    }

    pub(crate) fn probe(&self, launch: Arc<TaskLaunch>, container: ContainerStatus) {
        let Some(check) = launch.task.health_check.clone() else { return };
        let target = self.target(&launch, &container);
        let events = self.events.clone();
        tokio::spawn(async move {
            let asked = async {
                match target {
                    Ok(target) => probe(&check.probe, &target).await.map_err(|error| error.to_string()),
                    Err(error) => Err(error.to_string()),
                }
            };
            let result = if check.timeout.is_zero() {
                asked.await
            } else {
                let late = |_| Err(format!("no answer within {} s", check.timeout.as_secs_f64()));
                tokio::time::timeout(check.timeout, asked).await.unwrap_or_else(late)
            };
            let _ = events.send(Event::Input(Input::Probed { task: launch.task.id.clone(), result })).await;
        });
    }

    fn target(&self, launch: &TaskLaunch, container: &ContainerStatus) -> Result<Target, docker::Error> {
        let local = IpAddr::V4(Ipv4Addr::LOCALHOST);
        let address = container.ip_address.as_ref().and_then(|text| text.parse().ok()).unwrap_or(local);
        let commands = if launch.task.container.is_some() {
            Commands::Container { docker: self.containers.docker()?, id: container.container_id.clone() }
        } else {
            let sandbox = launch.sandbox.clone();
            let environment = with_machine(environment(&self.context, launch, &sandbox), &sandbox);
            let environment = with_tmpdir(environment, self.owners.tmpdir(&launch.task.id));
            let user = launch.task.command.user.clone().or_else(|| launch.user.clone());
            let namespace = self.owners.of(&launch.task.id);
            Commands::Process {
                sandbox,
                environment: environment.into_iter().collect(),
                user,
                namespace,
                has_gpus: !launch.gpus.is_empty(),
            }
        };
        Ok(Target { address, host: launch.task.options.health_check_host.clone(), commands })
    }

    /// The task's agent knows its end: nothing of it is needed any more.
    pub(crate) fn release(&mut self, task: &TaskId) {
        self.fetches.remove(task);
        self.controls.remove(task);
        self.namespaces.release(task);
        self.owners.release(task);
        if self.contained.remove(task).is_some() {
            self.containers.release(task);
        } else if let Some(client) = self.processes.clone() {
            self.rotations.remove(task);
            let task = task.clone();
            tokio::spawn(async move { client.forget(&task).await });
        }
    }

    /// No task is left: ends what served them.
    pub(crate) async fn end(&mut self) {
        self.containers.end().await;
        self.owners.end().await;
        if let Some(client) = self.processes.take() {
            client.end().await;
        }
    }

    fn processes(&mut self) -> &Client {
        let isolation = self.options.isolation;
        let events = &self.events;
        self.processes.get_or_insert_with(|| Client::new(isolation, events.clone()))
    }
}
