//! The table of agents. The submodules follow an agent from its registration until it is gone.

pub(crate) mod drain;
mod free_resources;
pub(crate) mod gone;
pub(crate) mod liveness;
pub(crate) mod maintenance;
pub(crate) mod notices;
pub(crate) mod register;
pub(crate) mod reservations;
pub(crate) mod volumes;

pub(crate) use free_resources::{is_plain_disk, unused};

use crate::{
    allocator::Refusals,
    demands::earmarks::EarmarkId,
    effect::{AgentState, AgentView, LogIndex},
    input::LinkId,
    state::{
        collections::{Handle, Map, Table, Touched},
        timers::TimerKey,
    },
    tasks::orphans::Orphan,
};
use proto_types::{
    AgentId, AgentInfo, ExecutorId, FrameworkId, KillPolicy, OfferId, Principal, ReservationId, ReservationInfo,
    Resources, Role, TaskId, TaskKey, VolumeId,
    agent::{AdminState, Unavailability},
    capabilities::Capabilities,
    link::AgentExecutor,
    resources::Quantities,
    time::Wall,
};
use smallvec::SmallVec;
use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
    sync::Arc,
};
use volumes::Borrowed;

#[derive(Debug, Default)]
pub(crate) struct Agents {
    by_id: Table<AgentId, Agent>,
    links: BTreeMap<LinkId, AgentId>,
    /// Those that have not registered in this term and are not gone.
    unregistered: BTreeSet<AgentId>,
    /// Those with something to offer, and some that had it. An offer that is declined does not change this set.
    offerable: BTreeSet<AgentId>,
    /// Those of which a round of allocation must look at anew.
    pub(crate) dirty: BTreeMap<AgentId, Handle>,
    /// Those whose earmarks have to be filled again.
    pub(crate) to_keep: BTreeSet<AgentId>,
    pub(crate) touched: Touched<AgentId>,
    pub(crate) draining: BTreeSet<AgentId>,
    /// Those whose drain or maintenance has changed since schedulers were last told.
    pub(crate) notices_due: BTreeSet<AgentId>,
    /// When maintenance begins or ends.
    pub(crate) maintenance: BTreeSet<(Wall, AgentId)>,
    /// Those that are gone, oldest first.
    pub(crate) gone: BTreeSet<(Wall, AgentId)>,
    /// What is free for everybody, over all agents.
    pub(crate) free: Quantities,
}

#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) info: Arc<AgentInfo>,
    /// All it has, with what is reserved at run time marked so.
    pub(crate) total: Resources,
    /// What is reserved on it at run time.
    pub(crate) reservations: BTreeMap<ReservationId, Reserved>,
    /// Volumes that are no more, and whose data it may still have.
    pub(crate) discarded: BTreeSet<VolumeId>,
    /// Who registered the description.
    pub(crate) principal: Principal,
    pub(crate) state: AgentState,
    pub(crate) since: Wall,
    /// Who caused the state that the registry holds.
    pub(crate) marked_by: Principal,
    pub(crate) duty: AdminState,
    /// Who wants it so.
    pub(crate) admin_state_by: Principal,
    pub(crate) unavailability: Option<Unavailability>,
    /// Who planned it.
    pub(crate) unavailability_by: Principal,
    /// Kills hard what is left when it has been draining for too long.
    pub(crate) drain_timer: Option<TimerKey>,
    pub(crate) link: Option<LinkId>,
    /// Which descriptions of tasks it can read.
    pub(crate) task_format: u32,
    pub(crate) capabilities: Capabilities,
    /// Its disk is full: what is free of it is not offered.
    pub(crate) disk_full: bool,
    /// The last write about it: what is said about it must not leave before.
    pub(crate) written: Option<LogIndex>,
    /// Whether it registered in this term, so that the table of tasks holds all of its tasks.
    pub(crate) known: bool,
    /// Its tasks that are not over and acknowledged, and how many of them use resources.
    pub(crate) tasks: BTreeSet<TaskKey>,
    pub(crate) active_tasks: u32,
    /// Its tasks that were lost when it did not answer any more.
    pub(crate) lost_tasks: u32,
    /// Tasks that it holds for nobody, and was told to end.
    pub(crate) orphans: BTreeMap<TaskKey, Orphan>,
    pub(crate) executors: BTreeMap<(FrameworkId, ExecutorId), AgentExecutor>,
    /// Tasks of frameworks' own executors on which it has not reported yet.
    pub(crate) under_way: BTreeMap<(FrameworkId, ExecutorId), BTreeSet<TaskId>>,
    /// The result of [`Agent::unused`] at the last [`Agents::account`]. Offers come and go without changing it.
    pub(crate) unused: Resources,
    pub(crate) used: Resources,
    pub(crate) borrowed: Borrowed,
    pub(crate) offered: Resources,
    /// What its earmarks keep. It is not free.
    pub(crate) kept: Resources,
    pub(crate) free: Resources,
    pub(crate) earmarks: BTreeSet<EarmarkId>,
    /// The parts of its free resources in which unused guarantees are kept.
    pub(crate) guarantees: Vec<(Role, Quantities)>,
    /// The framework that has reserved it for a period, and the id of that demand.
    pub(crate) reserved_for: Option<(FrameworkId, String)>,
    /// Whether it is in [`Agents::offerable`].
    is_listed: bool,
    /// Oldest first.
    pub(crate) offers: SmallVec<[OfferId; 1]>,
    pub(crate) filters: Map<(FrameworkId, Role), Filter>,
    pub(crate) refusals: Refusals,
    /// Kills that it may not have got.
    pub(crate) kills: BTreeMap<TaskKey, KillPolicy>,
    pub(crate) liveness: Liveness,
}

/// A reservation made at run time.
#[derive(Debug, Clone)]
pub(crate) struct Reserved {
    pub(crate) info: Arc<ReservationInfo>,
    pub(crate) by: Principal,
}

#[derive(Debug, Default)]
pub(crate) struct Liveness {
    pub(crate) number: u64,
    pub(crate) unanswered: u32,
    /// When the next ping was due although the last one had no answer.
    pub(crate) silent_since: Option<Wall>,
    pub(crate) timer: Option<TimerKey>,
}

/// What a framework does not want to be offered of an agent.
#[derive(Debug)]
pub(crate) struct Filter {
    pub(crate) refused: Resources,
    pub(crate) timer: TimerKey,
    /// Its scheduler did not refuse it: it let the offer expire.
    pub(crate) ignored: bool,
}

impl Agent {
    pub(crate) fn new(info: Arc<AgentInfo>, principal: Principal, state: AgentState, since: Wall) -> Self {
        Self {
            total: info.resources.clone(),
            info,
            reservations: BTreeMap::new(),
            discarded: BTreeSet::new(),
            principal,
            state,
            since,
            marked_by: Principal::anonymous(),
            duty: AdminState::Active,
            admin_state_by: Principal::anonymous(),
            unavailability: None,
            unavailability_by: Principal::anonymous(),
            drain_timer: None,
            link: None,
            task_format: 0,
            capabilities: Capabilities::default(),
            disk_full: false,
            written: None,
            known: false,
            tasks: BTreeSet::new(),
            active_tasks: 0,
            lost_tasks: 0,
            orphans: BTreeMap::new(),
            executors: BTreeMap::new(),
            under_way: BTreeMap::new(),
            unused: Resources::default(),
            used: Resources::default(),
            borrowed: Borrowed::default(),
            offered: Resources::default(),
            kept: Resources::default(),
            free: Resources::default(),
            earmarks: BTreeSet::new(),
            guarantees: Vec::new(),
            reserved_for: None,
            is_listed: false,
            offers: SmallVec::new(),
            filters: Map::default(),
            refusals: Refusals::default(),
            kills: BTreeMap::new(),
            liveness: Liveness::default(),
        }
    }

    /// Puts a reservation in the place of the one with this id, or ends that. The data of volumes that are no more has to
    /// go. Afterwards the total has to be counted.
    pub(crate) fn reserve(&mut self, id: &ReservationId, reserved: Option<Reserved>) {
        if let Some(old) = self.reservations.remove(id) {
            let kept = reserved.as_ref().map(|reserved| &reserved.info.volumes);
            let lost = old.info.volumes.keys().filter(|volume| kept.is_none_or(|kept| !kept.contains_key(*volume)));
            self.discarded.extend(lost.cloned());
        }
        if let Some(reserved) = reserved {
            self.reservations.insert(id.clone(), reserved);
        }
    }

    /// Counts anew what it has, after its description or its reservations changed.
    pub(crate) fn count_total(&mut self) {
        let reservations = self.reservations.values().map(|reserved| &*reserved.info);
        self.total = ReservationInfo::apply(&self.info.resources, reservations);
    }

    /// All it would have if the reservation of this id were this one, or none.
    pub(crate) fn total_with(&self, id: &ReservationId, changed: Option<&ReservationInfo>) -> Resources {
        let mut reservations: BTreeMap<&ReservationId, &ReservationInfo> =
            self.reservations.iter().map(|(id, reserved)| (id, &*reserved.info)).collect();
        match changed {
            Some(changed) => reservations.insert(id, changed),
            None => reservations.remove(id),
        };
        ReservationInfo::apply(&self.info.resources, reservations.into_values())
    }

    /// What neither its tasks nor its executors use.
    pub(crate) fn unused(&self) -> Resources {
        unused(&self.total, &self.used).minus(&self.borrowed.among(&self.total))
    }

    /// Resources of the agent that may be offered now.
    pub(crate) fn offerable(&self) -> Resources {
        self.offerable_of(&self.unused()).minus(&self.kept)
    }

    /// Whether the task has been told to stop. A new leader only knows that from its state.
    pub(crate) fn is_stopping(&self, key: &TaskKey, task: &crate::tasks::Task) -> bool {
        task.state() == proto_types::TaskState::Killing || self.kills.contains_key(key)
    }

    pub(crate) fn free_and_kept(&self) -> Resources {
        self.offerable_of(&self.unused)
    }

    pub(crate) fn is_open_to(&self, framework: &FrameworkId) -> bool {
        self.may_be_offered() && self.reserved_for.as_ref().is_none_or(|(owner, _)| owner == framework)
    }

    fn offerable_of(&self, unused: &Resources) -> Resources {
        if !self.may_be_offered() {
            return Resources::default();
        }
        let free = unused.minus(&self.offered);
        if self.disk_full { free.iter().filter(|resource| !is_plain_disk(resource)).cloned().collect() } else { free }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.active_tasks + self.lost_tasks == 0 && self.orphans.is_empty()
    }

    /// Whether its resources may be offered and used: it is there, and no operator wants it otherwise.
    pub(crate) fn may_be_offered(&self) -> bool {
        self.state == AgentState::Connected && self.duty == AdminState::Active
    }

    /// Whether its resources count as the cluster's.
    pub(crate) fn counts(&self) -> bool {
        matches!(self.state, AgentState::Connected | AgentState::Disconnected)
    }

    /// The filter that keeps `resources` from the framework.
    pub(crate) fn filtered(&self, framework: &FrameworkId, role: &Role, resources: &Resources) -> Option<&Filter> {
        self.filters.get(&(framework.clone(), role.clone())).filter(|filter| filter.refused.contains(resources))
    }

    pub(crate) fn view(&self) -> AgentView {
        AgentView {
            info: Arc::clone(&self.info),
            state: self.state,
            since: self.since,
            reservations: self.reservations.values().map(|reserved| Arc::clone(&reserved.info)).collect(),
            duty: self.duty,
            disk_full: self.disk_full,
            silent_since: self.liveness.silent_since,
            unavailability: self.unavailability,
            used: self.used.clone(),
            offered: self.offered.clone(),
            tasks: self.active_tasks + self.lost_tasks,
            principal: self.principal.clone(),
        }
    }
}

impl Agents {
    pub(crate) fn get(&self, id: &AgentId) -> Option<&Agent> {
        self.by_id.get(id)
    }

    /// See [`Table::select`].
    pub(crate) fn select(&mut self, handle: Handle) {
        self.by_id.select(handle);
    }

    pub(crate) fn change(&mut self, id: &AgentId) -> Option<&mut Agent> {
        let agent = self.by_id.get_mut(id)?;
        self.touched.insert(id.clone());
        Some(agent)
    }

    /// The agent, for a change that its view doesn't show.
    pub(crate) fn change_unseen(&mut self, id: &AgentId) -> Option<&mut Agent> {
        self.by_id.get_mut(id)
    }

    /// Whether some agent of the registry still has time to return to this master.
    pub(crate) fn are_awaited(&self) -> bool {
        self.unregistered.iter().filter_map(|id| self.get(id)).any(|agent| agent.state == AgentState::Recovered)
    }

    /// Whether tasks may run on some agent that this master does not know of.
    pub(crate) fn may_hold_unknown_tasks(&self) -> bool {
        !self.unregistered.is_empty()
    }

    pub(crate) fn insert(&mut self, id: AgentId, agent: Agent) {
        self.touched.insert(id.clone());
        self.unregistered.insert(id.clone());
        self.by_id.insert(id, agent);
    }

    /// Takes the agent out; nobody hears of it any more.
    pub(crate) fn remove(&mut self, id: &AgentId) -> Option<Agent> {
        let agent = self.by_id.remove(id)?;
        self.offerable.remove(id);
        self.dirty.remove(id);
        self.unregistered.remove(id);
        self.draining.remove(id);
        self.gone.remove(&(agent.since, id.clone()));
        self.set_maintenance_times(id, agent.unavailability, None);
        Some(agent)
    }

    pub(crate) fn set_admin_state(&mut self, id: &AgentId, duty: AdminState, by: &Principal) {
        let Some(agent) = self.change(id) else { return };
        let is_news = agent.duty.drain() != duty.drain();
        (agent.duty, agent.admin_state_by) = (duty, by.clone());
        self.notices_due.extend(is_news.then(|| id.clone()));
        if matches!(duty, AdminState::Draining(_)) {
            self.draining.insert(id.clone());
        } else {
            self.draining.remove(id);
        }
    }

    pub(crate) fn set_unavailability(&mut self, id: &AgentId, planned: Option<Unavailability>, by: &Principal) {
        let Some(agent) = self.change(id) else { return };
        let old = std::mem::replace(&mut agent.unavailability, planned);
        agent.unavailability_by = by.clone();
        self.notices_due.extend((old != planned).then(|| id.clone()));
        self.set_maintenance_times(id, old, planned);
    }

    fn set_maintenance_times(&mut self, id: &AgentId, old: Option<Unavailability>, new: Option<Unavailability>) {
        for edge in old.into_iter().flat_map(maintenance_times) {
            self.maintenance.remove(&(edge, id.clone()));
        }
        self.maintenance.extend(new.into_iter().flat_map(maintenance_times).map(|edge| (edge, id.clone())));
    }

    pub(crate) fn end_maintenance(&mut self, id: &AgentId, by: &Principal) {
        self.set_unavailability(id, None, by);
        let began = |agent: &Agent| agent.duty.drain().is_some_and(|drain| drain.maintenance);
        if self.get(id).is_some_and(began) {
            self.set_admin_state(id, AdminState::Active, by);
        }
    }

    /// The agent is gone for good: nothing is wanted of it or planned for it any more.
    pub(crate) fn set_gone(&mut self, id: &AgentId, since: Wall, by: &Principal) {
        let Some(agent) = self.change(id) else { return };
        (agent.state, agent.since, agent.marked_by) = (AgentState::Gone, since, by.clone());
        agent.reservations.clear();
        agent.discarded.clear();
        self.unregistered.remove(id);
        self.gone.insert((since, id.clone()));
        self.set_admin_state(id, AdminState::Active, by);
        self.set_unavailability(id, None, by);
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (&AgentId, &Agent)> {
        self.by_id.iter()
    }

    /// See [`Table::starting_at`].
    pub(crate) fn starting_at(&self, position: usize) -> impl Iterator<Item = (&AgentId, &Agent)> {
        self.by_id.starting_at(position)
    }

    pub(crate) fn by_link(&self, link: LinkId) -> Option<&AgentId> {
        self.links.get(&link)
    }

    pub(crate) fn bind(&mut self, link: LinkId, id: &AgentId) {
        self.unregistered.remove(id);
        self.links.insert(link, id.clone());
    }

    pub(crate) fn unbind(&mut self, link: LinkId) -> Option<AgentId> {
        self.links.remove(&link)
    }

    /// Computes anew what is free on the agent, and marks it for allocation.
    pub(crate) fn account(&mut self, id: &AgentId) {
        self.account_after(id, |agent| agent.unused = agent.unused());
    }

    /// The same after a change of the agent's offers.
    pub(crate) fn account_after(&mut self, id: &AgentId, change: impl FnOnce(&mut Agent)) {
        let Some(agent) = self.by_id.get_mut(id) else { return };
        change(agent);
        self.free.subtract_unreserved(&agent.free);
        agent.free = agent.free_and_kept();
        if !agent.earmarks.is_empty() {
            agent.free.saturating_subtract(&agent.kept);
            self.to_keep.insert(id.clone());
        }
        self.free.add_unreserved(&agent.free);
        self.touched.insert(id.clone());
        if agent.free.is_empty() {
            self.dirty.remove(id);
            return;
        }
        if !std::mem::replace(&mut agent.is_listed, true) {
            self.offerable.insert(id.clone());
        }
        self.mark_for_allocation(id);
    }

    pub(crate) fn mark_for_allocation(&mut self, id: &AgentId) {
        if let Some(handle) = self.by_id.handle(id) {
            self.dirty.insert(id.clone(), handle);
        }
    }

    /// The first agent in a range of ids that has something to offer.
    pub(crate) fn first_offerable(&mut self, range: (Bound<&AgentId>, Bound<&AgentId>)) -> Option<AgentId> {
        loop {
            let id = self.offerable.range::<AgentId, _>(range).next()?.clone();
            match self.by_id.get_mut(&id) {
                Some(agent) if !agent.free.is_empty() => return Some(id),
                Some(agent) => agent.is_listed = false,
                None => {}
            }
            self.offerable.remove(&id);
        }
    }
}

/// When something is to be done about what is planned.
fn maintenance_times(planned: Unavailability) -> impl Iterator<Item = Wall> {
    [planned.start].into_iter().chain(planned.end)
}
