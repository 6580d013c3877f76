//! The table of frameworks. The submodules handle subscriptions, sessions, calls and teardown.

pub(crate) mod active_scheduler;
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
    /// The frameworks that may remember something about an agent.
    by_agent: BTreeMap<AgentId, BTreeSet<FrameworkId>>,
    pub(crate) connections: BTreeMap<ConnectionId, FrameworkId>,
    standby_connections: BTreeMap<ConnectionId, FrameworkId>,
    /// Until when the schedulers of the previous leader are expected back.
    pub(crate) expected_until: Option<Monotonic>,
    /// Whether the log has entries of a named framework that is removed.
    pub(crate) has_removed_state: bool,
    sessions: Map<SessionId, FrameworkId>,
    /// Sessions of schedulers that were replaced while they were connected: their calls are told so.
    superseded: Superseded,
    name_ranks: name_ranks::NameRanks,
    /// Those that want offers which they did not want at the last round.
    pub(crate) dirty: BTreeSet<FrameworkId>,
    /// Those that have or had demands with a period.
    pub(crate) with_periods: BTreeSet<FrameworkId>,
    pub(crate) touched: Touched<FrameworkId>,
    pub(crate) touched_tasks: Touched<TaskKey>,
}

#[derive(Debug)]
pub(crate) struct Framework {
    pub(crate) info: Arc<FrameworkInfo>,
    pub(crate) incarnation: u64,
    pub(crate) principal: Principal,
    /// The user from whom an operator has taken it over, and who may take it back.
    pub(crate) first_owner: Option<Principal>,
    /// The users who have agreed to get it from its owner, in this term.
    accepted_by: BTreeSet<Principal>,
    /// Who subscribed last. Only they may call in its session.
    pub(crate) subscriber: Principal,
    pub(crate) registered: Wall,
    /// The last write about it.
    pub(crate) written: Option<LogIndex>,
    pub(crate) session: Option<Session>,
    /// The active scheduler. None: no scheduler has subscribed in this term.
    pub(crate) active_scheduler: Option<ActiveScheduler>,
    /// None: its name is only for people.
    pub(crate) named: Option<Box<Named>>,
    /// See [`FrameworkView::name_rank`].
    name_rank: u64,
    /// Whether its scheduler was connected to the previous leader, and still has time to reach this one.
    pub(crate) is_expected: bool,
    /// When connected schedulers were last superseded, the earliest first.
    pub(crate) takeovers: Vec<Wall>,
    /// Whether it has made a reservation, as far as this leader knows.
    pub(crate) has_reserved: bool,
    pub(crate) last_rejection: Option<RejectedRequest>,
    /// Whether a scheduler has asked about all tasks in this term. It then hears of those on agents that return later.
    pub(crate) has_reconciled_all: bool,
    pub(crate) expiry: ExpiryBackoff,
    /// Its demands with a period.
    pub(crate) periods: Vec<Demand>,
    pub(crate) waits: Arc<Waits>,
    /// Acceptances in a row of which every task was refused.
    pub(crate) rejections: u32,
    pub(crate) wants: Wants,
    pub(crate) drain_policy: DrainPolicy,
    /// Whether it takes offers below the master's minimum.
    pub(crate) small_offers: bool,
    pub(crate) offered_reservations: crate::agents::reservation_owners::OfferedReservations,
    pub(crate) suppressed: OrdSet<Role>,
    /// Boxed, because the tree moves the neighbours of each task that comes or goes.
    pub(crate) tasks: BTreeMap<TaskId, Box<Task>>,
    /// Tasks that are over and acknowledged, oldest first.
    pub(crate) completed: VecDeque<TaskId>,
    /// How they ended, and where.
    pub(crate) completed_on: BTreeMap<TaskId, Arc<TaskView>>,
    /// Where it has or had tasks or executors since this master leads: these agents hear of its end.
    pub(crate) agents: BTreeSet<AgentId>,
    /// The agents under which the table lists it.
    listed_on: BTreeSet<AgentId>,
    pub(crate) offers: BTreeSet<OfferId>,
    /// The offers of the present round that have not been sent yet.
    pub(crate) batch: Batch,
    /// Where it has filters, so that reviving costs what there is to revive.
    pub(crate) filtered: Set<(AgentId, Role)>,
    pub(crate) used: Quantities,
    pub(crate) offered: Quantities,
    pub(crate) verdict_cache: VerdictCache,
    /// Updates sent and not acknowledged.
    pub(crate) in_flight: u32,
    /// Tasks with updates that wait for credit.
    pub(crate) backlog: BTreeSet<TaskId>,
    pub(crate) away: Option<FailoverTimeout>,
    pub(crate) heartbeat: Option<TimerKey>,
    /// It is dead; it stays until its tasks are over.
    pub(crate) removed: bool,
    /// Its tasks that use resources.
    pub(crate) active_tasks: u32,
    /// What those of them use that keep their places, by role.
    pub(crate) services: BTreeMap<Role, Quantities>,
    /// Its tasks on agents that do not answer.
    pub(crate) lost_tasks: u32,
}

/// A launch or a reservation that the master has rejected, for `proffer why`.
#[derive(Debug)]
pub(crate) struct RejectedRequest {
    pub(crate) at: Monotonic,
    pub(crate) what: String,
    pub(crate) reason: String,
}

/// While a framework has no scheduler.
#[derive(Debug)]
pub(crate) struct FailoverTimeout {
    pub(crate) deadline: Monotonic,
    pub(crate) deadline_wall: Wall,
    pub(crate) failover: TimerKey,
    pub(crate) checkpoint: TimerKey,
}

/// Sessions that are remembered so. A scheduler that calls after it was replaced does so within seconds.
const SUPERSEDED_MAX: usize = 1000;

/// The last sessions of schedulers that were replaced.
#[derive(Debug, Default)]
struct Superseded {
    /// Whose they were, and of which incarnation.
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
            completed_on: BTreeMap::new(),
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

    /// Whether a task of this id was there before.
    pub(crate) fn had_task(&self, id: &TaskId) -> bool {
        self.tasks.contains_key(id) || self.completed_on.contains_key(id)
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

    pub(crate) fn change(&mut self, id: &FrameworkId) -> Option<&mut Framework> {
        let framework = self.by_id.get_mut(id)?;
        self.touched.insert(id.clone());
        Some(framework)
    }

    /// The framework, for a change that its view doesn't show.
    pub(crate) fn change_unseen(&mut self, id: &FrameworkId) -> Option<&mut Framework> {
        self.by_id.get_mut(id)
    }

    /// The framework, to note something about an agent until [`Frameworks::forget_agent`].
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

    /// The framework whose present session this is.
    pub(crate) fn by_session(&self, session: &SessionId) -> Option<&FrameworkId> {
        self.sessions.get(session)
    }

    /// Replaces the framework's session; calls of the old one are stale from now on.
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

    /// The framework's session is that of a scheduler of this incarnation, which is replaced.
    pub(crate) fn supersede_session(&mut self, id: &FrameworkId, incarnation: u64) {
        let session = self.by_id.get(id).and_then(|framework| framework.session.as_ref());
        if let Some(session) = session.filter(|session| session.connection.is_some()) {
            self.superseded.keep(session.id.clone(), (id.clone(), incarnation));
        }
    }

    /// The framework whose scheduler with this session was replaced, and the incarnation of that scheduler.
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

    /// The agent is forgotten: nobody tells it anything any more.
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
