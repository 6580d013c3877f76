//! The master's record of one agent.

use super::{
    conditions::Conditions, copies::Copies, generation::Generation, gone::GoneCause, unused, volumes::Borrowed,
};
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
    /// The volumes that have data but no reservation. Either the agent has reported these volumes, or they lost their
    /// reservations when the agent was marked as gone.
    pub(crate) unreserved: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// The description of each volume, taken from the last task that used the volume.
    pub(crate) volume_uses: BTreeMap<VolumeId, Arc<VolumeInfo>>,
    /// The principal that registered `info`.
    pub(crate) principal: Principal,
    pub(crate) state: AgentState,
    pub(crate) since: Wall,
    /// The principal that marked the agent as unreachable or gone.
    pub(crate) marked_by: Principal,
    /// Why the agent is gone. This only has a meaning in the state [`AgentState::Gone`].
    pub(crate) gone_cause: GoneCause,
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
    pub(crate) generation: Generation,
    /// The last log entry about the agent. Messages about the agent wait until that entry is stored.
    pub(crate) written: Option<LogIndex>,
    /// Whether the agent has registered in this term. The master knows all of the agent's tasks only if this is true.
    pub(crate) known: bool,
    /// The agent's tasks. A task stays in this set until its scheduler has acknowledged the task's terminal update.
    pub(crate) tasks: BTreeSet<TaskKey>,
    /// The number of tasks that use resources.
    pub(crate) active_tasks: u32,
    /// The number of tasks in the state UNREACHABLE.
    pub(crate) lost_tasks: u32,
    /// The running tasks that no framework expects any more. The master has told the agent to kill them.
    pub(crate) orphans: BTreeMap<TaskKey, Orphan>,
    pub(crate) executors: BTreeMap<(FrameworkId, ExecutorId), AgentExecutor>,
    /// For each custom executor, the launched tasks for which the agent has not sent an update yet.
    pub(crate) unreported_launches: BTreeMap<(FrameworkId, ExecutorId), BTreeSet<TaskId>>,
    /// The cached result of [`Agent::unused`], which [`super::Agents::account`] updates. Offered resources
    /// count as unused.
    pub(crate) unused: Resources,
    pub(crate) used: Resources,
    pub(crate) services: crate::effect::ServiceUse,
    pub(crate) borrowed: Borrowed,
    pub(crate) offered: Resources,
    /// The resources that the master keeps on this agent for tasks that wait to be launched. These resources are not
    /// part of `free`.
    pub(crate) kept: Resources,
    pub(crate) free: Resources,
    /// Whether the agent has earmarks. An earmark collects resources for a waiting task as they become free.
    ///
    /// Whenever such an agent changes, its earmarks take free resources before the master offers the rest.
    pub(crate) has_earmarks: bool,
    /// The resources that this agent keeps free for unused guarantees, by role.
    pub(crate) guarantees: Vec<GuaranteePart>,
    /// The framework that has reserved the whole agent for a period, and the id of the demand that made the
    /// reservation.
    pub(crate) reserved_for: Option<(FrameworkId, String)>,
    /// Whether the agent is in [`super::Agents::offerable`].
    pub(super) is_listed: bool,
    /// The outstanding offers, the oldest first.
    pub(crate) offers: SmallVec<OfferId, 1>,
    pub(crate) filters: Map<(FrameworkId, Role), Filter>,
    pub(crate) refusals: Refusals,
    /// The tasks that the master has told the agent to kill, and that have not ended yet. The master sends these kills
    /// again when the agent registers again.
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
    /// The framework that made the reservation. The framework may no longer exist.
    pub(crate) framework: Option<FrameworkId>,
}

#[derive(Debug, Default)]
pub(crate) struct Liveness {
    /// The number of the latest ping.
    pub(crate) number: u64,
    pub(crate) unanswered: u32,
    /// When the agent fell silent. That is the first time at which a ping was due while an earlier ping was
    /// still unanswered.
    pub(crate) silent_since: Option<Wall>,
    pub(crate) timer: Option<TimerKey>,
}

/// Resources of an agent that a framework has declined. The master does not offer them to that framework
/// until the timer fires.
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
            gone_cause: GoneCause::Operator,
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
            generation: Generation::default(),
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

    /// Replaces the reservation `id`, or ends it if `reserved` is `None`. Marks a volume for removal if the old
    /// reservation has the volume and the new one does not. The caller must call [`Agent::recompute_total`] afterwards.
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

    /// Computes the total resources that the agent would have if `changed` replaced the reservation `id`. If `changed`
    /// is `None`, computes the total without that reservation.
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

    /// Whether the task has been told to stop. This also checks for the state KILLING, because a new leader has no
    /// record of the previous leader's kills.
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

    /// Whether the agent has persistent volumes, with or without a reservation.
    pub(super) fn has_volumes(&self) -> bool {
        !self.unreserved.is_empty() || self.reservations.values().any(|reserved| !reserved.info.volumes.is_empty())
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.active_tasks + self.lost_tasks == 0 && self.orphans.is_empty()
    }

    /// Whether the agent's resources may be offered and used. The agent must be connected and in service, and its
    /// machine must have no fault that stops all work.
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
            conditions: match self.state {
                AgentState::Connected => self.conditions.present.clone(),
                AgentState::Gone => Vec::new(),
                // The refusal of an old copy may be the reason why the agent is away.
                _ => Vec::from_iter(self.copies.condition().cloned()),
            },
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
