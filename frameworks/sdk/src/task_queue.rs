//! A queue that runs many tasks in their order.

use crate::{
    AgentId, Context, Offer, Packing, Query, Reason, Rejection, RejectionKind, Resources, Subject, TaskId, TaskInfo,
    TaskState, TaskStatus,
    handlers::QUEUE_TICKET,
    queue_file::{QueueFile, StoredTask, launch_id},
    scheduler::warn,
};
use framework_core::{Chains, Question, UserCall};
use proto_types::weight::Weigh;
use std::{
    collections::{HashMap, HashSet, VecDeque},
    io,
    path::Path,
    sync::Arc,
    time::Duration,
};

/// While the next task fits no offer, the queue asks the master at this interval whether the task can ever run.
const EXPLAIN_INTERVAL: Duration = Duration::from_secs(60);

/// Tasks are added to a launch up to this size in bytes, which is well below the limit of an Accept.
const LAUNCH_BYTES_MAX: usize = 1 << 20;

/// Runs tasks in their order. It packs offers, states a demand, and suppresses offers while it is empty.
///
/// Short tasks of one size follow each other on an agent without a new offer, as successors. After about 200 ms
/// their resources return to the master, so other frameworks keep their share. If an agent is lost, a successor may run
/// twice. So a queue with a file uses none.
///
/// Call [`Self::offers`], [`Self::update`], [`Self::rejected`] and [`Self::after_events`] from the
/// [`crate::Scheduler`]'s handlers of the same names. With explicit acknowledgements, you must still acknowledge the
/// updates that you pass to the queue.
#[derive(Debug, Default)]
pub struct TaskQueue {
    waiting: VecDeque<Entry>,
    /// How many tasks of each size wait.
    sizes: HashMap<Resources, usize>,
    /// The launched tasks, by the id of their launch.
    launched: HashMap<TaskId, Entry>,
    /// The launches that the queue has killed, until they end. Their updates are not passed on.
    killed: HashSet<TaskId>,
    chains: Chains,
    /// Identifies this queue among the queues of its scheduler.
    identity: Arc<()>,
    /// The last task size that the queue asked the master about, and the time of that question.
    explained: Option<(Resources, Duration)>,
    file: Option<QueueFile>,
    has_warned_of_id: bool,
    skips_size_warning: bool,
    /// The launches of earlier schedulers that the queue no longer tracks. It kills any that turn out to be active.
    given_up: HashSet<TaskId>,
    /// The queries for the active launches of earlier schedulers. The next batch sends them.
    unreconciled: Vec<Query>,
    /// The stored tasks that have not been pushed again yet.
    restored: HashSet<TaskId>,
    /// The new descriptions of stored tasks that were pushed again. They are not applied to the entries yet.
    corrections: HashMap<TaskId, TaskInfo>,
}

#[derive(Debug)]
struct Entry {
    task: TaskInfo,
    /// The number of ids that the task's launches have used up.
    launches: u32,
    reuses_id: bool,
    /// The first task of the chain, if this task is a successor.
    follows: Option<TaskId>,
    has_run: bool,
    /// Whether an earlier scheduler stored the task's launch. That scheduler may have crashed before it sent the
    /// launch.
    is_restored: bool,
}

/// The tasks for one offer.
struct Launch {
    agent: AgentId,
    tasks: Vec<TaskInfo>,
    bytes: usize,
}

impl Launch {
    /// Adds a task's encoded size to the launch, and returns whether the task fits. The first task always fits.
    fn admits(&mut self, task: &TaskInfo) -> bool {
        self.bytes += task.clone().into_typed().weight();
        self.tasks.is_empty() || self.bytes <= LAUNCH_BYTES_MAX
    }
}

impl Entry {
    fn next_id(&self) -> Option<TaskId> {
        launch_id(&self.task.id, self.launches + 1)
    }

    /// Handles a rejected launch, and returns whether the task itself is at fault. Unless the launch was invalid, the
    /// next one reuses its id, because the scheduler may have stored that id.
    fn reject(&mut self, kind: RejectionKind) -> bool {
        let was_reused = std::mem::replace(&mut self.reuses_id, kind != RejectionKind::Invalid);
        if self.reuses_id {
            self.launches -= 1;
        }
        // A reused id is invalid if a reconciliation has reported its end in the meantime.
        kind == RejectionKind::Unauthorized || (kind == RejectionKind::Invalid && !was_reused)
    }

    /// Whether the cluster ended the task before it started, or lost the task while it waited on its agent.
    fn was_dropped(&self, status: &TaskStatus) -> bool {
        let by_cluster = match status.state {
            TaskState::Dropped => true,
            TaskState::Unknown | TaskState::Gone | TaskState::GoneByOperator if self.is_restored => true,
            _ if self.follows.is_none() => false,
            TaskState::Killed => matches!(status.reason, Some(Reason::AgentDraining | Reason::ContainerPreempted)),
            TaskState::Finished | TaskState::Failed | TaskState::Error => false,
            state => state == TaskState::Unreachable || has_ended(state),
        };
        by_cluster && !self.has_run && status.exit_code.is_none() && status.signal.is_none()
    }
}

/// Returns the offer without the reservations that contain an offered volume. Their resources must stay free for the
/// task that uses the volume. Returns `None` if the offer has no volume.
fn without_volume_reservations(offer: &Offer) -> Option<Offer> {
    let volumes = offer.resources.iter().filter(|resource| resource.kind.volume.is_some());
    let kept: Vec<_> = volumes.map(|resource| &resource.kind.reservation).collect();
    let others = offer.resources.iter().filter(|resource| !kept.contains(&&resource.kind.reservation));
    (!kept.is_empty()).then(|| Offer { resources: others.cloned().collect(), ..offer.clone() })
}

fn has_ended(state: TaskState) -> bool {
    state.is_terminal() || state == TaskState::Unknown
}

impl TaskQueue {
    /// Opens a queue that stores its tasks in this file, and continues with them after a crash. The framework also
    /// needs an [id file](crate::Builder::id_file). A task whose id was ever pushed before is not added again. If the
    /// stored task has not ended, its next launch uses the new description.
    ///
    /// # Errors
    /// The file cannot be written, has other content, or is in use by another process.
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        let (file, stored) = QueueFile::open(path.as_ref())?;
        let mut queue = Self { file: Some(file), given_up: stored.launches, ..Self::default() };
        for StoredTask { task, launches, launch, follows } in stored.tasks.into_iter().flatten() {
            let name = task.id.clone();
            let refuse = |why: &_| warn(&format!("the stored task {name} is left out, because it is invalid: {why}"));
            let Ok(task) = TaskInfo::try_from(task).inspect_err(refuse) else { continue };
            queue.restored.insert(task.id.clone());
            let entry = Entry { task, launches, reuses_id: false, follows, has_run: false, is_restored: true };
            let Some((id, agent)) = launch else {
                queue.append(entry);
                continue;
            };
            queue.given_up.remove(&id);
            queue.unreconciled.push(Query { task: id.clone(), agent: Some(agent) });
            queue.launched.insert(id, entry);
        }
        Ok(queue)
    }

    /// Turns off the warning about a task that fits no agent. Use this if you call [`crate::Handle::explain`] yourself.
    #[must_use]
    pub fn without_size_warning(self) -> Self {
        Self { skips_size_warning: true, ..self }
    }

    /// Adds a task at the end.
    pub fn push(&mut self, task: TaskInfo) {
        if self.file.as_mut().is_none_or(|file| file.push(&task)) {
            self.append(Entry {
                task,
                launches: 0,
                reuses_id: false,
                follows: None,
                has_run: false,
                is_restored: false,
            });
        } else if self.restored.remove(&task.id) {
            self.corrections.insert(task.id.clone(), task);
        }
    }

    /// Removes a task, and kills it if it was launched. You get no further updates of it.
    pub fn cancel(&mut self, context: &mut Context<'_>, task: &TaskId) {
        if let Some(id) = self.launched.iter().find(|(_, entry)| entry.task.id == *task).map(|(id, _)| id.clone()) {
            self.kill(context, &id);
            self.end(context, &id, false);
        } else if let Some(position) = self.waiting.iter().position(|entry| entry.task.id == *task) {
            self.take_waiting(position);
            self.record(&["end", task.as_str()]);
        }
    }

    /// The number of tasks that have not ended.
    #[must_use]
    pub fn len(&self) -> usize {
        self.waiting.len() + self.launched.len()
    }

    /// The number of tasks that wait for an offer.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The number of launched tasks, without the successors that wait on their agents.
    #[must_use]
    pub fn running(&self) -> usize {
        self.chains.running()
    }

    /// Whether all tasks have ended.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Launches waiting tasks on these offers, and declines the rest.
    pub fn offers(&mut self, context: &mut Context<'_>, offers: &[Offer]) {
        self.apply_corrections();
        // Free resources come first. Only tasks that find no room become successors.
        let launches: Vec<Launch> = offers.iter().map(|offer| self.fill(context, offer)).collect();
        if !self.skips_size_warning && launches.iter().all(|launch| launch.tasks.is_empty()) {
            self.warn_if_too_large(context, offers);
        }
        // A successor may run twice, which a queue with a file must avoid.
        let successors = if self.file.is_some() { 0 } else { self.chains.successors(self.waiting.len()) };
        for (offer, mut launch) in offers.iter().zip(launches) {
            self.add_successors(context, &mut launch, successors);
            if launch.tasks.is_empty() { context.decline(offer) } else { context.launch(offer, launch.tasks) }
        }
    }

    /// Handles an update, and returns it with the id that its task was pushed with. Returns `None` if the task was
    /// cancelled, or if it never started and is queued again. Its next launch then has an id such as `ID.launch-2`.
    pub fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) -> Option<TaskStatus> {
        if self.killed.contains(&status.task) {
            if has_ended(status.state) {
                self.killed.remove(&status.task);
            }
            return None;
        }
        if self.given_up.contains(&status.task) {
            if !has_ended(status.state) {
                self.kill(context, &status.task);
            }
            return None;
        }
        let Some(entry) = self.launched.get_mut(&status.task) else {
            context.queues.has_other_tasks |= !has_ended(status.state);
            return Some(status);
        };
        entry.has_run |= status.state == TaskState::Running;
        let task = entry.task.id.clone();
        let was_dropped = entry.was_dropped(&status);
        if was_dropped && !has_ended(status.state) {
            self.kill(context, &status.task);
        }
        let waits_again = (was_dropped || has_ended(status.state)) && self.end(context, &status.task, was_dropped);
        (!waits_again).then_some(TaskStatus { task, ..status })
    }

    /// Handles a rejected launch. If the task can never be launched, this returns the id that it was pushed with.
    /// Otherwise the task is queued again, unless it was cancelled.
    pub fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: &Rejection) -> Option<TaskId> {
        if self.killed.remove(&task) {
            return None;
        }
        let Some(entry) = self.launched.get_mut(&task) else { return Some(task) };
        let is_invalid = entry.reject(rejection.kind);
        let pushed = entry.task.id.clone();
        let is_successor = entry.follows.is_some();
        // Old masters and agents refuse successors. If the task itself is wrong, its next launch shows that.
        if is_successor && matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Conflict) {
            self.chains.refuse();
        }
        let is_final = !is_successor && is_invalid;
        (!self.end(context, &task, !is_final)).then_some(pushed)
    }

    /// Writes the queue's file, and updates the scheduler's demands. Store your own results before you call this.
    ///
    /// # Panics
    /// The file cannot be written. The launches and acknowledgements of this batch must then not be sent.
    pub fn after_events(&mut self, context: &mut Context<'_>) {
        if let Some(file) = &mut self.file
            && let Err(error) = file.write()
        {
            panic!("cannot write the queue's file {}: {error}", file.path().display());
        }
        if self.file.is_some() && !context.stores_id && !std::mem::replace(&mut self.has_warned_of_id, true) {
            warn(
                "the queue has a file, but the framework has no `id_file`; after a crash, running tasks would run twice",
            );
        }
        if !self.unreconciled.is_empty() {
            context.reconcile(self.unreconciled.drain(..));
        }
        self.apply_corrections();
        let size = self.waiting.front().map(|next| &next.task.resources);
        context.update_demands(&self.identity, size.map(|size| (size.clone(), self.sizes[size])));
    }

    fn apply_corrections(&mut self) {
        if self.corrections.is_empty() {
            return;
        }
        for entry in self.waiting.iter_mut().chain(self.launched.values_mut()) {
            if let Some(task) = self.corrections.remove(&entry.task.id) {
                entry.task = task;
            }
        }
        self.corrections = HashMap::new();
        self.sizes = HashMap::new();
        for entry in std::mem::take(&mut self.waiting) {
            self.append(entry);
        }
    }

    fn append(&mut self, entry: Entry) {
        *self.sizes.entry(entry.task.resources.clone()).or_default() += 1;
        self.waiting.push_back(entry);
    }

    fn record(&mut self, fields: &[&str]) {
        if let Some(file) = &mut self.file {
            file.add(fields);
        }
    }

    fn warn_if_too_large(&mut self, context: &mut Context<'_>, offers: &[Offer]) {
        let Some(Entry { task: TaskInfo { id, resources: next, .. }, .. }) = self.waiting.front() else { return };
        let now = context.now();
        if self.explained.as_ref().is_none_or(|(size, at)| size != next || now >= *at + EXPLAIN_INTERVAL) {
            self.explained = Some((next.clone(), now));
            if offers.iter().any(|offer| Packing::new(offer).take(next).is_some()) {
                return warn(&format!(
                    "task {id} holds up the queue, because it only fits into room that is kept for a volume"
                ));
            }
            *context.queue_head = Some(id.clone());
            let question = Question::Explain(Subject::Shape { resources: next.clone(), role: None });
            context.calls.push(UserCall::Ask { ticket: QUEUE_TICKET, question });
        }
    }

    fn fill(&mut self, context: &Context<'_>, offer: &Offer) -> Launch {
        let is_plain = |next: &&Entry| next.task.resources.iter().all(|resource| resource.kind.reservation.is_none());
        let narrowed = self.waiting.front().filter(is_plain).and_then(|_| without_volume_reservations(offer));
        let mut packing = Packing::new(narrowed.as_ref().unwrap_or(offer));
        let mut launch = Launch { agent: offer.agent.clone(), tasks: Vec::new(), bytes: 0 };
        while let Some(next) = self.waiting.front()
            && let Some(resources) = packing.take(&next.task.resources)
            && launch.admits(&next.task)
            && let Some(task) = self.launch_next(context, &launch.agent, resources, None)
        {
            launch.tasks.push(task);
        }
        launch
    }

    /// Adds up to `successors` successors to each task of the launch. The tasks get them in turns, so that all start in
    /// the queue's order.
    fn add_successors(&mut self, context: &Context<'_>, launch: &mut Launch, successors: usize) {
        let firsts = launch.tasks.len();
        for turn in 0..firsts * successors {
            let Some(next) = self.waiting.front().filter(|next| launch.admits(&next.task)) else { return };
            let first = &launch.tasks[turn % firsts];
            if next.task.resources != self.launched[&first.id].task.resources {
                return;
            }
            let Some(task) = self.launch_next(context, &launch.agent, first.resources.clone(), Some(first.id.clone()))
            else {
                return;
            };
            launch.tasks.push(task);
        }
    }

    fn launch_next(
        &mut self,
        context: &Context<'_>,
        agent: &AgentId,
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
        if let Some(first) = &follows {
            task.follow(first);
        }
        self.chains.add(follows.as_ref().unwrap_or(&id).clone(), context.now());
        let launches = entry.launches + 1;
        let first = follows.as_ref().map_or("", TaskId::as_str);
        if let Some(file) = &mut self.file {
            file.add(&["launch", entry.task.id.as_str(), &launches.to_string(), agent.as_str(), first]);
        }
        self.launched.insert(id, Entry { launches, follows, is_restored: false, ..entry });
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
        let Some(entry) = self.launched.remove(id) else {
            debug_assert!(false, "every caller has just found this launch");
            return false;
        };
        self.chains.remove(entry.follows.as_ref().unwrap_or(id), !is_unstarted, context.now());
        if entry.is_restored {
            // The launch's end may arrive twice: as an update, and as the answer to the reconciliation.
            self.given_up.insert(id.clone());
        }
        let waits_again = is_unstarted && entry.next_id().is_some();
        self.record(&[if waits_again { "wait" } else { "end" }, entry.task.id.as_str()]);
        if waits_again {
            *self.sizes.entry(entry.task.resources.clone()).or_default() += 1;
            self.waiting.push_front(entry);
        }
        waits_again
    }
}
