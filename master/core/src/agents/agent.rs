//! What the master knows about one agent.

use super::{conditions::Conditions, copies::Copies, unused, volumes::Borrowed};
use crate::{
    allocator::Refusals,
    demands::guarantees::GuaranteePart,
    effect::{AgentState, AgentView, LogIndex, VolumeDetails},
    input::LinkId,
    state::{collections::Map, timers::TimerKey},
    tasks::orphans::Orphan,
};
use proto_types::{
    AgentInfo, ExecutorId, FrameworkId, KillPolicy, OfferId, Principal, ReservationId, ReservationInfo, Resources,
    Role, TaskId, TaskKey, VolumeId, VolumeInfo,
    agent::{AdminState, Unavailability},
    capabilities::Capabilities,
    condition::stopping_all_work,
    link::AgentExecutor,
    time::Wall,
};
use smallvec::SmallVec;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug)]
pub(crate) struct Agent {
    pub(crate) info: Arc<AgentInfo>,
    /// All it has, with what is reserved at run time marked so.
    pub(crate) total: Resources,
    /// What is reserved on it at run time.
    pub(crate) reservations: BTreeMap<ReservationId, Reserved>,
    /// Volumes that are no more, and whose data it may still have.
    pub(crate) discarded: BTreeSet<VolumeId>,
    /// Volumes with data but without a reservation: those that it reported, or those that it had when it became gone.
    pub(crate) unreserved: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// Its volumes as the last tasks had them.
    pub(crate) volume_uses: BTreeMap<VolumeId, Arc<VolumeInfo>>,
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
    pub(crate) conditions: Conditions,
    pub(super) copies: Copies,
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
    /// The result of [`Agent::unused`] at the last [`super::Agents::account`]. Offers come and go without changing it.
    pub(crate) unused: Resources,
    pub(crate) used: Resources,
    pub(crate) services: crate::effect::ServiceUse,
    pub(crate) borrowed: Borrowed,
    pub(crate) offered: Resources,
    /// What its earmarks keep. It is not free.
    pub(crate) kept: Resources,
    pub(crate) free: Resources,
    /// Whether the planner has earmarks here, which must be filled after each change.
    pub(crate) has_earmarks: bool,
    /// The parts of its free resources in which unused guarantees are kept.
    pub(crate) guarantees: Vec<GuaranteePart>,
    /// The framework that has reserved it for a period, and the id of that demand.
    pub(crate) reserved_for: Option<(FrameworkId, String)>,
    /// Whether it is in [`super::Agents::offerable`].
    pub(super) is_listed: bool,
    /// Oldest first.
    pub(crate) offers: SmallVec<OfferId, 1>,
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
    /// Its owner.
    pub(crate) by: Principal,
    /// Whether a scheduler has made it, instead of an operator. None: unknown.
    pub(crate) by_scheduler: Option<bool>,
    /// The framework that has made it. It may have ended since.
    pub(crate) framework: Option<FrameworkId>,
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
            unreserved: BTreeMap::new(),
            volume_uses: BTreeMap::new(),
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
            conditions: Conditions::default(),
            copies: Copies::default(),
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
            services: crate::effect::ServiceUse::default(),
            borrowed: Borrowed::default(),
            offered: Resources::default(),
            kept: Resources::default(),
            free: Resources::default(),
            has_earmarks: false,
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
            self.volume_uses.retain(|volume, _| !self.discarded.contains(volume));
        }
        if let Some(reserved) = reserved {
            self.unreserved.retain(|volume, _| !reserved.info.volumes.contains_key(volume));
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
        self.may_be_offered()
            && !self.conditions.ignored_by.contains(framework)
            && self.reserved_for.as_ref().is_none_or(|(owner, _)| owner == framework)
    }

    fn offerable_of(&self, unused: &Resources) -> Resources {
        if !self.may_be_offered() {
            return Resources::default();
        }
        unused.minus(&self.offered)
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.active_tasks + self.lost_tasks == 0 && self.orphans.is_empty()
    }

    /// Whether its resources may be offered and used: it is there, it works, and no operator wants it otherwise.
    pub(crate) fn may_be_offered(&self) -> bool {
        self.state == AgentState::Connected
            && self.duty == AdminState::Active
            && stopping_all_work(&self.conditions.present).is_none()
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
            volume_details: VolumeDetails {
                unreserved: self.unreserved.values().cloned().collect(),
                removing: self.discarded.iter().cloned().collect(),
                last_uses: self.volume_uses.clone(),
                borrowed: self.borrowed.ids().cloned().collect(),
                reserved_by: self.reservations.iter().map(|(id, reserved)| (id.clone(), reserved.by.clone())).collect(),
            },
            duty: self.duty,
            conditions: if self.state == AgentState::Connected { self.conditions.present.clone() } else { Vec::new() },
            conditions_since: self.conditions.since,
            silent_since: self.liveness.silent_since,
            unavailability: self.unavailability,
            used: self.used.clone(),
            services: self.services.clone(),
            offered: self.offered.clone(),
            tasks: self.active_tasks + self.lost_tasks,
            principal: self.principal.clone(),
            capabilities: self.capabilities,
        }
    }
}
