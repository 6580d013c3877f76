//! The steps and observations of a test.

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

/// A simulated cluster with one scheduler, and perhaps its standby.
///
/// Methods that take `&mut self` are steps. When a step returns, the scheduler has handled everything that follows
/// from it. Time stands still unless a step says that it moves. Agents are named by their hostnames, and tasks by
/// their ids. A task runs until the test ends it, or until it is killed.
///
/// # Panics
/// A step panics if it is impossible, for example if its task is not running, or if the scheduler is in an endless loop.
#[derive(Debug)]
pub struct World<S> {
    cluster: Cluster,
    driver: Option<Driver<S>>,
    standby: Option<Driver<S>>,
    settings: Option<Settings>,
    /// What the id file would contain.
    identity: Option<(FrameworkId, ClusterId)>,
    starts: u64,
}

/// The framework's settings, for a restart.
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

    /// Starts the scheduler with the settings of a [`crate::Builder`] or a [`Framework`], and kills an earlier one.
    /// The world ignores the masters' addresses, and keeps the framework's id in memory instead of in the id file.
    #[track_caller]
    pub fn start(&mut self, framework: impl TryInto<Framework, Error: Debug>, scheduler: S) {
        let Framework { config, id_store, has_explicit_incarnation, handle, commands, .. } =
            framework.try_into().expect("the framework's settings are invalid");
        self.settings = Some(Settings { config, stores_id: id_store.is_some(), has_explicit_incarnation });
        self.start_driver(handle, commands, scheduler);
    }

    /// Ends the scheduler as `kill -9` would, and returns it. Its tasks run until the failover timeout expires. A standby
    /// takes over, and is the world's scheduler from now on.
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

    /// Starts a second scheduler with the same settings. With [`crate::Builder::named`], it waits until the first one
    /// ends or is disconnected. Steps that affect the scheduler or its network still apply to the first one.
    #[track_caller]
    pub fn start_standby(&mut self, scheduler: S) {
        assert!(self.driver.is_some(), "{NO_SCHEDULER}");
        assert!(self.standby.is_none(), "the world already has a standby");
        let (handle, commands) = Handle::new();
        self.add_driver(handle, commands, scheduler);
    }

    /// Kills the scheduler if there is one, and starts this one with the same settings. It takes over the framework if
    /// the settings store the id, for example with [`crate::Builder::id_file`], or name the framework. Otherwise, it
    /// registers a new one. If a standby has taken over, this one becomes the standby.
    #[track_caller]
    pub fn restart_scheduler(&mut self, scheduler: S) {
        let (handle, commands) = Handle::new();
        self.start_driver(handle, commands, scheduler);
    }

    /// Adds another framework, in the role `competitor`. It fills all free resources with tasks of this size, and
    /// always demands more. Each task runs for between half of `duration` and all of it, without a time limit.
    /// Observations such as [`World::running`] omit these tasks.
    #[track_caller]
    pub fn add_competitor(&mut self, resources: &str, duration: Duration) {
        let resources = parse_resources(resources);
        self.try_step(|cluster| cluster.add_competitor(&resources, duration));
    }

    /// Moves the time. All timers expire in order, in the scheduler and in the cluster.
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

    /// Lets the scheduler handle what other code has sent through its [`Handle`]. Every step does this too.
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

    /// Cuts an agent off from the master. Its tasks keep running.
    #[track_caller]
    pub fn disconnect_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.disconnect_agent(hostname));
    }

    /// Cuts an agent off, and moves the time until the master reports its tasks as UNREACHABLE. They keep running.
    #[track_caller]
    pub fn lose_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.lose_agent(hostname));
    }

    /// Lets a disconnected or lost agent return. It reports its tasks as they are now.
    #[track_caller]
    pub fn reconnect_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.reconnect_agent(hostname));
    }

    /// Restarts an agent's machine, which ends its tasks. The agent then returns.
    #[track_caller]
    pub fn reboot_agent(&mut self, hostname: &str) {
        self.try_step(|cluster| cluster.reboot_agent(hostname));
    }

    /// Removes an agent's machine for good. Its tasks are GONE_BY_OPERATOR.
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

    /// Ends a task's process. This also works while its agent is disconnected.
    #[track_caller]
    pub fn end_task(&mut self, task: &str, end: TaskEnd) {
        self.try_step(|cluster| cluster.end_task(task, end));
    }

    /// Sets the result of a task's future health checks. By default, they succeed.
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
    /// Replaces the leader with a master that only knows the registry. Offers and delayed calls are lost. The connected
    /// agents return, and the time moves until the scheduler has subscribed again.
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

    /// Keeps the scheduler's calls from reaching the master, until [`World::deliver_calls`] or a broken connection.
    /// Events still arrive. Use this to let a fault overtake a launch.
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
    /// The scheduler, also after it has stopped by itself.
    #[must_use]
    #[track_caller]
    pub fn scheduler(&self) -> &S {
        &self.driver.as_ref().expect(NO_SCHEDULER).scheduler
    }

    /// The second scheduler, also after it has taken over from a disconnected one.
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

    /// The scheduler's handle. The next step handles what you send through it.
    #[must_use]
    #[track_caller]
    pub fn handle(&self) -> Handle {
        self.driver.as_ref().expect(NO_SCHEDULER).handle()
    }

    /// What [`Framework::run`] would have returned, once the scheduler has stopped by itself.
    #[must_use]
    pub fn outcome(&self) -> Option<&Result<(), Error>> {
        self.driver.as_ref()?.outcome.as_ref()
    }

    /// The simulated time since the world was created.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.cluster.now()
    }

    /// The ids of the running tasks, in the order of their starts. This includes tasks on disconnected agents.
    #[must_use]
    pub fn running(&self) -> Vec<String> {
        self.cluster.running().into_iter().map(|number| self.cluster.started()[number].info.id.to_string()).collect()
    }

    /// The ids of all tasks that agents have started, in order. An id appears twice if it was started twice.
    #[must_use]
    pub fn started(&self) -> Vec<String> {
        self.cluster.started().iter().map(|task| task.info.id.to_string()).collect()
    }

    /// The latest start of this task.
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

    /// All messages of the scheduler that have reached executors, in order.
    #[must_use]
    pub fn executor_messages(&self) -> &[(ExecutorId, Vec<u8>)] {
        self.cluster.executor_messages()
    }
}
