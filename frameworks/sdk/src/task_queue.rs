//! A queue that runs many tasks in their order.

use crate::{
    Context, Demand, Offer, Packing, Reason, Rejection, RejectionKind, Resources, TaskId, TaskInfo, TaskState,
    TaskStatus,
};
use framework_core::Chains;
use proto_types::weight::Weigh;
use std::collections::{HashMap, HashSet, VecDeque};

/// Tasks are added to a launch up to this size in bytes, which is well below the limit of an Accept.
const LAUNCH_BYTES_MAX: usize = 1 << 20;

/// Runs tasks in their order. It packs offers, states a demand, and suppresses offers while it is empty.
///
/// Short tasks of one size follow each other on an agent without a new offer, as successors. After about 200 ms
/// their resources return to the master, so other frameworks keep their share. If an agent is lost, a task may run twice.
///
/// Call the four methods that have the names of a [`crate::Scheduler`]'s handlers from these handlers. If you
/// acknowledge updates yourself, acknowledge those that you pass in.
#[derive(Debug, Default)]
pub struct TaskQueue {
    waiting: VecDeque<Entry>,
    /// How many tasks of each size wait.
    sizes: HashMap<Resources, usize>,
    /// By the id of the launch.
    launched: HashMap<TaskId, Entry>,
    /// The launches that the queue has killed, until they end. Their updates are not passed on.
    killed: HashSet<TaskId>,
    chains: Chains,
    is_suppressed: bool,
}

#[derive(Debug)]
struct Entry {
    task: TaskInfo,
    launches: u32,
    /// The first task of its chain, if it is a successor.
    follows: Option<TaskId>,
    has_run: bool,
}

/// The tasks for one offer.
#[derive(Default)]
struct Launch {
    tasks: Vec<TaskInfo>,
    bytes: usize,
}

impl Launch {
    /// Counts a task's size, and returns whether it fits. The first one always does.
    fn admits(&mut self, task: &TaskInfo) -> bool {
        self.bytes += task.clone().into_typed().weight();
        self.tasks.is_empty() || self.bytes <= LAUNCH_BYTES_MAX
    }
}

impl Entry {
    /// Each launch needs a new id. None: the id would be too long.
    fn next_id(&self) -> Option<TaskId> {
        match self.launches {
            0 => Some(self.task.id.clone()),
            launches => TaskId::new(format!("{}.launch-{}", self.task.id, launches + 1)).ok(),
        }
    }

    /// Whether the cluster has ended it before its start, or has lost it while it waited on its agent.
    fn was_dropped(&self, status: &TaskStatus) -> bool {
        let by_cluster = match status.state {
            TaskState::Dropped => true,
            _ if self.follows.is_none() => false,
            TaskState::Killed => matches!(status.reason, Some(Reason::AgentDraining | Reason::ContainerPreempted)),
            TaskState::Finished | TaskState::Failed | TaskState::Error => false,
            state => state == TaskState::Unreachable || has_ended(state),
        };
        by_cluster && !self.has_run && status.exit_code.is_none() && status.signal.is_none()
    }
}

fn has_ended(state: TaskState) -> bool {
    state.is_terminal() || state == TaskState::Unknown
}

impl TaskQueue {
    /// Adds a task at the end.
    pub fn push(&mut self, task: TaskInfo) {
        *self.sizes.entry(task.resources.clone()).or_default() += 1;
        self.waiting.push_back(Entry { task, launches: 0, follows: None, has_run: false });
    }

    /// Removes a task, and kills it if it was launched. You get no further updates of it.
    pub fn cancel(&mut self, context: &mut Context<'_>, task: &TaskId) {
        if let Some(id) = self.launched.iter().find(|(_, entry)| entry.task.id == *task).map(|(id, _)| id.clone()) {
            self.kill(context, &id);
            self.end(context, &id, false);
        } else if let Some(position) = self.waiting.iter().position(|entry| entry.task.id == *task) {
            self.take_waiting(position);
        }
    }

    /// The number of tasks that have not ended.
    #[must_use]
    pub fn len(&self) -> usize {
        self.waiting.len() + self.launched.len()
    }

    /// Whether all tasks have ended.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Launches waiting tasks on these offers, and declines the rest.
    pub fn offers(&mut self, context: &mut Context<'_>, offers: &[Offer]) {
        // Free resources come first. Only tasks that find no room become successors.
        let launches: Vec<Launch> = offers.iter().map(|offer| self.fill(context, offer)).collect();
        let successors = self.chains.successors(self.waiting.len());
        for (offer, mut launch) in offers.iter().zip(launches) {
            self.add_successors(context, &mut launch, successors);
            if launch.tasks.is_empty() { context.decline(offer) } else { context.launch(offer, launch.tasks) }
        }
    }

    /// Returns the update with the id that its task was pushed with. None: the task has not started, and waits again.
    /// Its next launch has an id such as `ID.launch-2`.
    pub fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) -> Option<TaskStatus> {
        if self.killed.contains(&status.task) {
            if has_ended(status.state) {
                self.killed.remove(&status.task);
            }
            return None;
        }
        let Some(entry) = self.launched.get_mut(&status.task) else { return Some(status) };
        entry.has_run |= status.state == TaskState::Running;
        let (task, was_dropped) = (entry.task.id.clone(), entry.was_dropped(&status));
        if was_dropped && !has_ended(status.state) {
            self.kill(context, &status.task);
        }
        let waits_again = (was_dropped || has_ended(status.state)) && self.end(context, &status.task, was_dropped);
        (!waits_again).then_some(TaskStatus { task, ..status })
    }

    /// Returns the id that a task was pushed with, if the task can never be launched. None: it waits again.
    pub fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: &Rejection) -> Option<TaskId> {
        if self.killed.remove(&task) {
            return None;
        }
        let Some(entry) = self.launched.get(&task) else { return Some(task) };
        let (pushed, is_successor) = (entry.task.id.clone(), entry.follows.is_some());
        // Old masters and agents refuse successors. If the task itself is wrong, its next launch shows that.
        if is_successor && matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Conflict) {
            self.chains.refuse();
        }
        let is_final = !is_successor && matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Unauthorized);
        (!self.end(context, &task, !is_final)).then_some(pushed)
    }

    /// Tells the master what waits. Also call it after a [`Self::push`] in the handlers `timer` and `woken`.
    pub fn after_events(&mut self, context: &mut Context<'_>) {
        let size = self.waiting.front().map(|next| &next.task.resources);
        context.set_demands(size.map(|size| Demand::new("queue", size, self.sizes[size])));
        match (std::mem::replace(&mut self.is_suppressed, self.waiting.is_empty()), self.is_suppressed) {
            (false, true) => context.suppress(),
            (true, false) => context.revive(),
            _ => {}
        }
    }

    fn fill(&mut self, context: &Context<'_>, offer: &Offer) -> Launch {
        let (mut packing, mut launch) = (Packing::new(offer), Launch::default());
        while let Some(next) = self.waiting.front()
            && let Some(resources) = packing.take(&next.task.resources)
            && launch.admits(&next.task)
            && let Some(task) = self.launch_next(context, resources, None)
        {
            launch.tasks.push(task);
        }
        launch
    }

    /// Gives each task so many successors. It does so in turns, so that the tasks start in their order.
    fn add_successors(&mut self, context: &Context<'_>, launch: &mut Launch, successors: usize) {
        let firsts = launch.tasks.len();
        for turn in 0..firsts * successors {
            let Some(next) = self.waiting.front().filter(|next| launch.admits(&next.task)) else { return };
            let first = &launch.tasks[turn % firsts];
            if next.task.resources != self.launched[&first.id].task.resources {
                return;
            }
            let Some(task) = self.launch_next(context, first.resources.clone(), Some(first.id.clone())) else { return };
            launch.tasks.push(task);
        }
    }

    fn launch_next(
        &mut self,
        context: &Context<'_>,
        resources: Resources,
        follows: Option<TaskId>,
    ) -> Option<TaskInfo> {
        let next = self.waiting.front_mut()?;
        // Two tasks may have been pushed with one id.
        while next.next_id().is_some_and(|id| self.launched.contains_key(&id) || self.killed.contains(&id)) {
            next.launches += 1;
        }
        let id = next.next_id().unwrap_or_else(|| next.task.id.clone());
        let entry = self.take_waiting(0)?;
        let mut task = TaskInfo { id: id.clone(), resources, ..entry.task.clone() };
        follows.iter().for_each(|first| task.follow(first));
        self.chains.add(follows.as_ref().unwrap_or(&id).clone(), context.now());
        self.launched.insert(id, Entry { launches: entry.launches + 1, follows, ..entry });
        Some(task)
    }

    fn take_waiting(&mut self, position: usize) -> Option<Entry> {
        let entry = self.waiting.remove(position)?;
        match self.sizes.get_mut(&entry.task.resources) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.sizes.remove(&entry.task.resources)),
        }
        Some(entry)
    }

    fn kill(&mut self, context: &mut Context<'_>, id: &TaskId) {
        self.killed.insert(id.clone());
        context.kill(id.clone());
    }

    /// Ends a launch. Returns whether its task waits again.
    fn end(&mut self, context: &Context<'_>, id: &TaskId, is_unstarted: bool) -> bool {
        let Some(entry) = self.launched.remove(id) else { return false };
        self.chains.remove(entry.follows.as_ref().unwrap_or(id), !is_unstarted, context.now());
        let waits_again = is_unstarted && entry.next_id().is_some();
        if waits_again {
            *self.sizes.entry(entry.task.resources.clone()).or_default() += 1;
            self.waiting.push_front(entry);
        }
        waits_again
    }
}
