//! The methods with which a test changes and inspects a simulated cluster.

use super::{
    StartedTask, TaskEnd,
    cluster::{Cluster, InvalidStep},
    driver::Driver,
};
use crate::{Error, Framework, Handle, Scheduler, handle::Command};
use framework_core::Config;
use proto_types::{AgentId, AgentInfo, ClusterId, ExecutorId, FrameworkId, Resources};
use std::{fmt::Debug, time::Duration};
use tokio::sync::mpsc;

/// A simulated cluster with one scheduler, and optionally a second scheduler as a standby.
///
/// Methods that take `&mut self` are called steps. When a step returns, the scheduler has handled all events that
/// follow from the step. The simulated time stands still, unless a step's documentation says that the step moves the
/// time. You name agents by their hostnames, and tasks by their ids. A task runs until the test ends the task, or until
/// the task is killed.
///
/// # Panics
/// A step panics if it is impossible, for example because it names a task that is not running. A step also panics if
/// the scheduler is in an endless loop.
#[derive(Debug)]
pub struct World<S> {
    cluster: Cluster,
    driver: Option<Driver<S>>,
    standby: Option<Driver<S>>,
    settings: Option<Settings>,
    /// The ids of the framework and the cluster, which a real driver would store in the id file.
    identity: Option<(FrameworkId, ClusterId)>,
    starts: u64,
}

/// The framework's settings, which are kept so that the test can restart the scheduler.
#[derive(Debug)]
struct Settings {
    config: Config,
    stores_id: bool,
    has_explicit_incarnation: bool,
}

impl<S: Scheduler> Default for World<S> {
    fn default() -> Self {
        Self::new()
    }
}

/// # The scheduler and the time
impl<S: Scheduler> World<S> {
    /// Creates a cluster with a leading master, and without agents.
    #[must_use]
    pub fn new() -> Self {
        Self { cluster: Cluster::default(), driver: None, standby: None, settings: None, identity: None, starts: 0 }
    }

    /// Starts the scheduler with the settings of a [`crate::Builder`] or a [`Framework`]. If a scheduler is already
    /// running, that scheduler is killed first. The world ignores the masters' addresses, and keeps the framework's id
    /// in memory instead of in the id file.
    #[track_caller]
    pub fn start(&mut self, framework: impl TryInto<Framework, Error: Debug>, scheduler: S) {
        let Framework { config, id_store, has_explicit_incarnation, handle, commands, .. } =
            framework.try_into().expect("the framework's settings are invalid");
        self.settings = Some(Settings { config, stores_id: id_store.is_some(), has_explicit_incarnation });
        self.start_driver(handle, commands, scheduler);
    }

    /// Ends the scheduler as `kill -9` would, and returns the scheduler. The framework's tasks keep running until the
    /// failover timeout expires. If there is a standby, the standby takes over, and is the world's scheduler from now
    /// on.
    #[track_caller]
    pub fn kill_scheduler(&mut self) -> S {
        let driver = self.driver.take().expect(NO_SCHEDULER);
        self.identity = driver.identity;
        self.cluster.forget_scheduler();
        self.cluster.replace_by_standby();
        self.driver = self.standby.take();
        self.settle();
        driver.scheduler
    }

    /// Starts a second scheduler with the same settings. With [`crate::Builder::named`], the second scheduler waits
    /// until the first scheduler ends or is disconnected. Steps that affect the scheduler or its network still apply to
    /// the first scheduler.
    #[track_caller]
    pub fn start_standby(&mut self, scheduler: S) {
        assert!(self.driver.is_some(), "{NO_SCHEDULER}");
        assert!(self.standby.is_none(), "the world already has a standby");
        let (handle, commands) = Handle::new();
        self.add_driver(handle, commands, scheduler);
    }

    /// Kills the current scheduler, if there is one, and starts `scheduler` with the same settings.
    ///
    /// The new scheduler takes over the old framework if that framework is named, or if its id is stored, for example
    /// with [`crate::Builder::id_file`]. Otherwise, the new scheduler registers a new framework.
    ///
    /// If there is a standby, the standby takes over instead, and the new scheduler becomes the standby.
    #[track_caller]
    pub fn restart_scheduler(&mut self, scheduler: S) {
        let (handle, commands) = Handle::new();
        self.start_driver(handle, commands, scheduler);
    }

    /// Adds a competing framework in the role `competitor`. That framework fills all free resources with tasks of this
    /// size, and always has further tasks waiting. Each of its tasks runs for between half of `duration` and the whole
    /// `duration`, but declares no time limit. Methods such as [`World::running`] omit these tasks.
    #[track_caller]
    pub fn add_competitor(&mut self, resources: &str, duration: Duration) {
        let resources = parse_resources(resources);
        self.try_step(|cluster| cluster.add_competitor(&resources, duration));
    }

    /// Advances the simulated time by `duration`. The timers of the scheduler and of the cluster expire in order.
    #[track_caller]
    pub fn advance(&mut self, duration: Duration) {
        self.step(|cluster| cluster.advance(duration));
    }

    /// Calls [`Scheduler::woken`], for example after the test has given the scheduler new work.
    #[track_caller]
    pub fn wake(&mut self) {
        self.handle().wake();
        self.settle();
    }

    /// Lets the scheduler handle the commands that other code has sent through the scheduler's [`Handle`]. Every other
    /// step does this too.
    #[track_caller]
    pub fn settle(&mut self) {
        loop {
            match &mut self.driver {
                Some(driver) => driver.settle(&mut self.cluster),
                None => drop(self.cluster.take_messages()),
            }
            if let Some(standby) = &mut self.standby {
                self.cluster.as_standby(|cluster| standby.settle(cluster));
            }
            if self.cluster.has_messages() {
                continue;
            }
            if !self.cluster.is_waiting() {
                return;
            }
            self.cluster.move_time(self.driver.iter().chain(&self.standby).filter_map(Driver::next_deadline).min());
        }
    }

    #[track_caller]
    fn start_driver(&mut self, handle: Handle, commands: mpsc::Receiver<Command>, scheduler: S) {
        if self.driver.is_some() {
            self.kill_scheduler();
        }
        self.add_driver(handle, commands, scheduler);
    }

    #[track_caller]
    fn add_driver(&mut self, handle: Handle, commands: mpsc::Receiver<Command>, scheduler: S) {
        self.starts += 1;
        let settings = self.settings.as_ref().expect(NO_SCHEDULER);
        let mut config = settings.config.clone();
        (config.framework.id, config.cluster) = self.identity.clone().filter(|_| settings.stores_id).unzip();
        config.masters = vec!["test-world".to_owned()];
        config.request_prefix = format!("start-{}", self.starts);
        if !settings.has_explicit_incarnation {
            config.incarnation = self.starts;
        }
        let stores_id = settings.stores_id || config.by_name;
        let driver = Some(Driver::new(config, stores_id, handle, commands, scheduler));
        if self.driver.is_some() {
            self.cluster.add_standby();
            self.standby = driver;
        } else {
            self.driver = driver;
        }
        self.settle();
    }

    #[track_caller]
    fn step(&mut self, step: impl FnOnce(&mut Cluster)) {
        self.try_step(|cluster| {
            step(cluster);
            Ok(())
        });
    }

    #[track_caller]
    fn try_step<T>(&mut self, step: impl FnOnce(&mut Cluster) -> Result<T, InvalidStep>) -> T {
        match step(&mut self.cluster) {
            Ok(value) => {
                self.settle();
                value
            }
            Err(invalid) => panic!("{invalid}"),
        }
    }
}

const NO_SCHEDULER: &str = "the world has no scheduler; call World::start first";

#[track_caller]
fn parse_resources(text: &str) -> Resources {
    match text.parse() {
        Ok(resources) => resources,
        Err(invalid) => panic!("invalid resources: {invalid}"),
    }
}

/// # Agents
impl<S: Scheduler> World<S> {
    /// Adds an agent with resources such as `cpus:4;mem:8192;ports:[31000-32000]`.
    #[track_caller]
    pub fn add_agent(&mut self, hostname: &str, resources: &str) -> AgentId {
        let resources = parse_resources(resources);
        self.add_agent_with(AgentInfo { hostname: hostname.to_owned(), resources, ..AgentInfo::default() })
    }

    /// Adds an agent that may have attributes, a region and a zone.
    #[track_caller]
    pub fn add_agent_with(&mut self, info: AgentInfo) -> AgentId {
        self.try_step(|cluster| cluster.add_agent(info))
    }

    /// Cuts an agent off from the master. The agent's tasks keep running.
    #[track_caller]
    pub fn disconnect_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.disconnect_agent(hostname));
    }

    /// Cuts an agent off from the master, and advances the time until the master reports the agent's tasks as
    /// UNREACHABLE. The tasks keep running.
    #[track_caller]
    pub fn lose_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.lose_agent(hostname));
    }

    /// Lets a disconnected or lost agent reconnect. The agent reports the current states of its tasks.
    #[track_caller]
    pub fn reconnect_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.reconnect_agent(hostname));
    }

    /// Restarts an agent's machine, which ends the agent's tasks. The agent then reconnects to the master.
    #[track_caller]
    pub fn reboot_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.reboot_agent(hostname));
    }

    /// Removes an agent's machine permanently. The agent's tasks become GONE_BY_OPERATOR.
    #[track_caller]
    pub fn remove_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.remove_agent(hostname));
    }

    /// Drains an agent, and lets jobs finish. The framework's [`crate::DrainPolicy`] decides whether the master kills
    /// the tasks now, or only after the deadline.
    #[track_caller]
    pub fn drain_agent(&mut self, hostname: &str, deadline: Option<Duration>) {
        self.try_step(|cluster| cluster.drain_agent(hostname, deadline));
    }

    /// Ends an agent's drain.
    #[track_caller]
    pub fn reactivate_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.reactivate_agent(hostname));
    }
}

/// # Tasks
impl<S: Scheduler> World<S> {
    /// Lets a task exit with code 0.
    #[track_caller]
    pub fn finish(&mut self, task: &str) {
        self.end_task(task, TaskEnd::exit_code(0));
    }

    /// Lets a task exit with code 1.
    #[track_caller]
    pub fn fail(&mut self, task: &str) {
        self.end_task(task, TaskEnd::exit_code(1));
    }

    /// Ends a task's process. This also works while the task's agent is disconnected.
    #[track_caller]
    pub fn end_task(&mut self, task: &str, end: TaskEnd) {
        self.try_step(|cluster| cluster.end_task(task, end));
    }

    /// Sets the result of a task's future health checks. By default, health checks succeed.
    #[track_caller]
    pub fn set_healthy(&mut self, task: &str, is_healthy: bool) {
        self.try_step(|cluster| cluster.set_healthy(task, is_healthy));
    }

    /// Makes a task ignore SIGTERM, so that a kill takes the whole grace period. By default, a task ends at once.
    #[track_caller]
    pub fn ignore_sigterm(&mut self, task: &str) {
        self.try_step(|cluster| cluster.ignore_sigterm(task));
    }

    /// Sends a message to the scheduler from the executor of a running task.
    #[track_caller]
    pub fn send_from_executor(&mut self, task: &str, data: impl Into<Vec<u8>>) {
        self.try_step(|cluster| cluster.send_from_executor(task, data.into()));
    }
}

/// # The master and the network
impl<S: Scheduler> World<S> {
    /// Replaces the leader with a new master that knows only the state that the old leader has stored in the registry.
    /// Offers and delayed calls are lost. The agents that were connected register with the new master, and the time
    /// advances until the scheduler has subscribed again.
    #[track_caller]
    pub fn new_leader(&mut self) {
        self.step(Cluster::new_leader);
    }

    /// Moves the time until the master has rescinded all offers that are outstanding now.
    #[track_caller]
    pub fn expire_offers(&mut self) {
        self.step(Cluster::expire_offers);
    }

    /// Breaks the scheduler's connection, and moves the time until the scheduler has subscribed again.
    #[track_caller]
    pub fn break_stream(&mut self) {
        self.disconnect_scheduler();
        self.reconnect_scheduler();
    }

    /// Cuts the scheduler off from the master. Delayed calls are lost.
    #[track_caller]
    pub fn disconnect_scheduler(&mut self) {
        self.step(Cluster::disconnect_scheduler);
    }

    /// Restores the scheduler's network, and moves the time until the scheduler has subscribed again.
    #[track_caller]
    pub fn reconnect_scheduler(&mut self) {
        self.step(Cluster::reconnect_scheduler);
    }

    /// Keeps the scheduler's calls from reaching the master. The calls wait until you call [`World::deliver_calls`],
    /// and are lost if the connection breaks first. Events still reach the scheduler. Use this to test a fault that
    /// happens after the scheduler has sent a launch, but before the master gets the launch.
    #[track_caller]
    pub fn delay_calls(&mut self) {
        self.step(Cluster::delay_calls);
    }

    /// Lets the delayed calls reach the master, in order.
    #[track_caller]
    pub fn deliver_calls(&mut self) {
        self.step(Cluster::deliver_calls);
    }
}

/// # Observations
impl<S: Scheduler> World<S> {
    /// Returns the scheduler. This still works after the scheduler has stopped by itself.
    #[must_use]
    #[track_caller]
    pub fn scheduler(&self) -> &S {
        &self.driver.as_ref().expect(NO_SCHEDULER).scheduler
    }

    /// Returns the second scheduler. This still works after the second scheduler has taken over from a disconnected
    /// first scheduler.
    #[must_use]
    #[track_caller]
    pub fn standby(&self) -> &S {
        &self.standby.as_ref().expect("the world has no standby; call World::start_standby first").scheduler
    }

    /// Gives mutable access to the scheduler. This is not a step, so call [`World::wake`] to let the scheduler react.
    #[track_caller]
    pub fn scheduler_mut(&mut self) -> &mut S {
        &mut self.driver.as_mut().expect(NO_SCHEDULER).scheduler
    }

    /// Returns the scheduler's [`Handle`]. A command that you send through it only takes effect in the next step, such
    /// as [`World::settle`].
    #[must_use]
    #[track_caller]
    pub fn handle(&self) -> Handle {
        self.driver.as_ref().expect(NO_SCHEDULER).handle()
    }

    /// The result that [`Framework::run`] would have returned. This is `None` until the scheduler has stopped by
    /// itself.
    #[must_use]
    pub fn outcome(&self) -> Option<&Result<(), Error>> {
        self.driver.as_ref()?.outcome.as_ref()
    }

    /// The simulated time since the world was created.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.cluster.now()
    }

    /// The ids of the running tasks, in the order in which the tasks started. This includes tasks on disconnected
    /// agents.
    #[must_use]
    pub fn running(&self) -> Vec<String> {
        self.cluster.running().into_iter().map(|number| self.cluster.started()[number].info.id.to_string()).collect()
    }

    /// The ids of all tasks that agents have started, in order. An id appears twice if a task with that id was started
    /// twice.
    #[must_use]
    pub fn started(&self) -> Vec<String> {
        self.cluster.started().iter().map(|task| task.info.id.to_string()).collect()
    }

    /// Returns the description and the agent of the task that was most recently started with this id.
    #[must_use]
    #[track_caller]
    pub fn task(&self, id: &str) -> &StartedTask {
        match self.cluster.started().iter().rfind(|task| task.info.id.as_str() == id) {
            Some(task) => task,
            None => panic!("task {id:?} was never started"),
        }
    }

    /// The number of offers that the master has made and that are neither answered nor rescinded.
    #[must_use]
    pub fn outstanding_offers(&self) -> usize {
        self.cluster.outstanding_offers()
    }

    /// All messages from the scheduler that have reached executors, in order.
    #[must_use]
    pub fn executor_messages(&self) -> &[(ExecutorId, Vec<u8>)] {
        self.cluster.executor_messages()
    }
}
