//! The table of frameworks. The submodules handle subscriptions, sessions, calls and teardown.

pub(crate) mod active_scheduler;
mod failover;
mod hand_over;
mod name_ranks;
pub(crate) mod named;
pub(crate) mod scheduler_calls;
pub(crate) mod session;
mod standbys;
pub(crate) mod stored_state;
pub(crate) mod subscribe;
pub(crate) mod teardown;

use crate::{
    allocator::Batch,
    effect::{FrameworkView, LogIndex, NamedView, TaskView, Waits},
    input::ConnectionId,
    offers::{expiry_backoff::ExpiryBackoff, verdicts::VerdictCache},
    state::{
        collections::{Handle, Map, Set, Table, Touched},
        timers::TimerKey,
    },
    tasks::Task,
};
use active_scheduler::ActiveScheduler;
use imbl::OrdSet;
use named::Named;
use proto_types::{
    AgentId, FrameworkId, FrameworkInfo, OfferId, Principal, Rejection, Role, SessionId, TaskId, TaskKey,
    demand::Demand,
    drain::DrainPolicy,
    registry::Fact,
    resources::Quantities,
    scheduling::Wants,
    time::{Monotonic, Wall},
};
use session::Session;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

#[derive(Debug, Default)]
pub(crate) struct Frameworks {
    by_id: Table<FrameworkId, Framework>,
    /// For each agent, the frameworks whose records may mention that agent.
    by_agent: BTreeMap<AgentId, BTreeSet<FrameworkId>>,
    pub(crate) connections: BTreeMap<ConnectionId, FrameworkId>,
    standby_connections: BTreeMap<ConnectionId, FrameworkId>,
    /// Until this time, the master waits for the schedulers that were connected to the previous leader to
    /// subscribe again.
    pub(crate) expected_until: Option<Monotonic>,
    /// Whether the master should ask for a snapshot, to clear a removed framework's stored state from the log.
    pub(crate) has_removed_state: bool,
    sessions: Map<SessionId, FrameworkId>,
    /// The sessions of schedulers that were still connected when another scheduler replaced them. The master answers a
    /// call in such a session with the refusal `Superseded`.
    superseded: Superseded,
    name_ranks: name_ranks::NameRanks,
    /// The frameworks that may take more offers now than in the last allocation round.
    pub(crate) dirty: BTreeSet<FrameworkId>,
    /// The frameworks whose `Framework::periods` has entries, or once had entries.
    pub(crate) with_periods: BTreeSet<FrameworkId>,
    pub(crate) touched: Touched<FrameworkId>,
    pub(crate) touched_tasks: Touched<TaskKey>,
}

#[derive(Debug)]
pub(crate) struct Framework {
    pub(crate) info: Arc<FrameworkInfo>,
    pub(crate) incarnation: u64,
    pub(crate) principal: Principal,
    /// The user who owned the framework before an operator became its owner by subscribing to it. This user may take
    /// the framework back.
    pub(crate) first_owner: Option<Principal>,
    /// The users who have agreed, during this term, to become the framework's new owner.
    accepted_by: BTreeSet<Principal>,
    /// The principal that subscribed last. Only that principal may make calls in the session.
    pub(crate) subscriber: Principal,
    pub(crate) registered: Wall,
    /// The last log entry about the framework. Events for the framework's scheduler wait until that entry is stored.
    pub(crate) written: Option<LogIndex>,
    pub(crate) session: Option<Session>,
    /// Identifies the scheduler that is in charge of the framework. This is `None` until a scheduler subscribes with
    /// this leader.
    pub(crate) active_scheduler: Option<ActiveScheduler>,
    /// This is only set for a named framework, which schedulers find by its lasting name instead of by its id.
    pub(crate) named: Option<Box<Named>>,
    /// See [`FrameworkView::name_rank`].
    name_rank: u64,
    /// Whether the framework's scheduler was connected to the previous leader, and still has time to
    /// subscribe with this leader.
    pub(crate) is_expected: bool,
    /// The most recent times at which a new scheduler replaced a connected scheduler, in chronological order.
    pub(crate) takeovers: Vec<Wall>,
    /// Whether the framework has made a reservation, as far as this leader knows.
    pub(crate) has_reserved: bool,
    pub(crate) last_rejection: Option<RejectedRequest>,
    /// Whether the framework has asked this leader for the states of all its tasks.
    ///
    /// The answer lacked the tasks on agents that had not registered yet. So when an agent later reports such a task,
    /// the master sends the framework an update for that task.
    pub(crate) has_reconciled_all: bool,
    pub(crate) expiry: ExpiryBackoff,
    /// The framework's demands that have a `Demand::period`. Such a demand reserves whole agents for the framework
    /// during that period.
    pub(crate) periods: Vec<Demand>,
    pub(crate) waits: Arc<Waits>,
    /// How many acceptances in a row have had all their tasks rejected. An acceptance is the part of an Accept call
    /// that concerns one agent.
    pub(crate) rejections: u32,
    pub(crate) wants: Wants,
    pub(crate) drain_policy: DrainPolicy,
    /// Whether the scheduler wants offers below the master's minimum size.
    pub(crate) small_offers: bool,
    pub(crate) offered_reservations: crate::agents::reservation_owners::OfferedReservations,
    pub(crate) suppressed: OrdSet<Role>,
    /// The tasks are boxed, because each insertion or removal in a `BTreeMap` moves the neighbouring values.
    pub(crate) tasks: BTreeMap<TaskId, Box<Task>>,
    /// The tasks that have ended and whose terminal updates are acknowledged, the oldest first.
    pub(crate) completed: VecDeque<TaskId>,
    /// The last view of each task in `completed`.
    pub(crate) completed_views: BTreeMap<TaskId, Arc<TaskView>>,
    /// The agents that have run the framework's tasks or executors in this term. The master tells these agents when it
    /// removes the framework.
    pub(crate) agents: BTreeSet<AgentId>,
    /// The reverse index of [`Frameworks::by_agent`]: the agents whose entry there contains this framework.
    listed_on: BTreeSet<AgentId>,
    pub(crate) offers: BTreeSet<OfferId>,
    /// The offers of the present round that have not been sent yet.
    pub(crate) batch: Batch,
    /// The agents and roles for which the framework has filters. With this index, a Revive call need not
    /// visit all agents.
    pub(crate) filtered: Set<(AgentId, Role)>,
    pub(crate) used: Quantities,
    pub(crate) offered: Quantities,
    pub(crate) verdict_cache: VerdictCache,
    /// The number of updates that were sent and are not acknowledged yet.
    pub(crate) in_flight: u32,
    /// The tasks with updates that the master has not sent yet, because the scheduler is disconnected or has too many
    /// unacknowledged updates.
    pub(crate) backlog: BTreeSet<TaskId>,
    pub(crate) away: Option<FailoverTimeout>,
    pub(crate) heartbeat: Option<TimerKey>,
    /// Whether the framework was removed. The master keeps a removed framework's record until the
    /// framework's tasks have ended.
    pub(crate) removed: bool,
    /// The number of tasks that use resources.
    pub(crate) active_tasks: u32,
    /// For each role, the resources of the active tasks that have the option `keep_place`. When such a task ends, the
    /// master keeps its resources for a replacement.
    pub(crate) services: BTreeMap<Role, Quantities>,
    /// The number of tasks in the state UNREACHABLE.
    pub(crate) lost_tasks: u32,
}

/// A launch or a reservation that the master has rejected. `proffer why` shows it.
#[derive(Debug)]
pub(crate) struct RejectedRequest {
    pub(crate) at: Monotonic,
    pub(crate) what: String,
    pub(crate) reason: String,
}

/// The failover timeout that is counting down while a framework has no scheduler.
#[derive(Debug)]
pub(crate) struct FailoverTimeout {
    pub(crate) deadline: Monotonic,
    pub(crate) deadline_wall: Wall,
    pub(crate) failover: TimerKey,
    pub(crate) checkpoint: TimerKey,
}

/// The master remembers this many superseded sessions. That is enough, because a replaced scheduler makes its last
/// calls within seconds.
const SUPERSEDED_MAX: usize = 1000;

/// Remembers the most recent sessions that ended because another scheduler took over.
#[derive(Debug, Default)]
struct Superseded {
    /// For each session, the framework's id and the incarnation number of the replaced scheduler.
    by_session: BTreeMap<SessionId, (FrameworkId, u64)>,
    order: VecDeque<SessionId>,
}

impl Superseded {
    fn keep(&mut self, session: SessionId, framework: (FrameworkId, u64)) {
        if self.order.len() == SUPERSEDED_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_session.remove(&oldest);
        }
        self.order.push_back(session.clone());
        self.by_session.insert(session, framework);
    }
}

impl RejectedRequest {
    pub(crate) fn launch(at: Monotonic, task: &TaskId, rejection: &Rejection) -> Self {
        let field = if rejection.field.is_empty() { String::new() } else { format!("{}: ", rejection.field) };
        Self { at, what: format!("launch of task {task}"), reason: format!("{field}{}", rejection.message) }
    }
}

impl Framework {
    pub(crate) fn new(info: Arc<FrameworkInfo>, incarnation: u64, principal: Principal, registered: Wall) -> Self {
        Self {
            info,
            incarnation,
            subscriber: principal.clone(),
            principal,
            first_owner: None,
            registered,
            written: None,
            session: None,
            active_scheduler: None,
            named: None,
            name_rank: 0,
            accepted_by: BTreeSet::new(),
            is_expected: false,
            takeovers: Vec::new(),
            has_reserved: false,
            last_rejection: None,
            has_reconciled_all: false,
            expiry: ExpiryBackoff::default(),
            periods: Vec::new(),
            waits: Arc::default(),
            rejections: 0,
            wants: Wants::default(),
            drain_policy: DrainPolicy::default(),
            small_offers: false,
            offered_reservations: Default::default(),
            suppressed: OrdSet::new(),
            tasks: BTreeMap::new(),
            completed: VecDeque::new(),
            completed_views: BTreeMap::new(),
            agents: BTreeSet::new(),
            listed_on: BTreeSet::new(),
            offers: BTreeSet::new(),
            batch: Batch::default(),
            filtered: Set::default(),
            used: Quantities::default(),
            offered: Quantities::default(),
            verdict_cache: VerdictCache::default(),
            in_flight: 0,
            backlog: BTreeSet::new(),
            away: None,
            heartbeat: None,
            removed: false,
            active_tasks: 0,
            services: BTreeMap::new(),
            lost_tasks: 0,
        }
    }

    pub(crate) fn pass_to_subscriber(&mut self, to: Principal) {
        let from = std::mem::replace(&mut self.principal, to);
        let first = self.first_owner.take().or_else(|| from.user().is_some().then_some(from));
        self.first_owner = first.filter(|first| *first != self.principal);
    }

    pub(crate) fn fact(&self) -> Fact {
        let Self { incarnation, registered, drain_policy, .. } = *self;
        Fact::FrameworkRegistered {
            info: Arc::clone(&self.info),
            incarnation,
            registered,
            drain_policy,
            periods: self.periods.clone(),
        }
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.connection().is_some()
    }

    pub(crate) fn connection(&self) -> Option<ConnectionId> {
        self.session.as_ref().and_then(|session| session.connection)
    }

    pub(crate) fn has_credit(&self) -> bool {
        self.offers.len() < self.expiry.credit(self.wants.credit.offers) as usize
    }

    /// Whether the framework has an active or completed task with this id.
    pub(crate) fn had_task(&self, id: &TaskId) -> bool {
        self.tasks.contains_key(id) || self.completed_views.contains_key(id)
    }

    pub(crate) fn named_view(&self, store_budget: u64) -> Option<NamedView> {
        let named = self.named.as_ref()?;
        let standbys = named.standbys.iter().map(|standby| standby.hostname().to_owned()).collect();
        let session = self.session.as_ref().map(|session| session.id.clone());
        Some(NamedView { session, standbys, state_bytes: named.state.bytes(), store_budget })
    }

    pub(crate) fn view(&self, store_budget: u64) -> FrameworkView {
        FrameworkView {
            named: self.named_view(store_budget),
            takeovers: self.takeovers.clone(),
            name_rank: self.name_rank,
            info: Arc::clone(&self.info),
            connected: self.is_connected(),
            incarnation: self.incarnation,
            deadline: self.away.as_ref().map(|away| away.deadline_wall),
            suppressed: self.suppressed.clone(),
            used: self.used.clone(),
            offered: self.offered.clone(),
            tasks: self.active_tasks + self.lost_tasks,
            ignored_offers: self.expiry.unanswered(),
            principal: self.principal.clone(),
            first_owner: self.first_owner.clone(),
            registered: self.registered,
            removed: self.removed,
            waits: Arc::clone(&self.waits),
            drain_policy: self.drain_policy,
        }
    }
}

impl Frameworks {
    pub(crate) fn get(&self, id: &FrameworkId) -> Option<&Framework> {
        self.by_id.get(id)
    }

    pub(crate) fn handle(&self, id: &FrameworkId) -> Option<Handle> {
        self.by_id.handle(id)
    }

    pub(crate) fn get_by(&self, handle: Handle, id: &FrameworkId) -> Option<&Framework> {
        self.by_id.get_by(handle, id)
    }

    /// See [`Table::select`].
    pub(crate) fn select(&mut self, handle: Handle) {
        self.by_id.select(handle);
    }

    /// Returns a mutable reference to the framework, and marks the framework so that the master publishes a new
    /// `FrameworkView`.
    pub(crate) fn change(&mut self, id: &FrameworkId) -> Option<&mut Framework> {
        let framework = self.by_id.get_mut(id)?;
        self.touched.insert(id.clone());
        Some(framework)
    }

    /// Returns a mutable reference to the framework. Use this only for changes that do not affect the published
    /// `FrameworkView`.
    pub(crate) fn change_unseen(&mut self, id: &FrameworkId) -> Option<&mut Framework> {
        self.by_id.get_mut(id)
    }

    /// Like [`Frameworks::change`], but also notes that the framework's record mentions `agent`.
    ///
    /// Use this function whenever you store an agent's id in the record. [`Frameworks::forget_agent`] can then find the
    /// record and remove the id.
    pub(crate) fn change_on(&mut self, id: &FrameworkId, agent: &AgentId) -> Option<&mut Framework> {
        if self.by_id.get_mut(id)?.listed_on.insert(agent.clone()) {
            self.by_agent.entry(agent.clone()).or_default().insert(id.clone());
        }
        self.change(id)
    }

    pub(crate) fn change_task(&mut self, key: &TaskKey) -> Option<&mut Task> {
        let task = self.by_id.get_mut(&key.framework)?.tasks.get_mut(&key.task)?;
        self.touched_tasks.insert(key.clone());
        Some(&mut **task)
    }

    pub(crate) fn task(&self, key: &TaskKey) -> Option<&Task> {
        self.by_id.get(&key.framework)?.tasks.get(&key.task).map(|task| &**task)
    }

    /// Returns the framework whose current session has this id.
    pub(crate) fn by_session(&self, session: &SessionId) -> Option<&FrameworkId> {
        self.sessions.get(session)
    }

    /// Replaces the framework's session. From now on, the master refuses calls in the old session as stale.
    pub(crate) fn set_session(&mut self, id: &FrameworkId, session: Option<Session>) {
        let Some(framework) = self.by_id.get_mut(id) else { return };
        if let Some(new) = &session {
            self.sessions.insert(new.id.clone(), id.clone());
        }
        if let Some(old) = std::mem::replace(&mut framework.session, session) {
            self.sessions.swap_remove(&old.id);
        }
        self.touched.insert(id.clone());
    }

    /// Records that a new scheduler is replacing the framework's connected scheduler. `incarnation` belongs to the
    /// replaced scheduler.
    pub(crate) fn supersede_session(&mut self, id: &FrameworkId, incarnation: u64) {
        let session = self.by_id.get(id).and_then(|framework| framework.session.as_ref());
        if let Some(session) = session.filter(|session| session.connection.is_some()) {
            self.superseded.keep(session.id.clone(), (id.clone(), incarnation));
        }
    }

    /// If the session belonged to a replaced scheduler, this returns the framework and that scheduler's
    /// incarnation number.
    pub(crate) fn by_superseded_session(&self, session: &SessionId) -> Option<(&Framework, u64)> {
        let (framework, incarnation) = self.superseded.by_session.get(session)?;
        Some((self.by_id.get(framework)?, *incarnation))
    }

    pub(crate) fn insert(&mut self, id: FrameworkId, framework: Framework) {
        self.touched.insert(id.clone());
        self.by_id.insert(id.clone(), framework);
        self.update_name_rank(&id);
    }

    pub(crate) fn remove(&mut self, id: &FrameworkId) -> Option<Framework> {
        self.set_session(id, None);
        self.dirty.remove(id);
        let framework = self.by_id.remove(id)?;
        self.update_name_rank(id);
        for agent in &framework.listed_on {
            if let Some(listed) = self.by_agent.get_mut(agent) {
                listed.remove(id);
            }
        }
        Some(framework)
    }

    /// Removes all references to an agent that the master has forgotten.
    pub(crate) fn forget_agent(&mut self, agent: &AgentId) {
        for id in self.by_agent.remove(agent).unwrap_or_default() {
            let Some(framework) = self.by_id.get_mut(&id) else { continue };
            framework.listed_on.remove(agent);
            framework.agents.remove(agent);
            framework.expiry.forget_agent(agent);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&FrameworkId, &Framework)> {
        self.by_id.iter()
    }
}
