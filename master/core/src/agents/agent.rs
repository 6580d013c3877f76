//! The master's record of one agent.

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
    /// All resources of the agent, with its dynamic reservations applied.
    pub(crate) total: Resources,
    /// The agent's dynamic reservations.
    pub(crate) reservations: BTreeMap<ReservationId, Reserved>,
    /// The destroyed volumes whose data the agent may still have.
    pub(crate) discarded: BTreeSet<VolumeId>,
    /// The volumes that have data but no reservation. The agent has reported them, or had them when it was marked as
    /// gone.
    pub(crate) unreserved: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// Each volume as its last task described it.
    pub(crate) volume_uses: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// The principal that registered `info`.
    pub(crate) principal: Principal,
    pub(crate) state: AgentState,
    pub(crate) since: Wall,
    /// The principal that marked the agent as unreachable or gone.
    pub(crate) marked_by: Principal,
    /// The state that operators have asked for, such as draining.
    pub(crate) duty: AdminState,
    /// The principal that set `duty`.
    pub(crate) admin_state_by: Principal,
    pub(crate) unavailability: Option<Unavailability>,
    /// The principal that planned the maintenance.
    pub(crate) unavailability_by: Principal,
    /// This timer fires at the deadline of the agent's drain.
    pub(crate) drain_timer: Option<TimerKey>,
    pub(crate) link: Option<LinkId>,
    /// The latest format of task descriptions that the agent can read.
    pub(crate) task_format: u32,
    pub(crate) capabilities: Capabilities,
    pub(crate) conditions: Conditions,
    pub(super) copies: Copies,
    /// The last log entry about the agent. Messages about the agent wait until that entry is stored.
    pub(crate) written: Option<LogIndex>,
    /// Whether the agent has registered in this term. Only then does the master know all its tasks.
    pub(crate) known: bool,
    /// The agent's tasks. A task stays here until its end is acknowledged.
    pub(crate) tasks: BTreeSet<TaskKey>,
    /// The number of tasks that use resources.
    pub(crate) active_tasks: u32,
    /// The number of tasks in the state UNREACHABLE.
    pub(crate) lost_tasks: u32,
    /// The tasks that no framework waits for. The agent was told to kill them.
    pub(crate) orphans: BTreeMap<TaskKey, Orphan>,
    pub(crate) executors: BTreeMap<(FrameworkId, ExecutorId), AgentExecutor>,
    /// The tasks of each custom executor on which the agent has not reported yet.
    pub(crate) unreported_launches: BTreeMap<(FrameworkId, ExecutorId), BTreeSet<TaskId>>,
    /// The result of [`Agent::unused`] at the last [`super::Agents::account`]. Offers do not change it.
    pub(crate) unused: Resources,
    pub(crate) used: Resources,
    pub(crate) services: crate::effect::ServiceUse,
    pub(crate) borrowed: Borrowed,
    pub(crate) offered: Resources,
    /// The resources that the agent's earmarks keep. They are not part of `free`.
    pub(crate) kept: Resources,
    pub(crate) free: Resources,
    /// Whether the planner has earmarks on this agent. They must be filled after each change.
    pub(crate) has_earmarks: bool,
    /// The parts of the free resources that are kept for unused guarantees.
    pub(crate) guarantees: Vec<GuaranteePart>,
    /// The framework that has reserved the agent for a period, and the id of its demand.
    pub(crate) reserved_for: Option<(FrameworkId, String)>,
    /// Whether the agent is in [`super::Agents::offerable`].
    pub(super) is_listed: bool,
    /// The outstanding offers, the oldest first.
    pub(crate) offers: SmallVec<OfferId, 1>,
    pub(crate) filters: Map<(FrameworkId, Role), Filter>,
    pub(crate) refusals: Refusals,
    /// The kills whose tasks have not ended yet. The master sends them again when the agent registers.
    pub(crate) kills: BTreeMap<TaskKey, KillPolicy>,
    pub(crate) liveness: Liveness,
}

/// A dynamic reservation.
#[derive(Debug, Clone)]
pub(crate) struct Reserved {
    pub(crate) info: Arc<ReservationInfo>,
    /// The reservation's owner.
    pub(crate) by: Principal,
    /// Whether a scheduler made the reservation, and not an operator. `None` means that this is unknown.
    pub(crate) by_scheduler: Option<bool>,
    /// The framework that made the reservation. That framework may have been removed since.
    pub(crate) framework: Option<FrameworkId>,
}

#[derive(Debug, Default)]
pub(crate) struct Liveness {
    /// The number of the latest ping.
    pub(crate) number: u64,
    pub(crate) unanswered: u32,
    /// When the master first found an earlier ping unanswered as the next one was due.
    pub(crate) silent_since: Option<Wall>,
    pub(crate) timer: Option<TimerKey>,
}

/// The resources of an agent that a framework has declined for a while.
#[derive(Debug)]
pub(crate) struct Filter {
    pub(crate) refused: Resources,
    pub(crate) timer: TimerKey,
    /// Whether the scheduler let the offer expire, instead of declining it.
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
            unreported_launches: BTreeMap::new(),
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

    /// Replaces the reservation with this id, or ends it if `reserved` is `None`. The volumes that it loses are marked
    /// for removal. The caller must call [`Agent::recompute_total`] afterwards.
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

    /// Recomputes `total` after a change of the agent's description or reservations.
    pub(crate) fn recompute_total(&mut self) {
        let reservations = self.reservations.values().map(|reserved| &*reserved.info);
        self.total = ReservationInfo::apply(&self.info.resources, reservations);
    }

    /// Computes the total that the agent would have if `changed` replaced the reservation with this id. `None` stands
    /// for the end of that reservation.
    pub(crate) fn total_with(&self, id: &ReservationId, changed: Option<&ReservationInfo>) -> Resources {
        let mut reservations: BTreeMap<&ReservationId, &ReservationInfo> =
            self.reservations.iter().map(|(id, reserved)| (id, &*reserved.info)).collect();
        match changed {
            Some(changed) => reservations.insert(id, changed),
            None => reservations.remove(id),
        };
        ReservationInfo::apply(&self.info.resources, reservations.into_values())
    }

    /// Computes the resources that no task or executor uses.
    pub(crate) fn unused(&self) -> Resources {
        unused(&self.total, &self.used).minus(&self.borrowed.among(&self.total))
    }

    /// Computes the resources that may be offered now.
    pub(crate) fn offerable(&self) -> Resources {
        self.offerable_of(&self.unused()).minus(&self.kept)
    }

    /// Whether the task has been told to stop. A new leader only learns that from the task's state.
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

    /// Whether the agent's resources may be offered and used. It must be connected, active and not broken.
    pub(crate) fn may_be_offered(&self) -> bool {
        self.state == AgentState::Connected
            && self.duty == AdminState::Active
            && stopping_all_work(&self.conditions.present).is_none()
    }

    /// Whether the agent's resources count towards the cluster's total.
    pub(crate) fn counts(&self) -> bool {
        matches!(self.state, AgentState::Connected | AgentState::Disconnected)
    }

    /// Returns the filter that withholds `resources` from the framework, if there is one.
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
