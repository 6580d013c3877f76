//! The calls that a scheduler's handlers can make.

use crate::{
    Acceptance, Handle, State, TaskInfo,
    handlers::{DESTROY_TICKET, RESERVE_TICKET, SHUTDOWN_TICKET, UNRESERVE_TICKET},
    timers::Timers,
};
use framework_core::{Question, Ticket, UserCall};
use proto_types::{
    AgentId, ExecutorId, Filters, FrameworkInfo, KillPolicy, Offer, OfferId, Role, TaskId, TaskStatus,
    control::TaskControl,
    offer::REFUSE_DEFAULT,
    reconcile::Query,
    scheduling::{self, Wants},
    task::{ExecutorInfo, Launch},
};
use std::{sync::Arc, time::Duration};

/// The calls that a handler can make. The driver collects the calls, and sends them when the handler returns. The calls
/// take effect in the order in which the handler made them.
#[derive(Debug)]
pub struct Context<'a> {
    pub(crate) calls: &'a mut Vec<UserCall>,
    pub(crate) timers: &'a mut Timers,
    pub(crate) handle: &'a Handle,
    pub(crate) stores_id: bool,
    pub(crate) state: Option<&'a mut State>,
    pub(crate) queue_head: &'a mut Option<TaskId>,
    pub(crate) queues: &'a mut crate::queues::Queues,
}

impl Context<'_> {
    /// The state that the master stores for a [named](crate::Builder::named) framework. Returns `None` until the driver
    /// calls [`crate::Scheduler::subscribed`]. Always returns `None` for a framework that is not named.
    pub fn state(&mut self) -> Option<&mut State> {
        self.state.as_deref_mut()
    }

    /// Launches tasks on an offer with the built-in executor, and declines the offered resources that the tasks don't
    /// use.
    pub fn launch(&mut self, offer: &Offer, tasks: impl IntoIterator<Item = TaskInfo>) {
        self.launch_all(std::slice::from_ref(offer), tasks);
    }

    /// Launches tasks on several offers of one agent with the built-in executor, and declines the offered resources
    /// that the tasks don't use.
    pub fn launch_all(&mut self, offers: &[Offer], tasks: impl IntoIterator<Item = TaskInfo>) {
        self.launch_on(offers, None, tasks, false);
    }

    /// Launches a task group on an offer. The tasks of the group start together and fail together.
    pub fn launch_group(&mut self, offer: &Offer, tasks: impl IntoIterator<Item = TaskInfo>) {
        self.launch_on(std::slice::from_ref(offer), None, tasks, true);
    }

    /// Launches tasks on an offer with a custom executor.
    pub fn launch_with(&mut self, offer: &Offer, executor: ExecutorInfo, tasks: impl IntoIterator<Item = TaskInfo>) {
        self.launch_on(std::slice::from_ref(offer), Some(executor), tasks, false);
    }

    /// Accepts offers. Use this if the `launch` methods lack an option that you need.
    pub fn accept(&mut self, acceptance: Acceptance) {
        self.accept_typed(vec![acceptance.into_typed()], false);
    }

    /// Accepts offers of several agents atomically. Either all tasks are launched, or none.
    pub fn accept_all_or_nothing(&mut self, acceptances: Vec<Acceptance>) {
        self.accept_typed(acceptances.into_iter().map(Acceptance::into_typed).collect(), true);
    }

    /// Accepts offers, with the launches given as Proffer's internal types. This method is for the built-in frameworks,
    /// and may change in any release.
    #[doc(hidden)]
    pub fn accept_typed(&mut self, acceptances: Vec<scheduling::Acceptance>, all_or_nothing: bool) {
        self.calls.push(UserCall::Accept { acceptances, all_or_nothing });
    }

    /// Declines an offer. During the next five seconds, the master only offers this agent to the framework again if the
    /// agent has more free resources than the declined offer had.
    pub fn decline(&mut self, offer: &Offer) {
        self.decline_for([offer.id.clone()], REFUSE_DEFAULT);
    }

    /// Declines offers, and asks the master not to repeat them for the duration `refuse`.
    ///
    /// During that time, the master only offers one of these agents to the framework again if the agent has more free
    /// resources than its declined offer had.
    pub fn decline_for(&mut self, offers: impl IntoIterator<Item = OfferId>, refuse: Duration) {
        self.calls.push(UserCall::Decline { offers: offers.into_iter().collect(), filters: Filters { refuse } });
    }

    /// Kills a task, using the kill policy from the task's description.
    pub fn kill(&mut self, task: TaskId) {
        self.kill_all([task], KillPolicy::default());
    }

    /// Kills tasks. Unset fields of `policy` come from each task's own kill policy.
    ///
    /// Killing a task a second time can only shorten the time that the task has left. For example, a second kill with
    /// [`KillPolicy::UNDRAINED`] skips the rest of the task's drain time, so that the agent stops the task now.
    pub fn kill_all(&mut self, tasks: impl IntoIterator<Item = TaskId>, policy: KillPolicy) {
        self.calls.push(UserCall::Kill { tasks: tasks.into_iter().collect(), policy });
    }

    /// Resumes offers for all roles. The master also offers resources again that the scheduler has recently declined.
    pub fn revive(&mut self) {
        self.revive_roles([]);
    }

    /// Resumes offers for these roles. An empty list means all roles.
    pub fn revive_roles(&mut self, roles: impl IntoIterator<Item = Role>) {
        self.queues.has_other_work = true;
        self.calls.push(UserCall::Revive(roles.into_iter().collect()));
    }

    /// Stops offers until the scheduler calls [`Context::revive`]. The driver declines offers that are still on their
    /// way. The scheduler keeps those that it already has.
    pub fn suppress(&mut self) {
        self.suppress_roles([]);
    }

    /// Stops offers for these roles. An empty list means all roles.
    pub fn suppress_roles(&mut self, roles: impl IntoIterator<Item = Role>) {
        self.calls.push(UserCall::Suppress(roles.into_iter().collect()));
    }

    /// Replaces the roles for which the framework gets offers. The framework's other settings stay the same.
    pub fn set_roles(&mut self, roles: impl IntoIterator<Item = Role>) {
        self.calls.push(UserCall::SetRoles(roles.into_iter().collect()));
    }

    /// Tells the master which resources the scheduler is waiting for. List the most important demand first. The master
    /// holds resources back for each demand as they become free, and offers these resources once they are enough for
    /// the demand. So decline offers that are too small, and never hold on to them.
    ///
    /// The list replaces the previous list. Call this whenever your demands may have changed. The driver only sends the
    /// list if it has changed, and sends it again to a new leader. Lower a demand's count when you launch its tasks,
    /// and don't suppress offers while you have demands.
    ///
    /// The demands of the scheduler's [`crate::TaskQueue`]s follow those of this list.
    ///
    /// A list may have at most 256 demands, and their ids must differ. If the list is invalid, the driver calls
    /// [`crate::Scheduler::refused`], and the master keeps the previous list.
    pub fn set_demands(&mut self, demands: impl IntoIterator<Item = crate::Demand>) {
        self.queues.own_demands = demands.into_iter().collect();
        self.queues.has_other_work = true;
        self.send_demands();
    }

    /// Lets the master ask the scheduler to end tasks. From now on, the driver calls [`crate::Scheduler::release`] if
    /// the framework uses more than its fair share while other frameworks wait for resources.
    pub fn release_on_request(&mut self) {
        self.calls.push(UserCall::ReleaseOnRequest);
    }

    /// Acknowledges an update. Only call this if you have turned on [`crate::Builder::explicit_acknowledgements`].
    pub fn acknowledge(&mut self, status: &TaskStatus) {
        self.calls.push(UserCall::Acknowledge { task: status.task.clone(), sequence: status.sequence });
    }

    /// Requests the status of these tasks. An empty list means all tasks. The answers arrive as updates.
    ///
    /// Name the agent of each task in its query. Otherwise, a task that the master does not know could be on any
    /// missing agent, so the master cannot answer while an agent is missing.
    pub fn reconcile(&mut self, queries: impl IntoIterator<Item = Query>) {
        self.calls.push(UserCall::Reconcile(queries.into_iter().collect()));
    }

    /// Sends bytes to an executor. The message arrives at most once.
    pub fn send_message(&mut self, agent: AgentId, executor: ExecutorId, data: Vec<u8>) {
        // No caller waits for the result, so use ticket 0, whose answers the driver ignores.
        self.calls.push(UserCall::Ask { ticket: Ticket(0), question: Question::Message { agent, executor, data } });
    }

    /// Shuts a custom executor down, like [`Handle::shutdown_executor`]. A refusal arrives in [`crate::Scheduler::refused`].
    pub fn shutdown_executor(&mut self, agent: AgentId, executor: ExecutorId) {
        self.calls
            .push(UserCall::Ask { ticket: SHUTDOWN_TICKET, question: Question::ShutdownExecutor { agent, executor } });
    }

    /// Reserves resources, like [`Handle::reserve`]. A refusal arrives in [`crate::Scheduler::refused`].
    pub fn reserve(&mut self, agent: AgentId, reservation: crate::ReservationInfo) {
        let question = Question::Reserve { agent, reservation: Box::new(reservation) };
        self.calls.push(UserCall::Ask { ticket: RESERVE_TICKET, question });
    }

    /// Destroys a volume, like [`Handle::destroy_volume`]. A refusal arrives in [`crate::Scheduler::refused`].
    pub fn destroy_volume(&mut self, agent: AgentId, volume: crate::VolumeId) {
        self.calls.push(UserCall::Ask { ticket: DESTROY_TICKET, question: Question::DestroyVolume { agent, volume } });
    }

    /// Releases a reservation, like [`Handle::unreserve`]. A refusal arrives in [`crate::Scheduler::refused`].
    pub fn unreserve(&mut self, agent: AgentId, reservation: crate::ReservationId) {
        self.calls
            .push(UserCall::Ask { ticket: UNRESERVE_TICKET, question: Question::Unreserve { agent, reservation } });
    }

    /// Changes a running task. This method is for the built-in frameworks, and may change in any release.
    #[doc(hidden)]
    pub fn control_task(&mut self, agent: AgentId, control: TaskControl) {
        self.calls.push(UserCall::Ask { ticket: Ticket(0), question: Question::ControlTask { agent, control } });
    }

    /// Replaces the framework's description, and its settings for which offers it wants.
    pub fn update_framework(&mut self, framework: FrameworkInfo, wants: Wants) {
        self.calls.push(UserCall::UpdateFramework { framework: Box::new(framework), wants });
    }

    /// Starts a timer. After `wait`, the driver calls [`crate::Scheduler::timer`] with `token`.
    pub fn after(&mut self, wait: Duration, token: u64) {
        self.timers.set(wait, token);
    }

    /// Reads the clock that timers use. Only the differences between its values have a meaning. In a test with
    /// `testing::World`, this is the simulated time.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.timers.now().0
    }

    /// Stops the driver. The framework stays registered, and the framework's tasks keep running until the failover
    /// timeout expires.
    pub fn stop(&mut self) {
        self.calls.push(UserCall::Stop);
    }

    /// Removes the framework permanently, kills its tasks and stops the driver.
    pub fn teardown(&mut self) {
        self.calls.push(UserCall::Teardown);
    }

    /// Returns a handle that controls the driver from other async tasks.
    #[must_use]
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    fn launch_on(
        &mut self,
        offers: &[Offer],
        executor: Option<ExecutorInfo>,
        tasks: impl IntoIterator<Item = TaskInfo>,
        group: bool,
    ) {
        let offers = offers.iter().map(|offer| offer.id.clone()).collect();
        let tasks = tasks.into_iter().map(|task| Arc::new(task.into_typed())).collect();
        let launches = vec![Launch { executor, tasks, group }];
        self.accept_typed(vec![scheduling::Acceptance { offers, launches, filters: Filters::default() }], false);
    }
}
