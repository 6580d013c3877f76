//! A queue that launches many tasks in the order in which they were added.

mod entry;

use crate::{
    AgentId, Context, Offer, Packing, Query, Rejection, RejectionKind, Resources, Subject, TaskId, TaskInfo, TaskState,
    TaskStatus,
    handlers::QUEUE_TICKET,
    queue_file::{QueueFile, StoredTask},
    scheduler::warn,
};
use entry::{Entry, has_ended};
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

/// The queue adds tasks to a launch until the launch has this size in bytes. The size is well below the limit of an
/// Accept call.
const LAUNCH_BYTES_MAX: usize = 1 << 20;

/// Launches tasks in the order in which they were added. The queue fits waiting tasks into each offer, and sends the
/// master a demand for the resources that it still needs. While no task is waiting, the queue suppresses offers.
///
/// Short tasks of the same size are launched as successors: they run one after the other on an agent, without a new
/// offer in between. After about 200 ms, the resources return to the master, so that other frameworks keep their share.
/// If an agent is lost, a successor may run twice. A queue that stores its tasks in a file therefore never uses
/// successors.
///
/// Call [`Self::offers`], [`Self::update`], [`Self::rejected`] and [`Self::after_events`] from the
/// [`crate::Scheduler`]'s handlers of the same names. With explicit acknowledgements, you must still acknowledge the
/// updates that you pass to the queue.
#[derive(Debug, Default)]
pub struct TaskQueue {
    waiting: VecDeque<Entry>,
    /// The number of waiting tasks, by the resources that they ask for.
    sizes: HashMap<Resources, usize>,
    /// The launched tasks, indexed by the task id that the launch used. After a retry, that id differs from the id with
    /// which the task was pushed.
    launched: HashMap<TaskId, Entry>,
    /// The ids of the tasks that the queue has killed, and that have not ended yet. The queue does not pass the updates
    /// of these tasks on to the scheduler.
    killed: HashSet<TaskId>,
    chains: Chains,
    /// Identifies this queue among the queues of its scheduler.
    identity: Arc<()>,
    /// If the next task fits no offer, the queue asks the master whether a task of that size can ever run. This field
    /// holds the size and the time of the last such request.
    explained: Option<(Resources, Duration)>,
    file: Option<QueueFile>,
    has_warned_of_id: bool,
    skips_size_warning: bool,
    /// The ids of tasks that earlier schedulers launched, and that the queue no longer tracks. If an update shows that
    /// such a task is still active, the queue kills the task.
    given_up: HashSet<TaskId>,
    /// The queue's file may show that an earlier scheduler has launched tasks that had not ended. These queries ask the
    /// master for the states of those tasks. The queue sends them in its next `after_events`.
    unreconciled: Vec<Query>,
    /// The ids of the tasks that were read from the queue's file, and that the program has not pushed again since then.
    restored: HashSet<TaskId>,
    /// New descriptions for tasks that were read from the queue's file. The program supplies such a description by
    /// pushing the task again. `apply_corrections` then replaces the description from the file.
    corrections: HashMap<TaskId, TaskInfo>,
}

/// The tasks for one offer.
struct Launch {
    agent: AgentId,
    tasks: Vec<TaskInfo>,
    bytes: usize,
}

impl Launch {
    /// Adds the task's encoded size to `bytes`, and returns whether the launch is still within [`LAUNCH_BYTES_MAX`].
    /// The first task of a launch is always admitted, however large it is.
    fn admits(&mut self, task: &TaskInfo) -> bool {
        self.bytes += task.clone().into_typed().weight();
        self.tasks.is_empty() || self.bytes <= LAUNCH_BYTES_MAX
    }
}

/// If the offer contains persistent volumes, returns a copy of the offer without the reservations of these volumes.
/// Otherwise, returns `None`.
///
/// The CPUs and memory in such a reservation are meant for the task that uses the volume, so other tasks must not take
/// them.
fn without_volume_reservations(offer: &Offer) -> Option<Offer> {
    let volumes = offer.resources.iter().filter(|resource| resource.kind.volume.is_some());
    let kept: Vec<_> = volumes.map(|resource| &resource.kind.reservation).collect();
    let others = offer.resources.iter().filter(|resource| !kept.contains(&&resource.kind.reservation));
    (!kept.is_empty()).then(|| Offer { resources: others.cloned().collect(), ..offer.clone() })
}

impl TaskQueue {
    /// Opens a queue that stores its tasks in this file, and continues with the stored tasks after a crash. The
    /// framework also needs an [id file](crate::Builder::id_file).
    ///
    /// After a restart, your program may push all its tasks again. The queue remembers every id that was ever pushed,
    /// and adds no second task with the same id. If a task from the file has not ended yet, your first push of that
    /// task replaces its description. The task's next launch uses the new description.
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

    /// Adds a task at the end of the queue.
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

    /// Removes a task from the queue, and kills the task if it was launched. You get no further updates for this task.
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

    /// The number of launched tasks. Successors that are still waiting on their agents for an earlier task to end are
    /// not counted.
    #[must_use]
    pub fn running(&self) -> usize {
        self.chains.running()
    }

    /// Whether all tasks have ended.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Launches waiting tasks on these offers, and declines the unused resources.
    pub fn offers(&mut self, context: &mut Context<'_>, offers: &[Offer]) {
        self.apply_corrections();
        // First put tasks on the offered resources. Only tasks that don't fit there become successors, which wait on
        // the agent for another task to end.
        let launches: Vec<Launch> = offers.iter().map(|offer| self.fill(context, offer)).collect();
        if !self.skips_size_warning && launches.iter().all(|launch| launch.tasks.is_empty()) {
            self.warn_if_too_large(context, offers);
        }
        // A queue with a file must never run a task twice. It therefore uses no successors, because a successor may run
        // twice if its agent is lost.
        let successors = if self.file.is_some() { 0 } else { self.chains.successors(self.waiting.len()) };
        for (offer, mut launch) in offers.iter().zip(launches) {
            self.add_successors(context, &mut launch, successors);
            if launch.tasks.is_empty() { context.decline(offer) } else { context.launch(offer, launch.tasks) }
        }
    }

    /// Handles a status update, and returns the update for your own use. The returned update has the id with which you
    /// pushed the task.
    ///
    /// Returns `None` if you need not react to the update. That is the case if you have cancelled the task, or if the
    /// update is about an old launch that the queue no longer tracks.
    ///
    /// Also returns `None` if the task was lost before it started. The queue then launches it again under a new id,
    /// such as `ID.launch-2`.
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
            context.queues.has_other_work |= !has_ended(status.state);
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

    /// Handles a rejected launch.
    ///
    /// If the task can never be launched, this returns the id with which you pushed it. In all other cases it returns
    /// `None`, and the task waits in the queue again. A cancelled task is dropped instead.
    pub fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: &Rejection) -> Option<TaskId> {
        if self.killed.remove(&task) {
            return None;
        }
        let Some(entry) = self.launched.get_mut(&task) else { return Some(task) };
        let is_invalid = entry.reject(rejection.kind);
        let pushed = entry.task.id.clone();
        let is_successor = entry.follows.is_some();
        // This rejection may mean that the master or the agent is too old for successors, so stop using them. It may
        // also mean that the task itself is invalid. The queue finds that out when it launches the task again as an
        // ordinary task.
        if is_successor && matches!(rejection.kind, RejectionKind::Invalid | RejectionKind::Conflict) {
            self.chains.refuse();
        }
        let is_final = !is_successor && is_invalid;
        (!self.end(context, &task, !is_final)).then_some(pushed)
    }

    /// Writes the queue's file, and updates the scheduler's demands. Store your own results before you call this.
    ///
    /// # Panics
    /// The file cannot be written. The panic keeps the driver from sending the launches and acknowledgements of this
    /// batch, which must not be sent unless they are in the file.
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

    /// Adds successors to the launch: up to `successors` for each task that is already in it.
    ///
    /// The successors are assigned in turns. With two tasks A and B, the first waiting task follows A, the second
    /// follows B, the third follows A, and so on. The tasks therefore start roughly in the queue's order.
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
        // Skip ids that are in use, because two tasks may have been pushed with the same id.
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

    /// Stops tracking the launched task with this id. If `is_unstarted` is true, the task goes back to the front of the
    /// queue, unless its next id would be too long. Returns whether it went back.
    fn end(&mut self, context: &Context<'_>, id: &TaskId, is_unstarted: bool) -> bool {
        let Some(entry) = self.launched.remove(id) else {
            debug_assert!(false, "every caller has just found this launch");
            return false;
        };
        self.chains.remove(entry.follows.as_ref().unwrap_or(id), !is_unstarted, context.now());
        if entry.is_restored {
            // The end of a task from the queue's file may be reported twice: in an update, and in the answer to the
            // reconciliation. Remember the id, so that `update` ignores the second report.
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
