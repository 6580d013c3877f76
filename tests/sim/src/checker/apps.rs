//! The invariants of marathon-lite.

use super::{Checker, invariants::Invariant};
use crate::{
    durable::users::Definition,
    kernel::hosts::{AgentIndex, SchedulerIndex},
    world::World,
};
use durable_core::Effect;
use marathon_lite_core::{
    app::PathId,
    instances::{Instance, app_of},
    run_spec::RunSpec,
    scheduler::{Body, RequestId, View},
};
use proto_types::{ReservationId, ReservationInfo, TaskId, TaskKey, VolumeId, VolumeInfo, scheduling::Acceptance};
use std::collections::{BTreeMap, BTreeSet};

/// What users asked of marathon-lite, and what its instances did.
#[derive(Debug, Default)]
pub struct AppHistory {
    /// How many changes were acknowledged.
    pub changes: u64,
    /// The definitions that each app may have: the last acknowledged one, and later ones that were not refused. None
    /// means that the app does not exist.
    possible: BTreeMap<PathId, BTreeMap<RequestId, Option<Definition>>>,
    /// How many instances have had to outlast a restore.
    pub protected_instances: usize,
    /// Those that have to do so now.
    pub(super) protected: BTreeSet<TaskId>,
    /// The command of every task that was launched.
    commands: BTreeMap<TaskId, String>,
    /// The instances with a readiness check that have not passed it yet.
    pub unready: BTreeSet<TaskId>,
    /// The volumes that tasks have had, by their reservations.
    used_volumes: BTreeMap<ReservationId, BTreeSet<VolumeId>>,
    /// The instances that passed a probe at some time.
    passed: BTreeSet<TaskId>,
    /// The instances that passed the last probe of a scheduler.
    passing: BTreeSet<(SchedulerIndex, TaskId)>,
}

impl AppHistory {
    /// Whether an instance passed a probe at some time.
    #[must_use]
    pub fn has_passed(&self, instance: &TaskId) -> bool {
        self.passed.contains(instance)
    }

    /// Whether a task belongs to a version that passes health checks.
    #[must_use]
    pub fn can_serve(&self, task: &TaskId) -> bool {
        self.commands.get(task).is_some_and(|command| Definition::serves(command))
    }

    /// The command with which a task was launched.
    pub(crate) fn command_of(&self, task: &TaskId) -> Option<&str> {
        self.commands.get(task).map(String::as_str)
    }

    /// The changes since the backup are lost on purpose.
    pub(super) fn restored(&mut self, view: &View, protected: BTreeSet<TaskId>) {
        for (id, possible) in &mut self.possible {
            *possible = [(RequestId(0), Definition::find(view, id))].into();
        }
        self.protected_instances += protected.len();
        self.protected = protected;
    }

    /// The first app whose definition in this view is older than an acknowledged one.
    fn first_lost(&self, view: &View) -> Option<String> {
        self.possible.iter().find_map(|(id, possible)| {
            let found = Definition::find(view, id);
            (!possible.values().any(|one| *one == found)).then(|| format!("{id} is {found:?}, not one of {possible:?}"))
        })
    }
}

impl Checker {
    /// A user asks for this definition of an app, or for its deletion.
    pub fn app_requested(&mut self, request: RequestId, id: PathId, wanted: Option<Definition>) {
        if wanted.is_none() {
            self.traffic.app_deleted(&id);
        }
        self.apps.possible.entry(id).or_insert_with(|| [(RequestId(0), None)].into()).insert(request, wanted);
    }

    /// marathon-lite has answered a request.
    pub fn app_request_answered(&mut self, request: RequestId, is_done: bool) {
        let Some(possible) = self.apps.possible.values_mut().find(|all| all.contains_key(&request)) else { return };
        possible.retain(|other, _| if is_done { *other >= request } else { *other != request });
        self.apps.changes += u64::from(is_done);
    }

    /// A new leader has read the store.
    pub fn marathon_recovered(&mut self, view: &View) {
        if let Some(detail) = self.apps.first_lost(view) {
            self.violate(Invariant::NoAcknowledgedAppIsLost, detail);
        }
    }

    /// marathon-lite asks for tasks.
    pub fn marathon_launches(&mut self, acceptance: &Acceptance) {
        for task in acceptance.launches.iter().flat_map(|launch| &launch.tasks) {
            if self.apps.commands.insert(task.id.clone(), task.command.value.trim().to_owned()).is_some() {
                self.violate(Invariant::TaskIdsNeverRepeat, format!("{} is launched again", task.id));
            }
            self.stack_launches(task);
            if app_of(&task.id).is_some_and(|app| Definition::has_readiness_check(&app)) {
                self.apps.unready.insert(task.id.clone());
            }
            for VolumeInfo { id, reservation, .. } in VolumeInfo::of_task(task) {
                if let Some(reservation) = reservation {
                    self.apps.used_volumes.entry(reservation).or_default().insert(id);
                }
            }
        }
    }

    /// marathon-lite changes a reservation, or gives it back. No user ever asks for data to be removed.
    pub fn marathon_reserves(&mut self, reservation: &ReservationId, info: Option<&ReservationInfo>) {
        let mut used = self.apps.used_volumes.get(reservation).into_iter().flatten();
        if let Some(lost) = used.find(|volume| info.is_none_or(|info| !info.volumes.contains_key(*volume))) {
            let detail = format!("{lost} has data, and would be removed");
            self.violate(Invariant::AnAppKeepsItsData, detail);
        }
    }

    /// A scheduler has probed an instance. Returns whether the result differs from its previous one.
    pub fn instance_probed(&mut self, index: SchedulerIndex, instance: &TaskId, passes: bool) -> bool {
        if !passes {
            return self.apps.passing.remove(&(index, instance.clone()));
        }
        self.apps.passed.insert(instance.clone());
        self.apps.passing.insert((index, instance.clone()))
    }

    /// marathon-lite has reacted to an input. If it kills a healthy instance, enough healthy ones must remain.
    /// A deployment or a drain that finds no room may stop an instance first, unless the world always has room.
    pub fn marathon_decides(
        &mut self,
        index: SchedulerIndex,
        (before, after): (&View, &View),
        effects: &[Effect<Body>],
        has_room: bool,
    ) {
        let killed = effects.iter().filter_map(|effect| match effect {
            Effect::Do { action: Body::Kill(task, _), .. } => Some(task),
            _ => None,
        });
        let killed: BTreeSet<&TaskId> = killed.collect();
        for id in killed.iter().filter_map(|task| app_of(task)).collect::<BTreeSet<PathId>>() {
            let (Some(spec), Some(instances)) = (RunSpec::find(&after.root, &id), after.instances.get(&id)) else {
                continue;
            };
            let earlier = |one: &Instance| before.instances.get(&id).and_then(|all| all.get(&one.id)).cloned();
            let was_staying = |one: &&Instance| earlier(one).is_some_and(|one| !one.is_going());
            let running = instances.values().map(|one| &**one).filter(|one| one.runs()).filter(was_staying);
            let (victims, others): (Vec<_>, Vec<_>) =
                running.partition(|one| one.tasks().any(|task| killed.contains(task)));
            let served = |one: &Instance| earlier(one).is_some_and(|one| one.serves());
            let is_passing = |one: &&&Instance| {
                served(one) && (spec.is_pod() || self.apps.passing.contains(&(index, one.id.clone())))
            };
            let Some(victim) = victims.iter().find(is_passing) else { continue };
            let works = |one: &Instance| self.apps.has_passed(&one.id) && !self.apps.unready.contains(&one.id);
            let left = others.iter().filter(|one| spec.is_pod() || works(one)).count();
            let minimum = Definition::healthy_minimum(&id, spec.instances());
            let may_lack_room =
                !has_room && (makes_room(after, &id) || victims.iter().any(|one| one.on_draining_agent));
            if left < minimum && !may_lack_room {
                let detail = format!("{index} kills {}, which leaves {left} healthy of at least {minimum}", victim.id);
                self.violate(Invariant::MinimumHealthCapacityIsKept, detail);
            }
        }
    }
}

/// Whether a deployment stops old instances first because no agent has room for a new one.
fn makes_room(view: &View, id: &PathId) -> bool {
    let open = view.deployment_of(id).and_then(|deployment| deployment.progress.open(id));
    open.is_some_and(|open| open.room_made.is_some())
}

/// The tasks of marathon-lite that really run, by app or pod.
pub(crate) fn running_by_app(world: &World) -> BTreeMap<PathId, Vec<(AgentIndex, &TaskKey)>> {
    let mut running: BTreeMap<PathId, Vec<_>> = BTreeMap::new();
    for (index, agent) in world.agents.iter().enumerate() {
        for key in agent.machine.running() {
            if let Some(app) = app_of(&key.task) {
                running.entry(app).or_default().push((AgentIndex(index as u32), key));
            }
        }
    }
    running
}

pub(super) fn no_acknowledged_app_is_lost(world: &World) -> Option<String> {
    world.checker.apps.first_lost(world.marathon()?.1)
}

pub(super) fn every_app_has_its_instances(world: &World) -> Option<String> {
    let history = &world.checker.apps;
    if history.possible.is_empty() {
        return None;
    }
    let Some((_, view)) = world.marathon() else { return Some("marathon-lite has no leader".to_owned()) };
    let running = running_by_app(world);
    history.possible.keys().find_map(|id| {
        if let Some(deployment) = view.deployment_of(id) {
            return Some(format!("deployment {} of {id} has not ended", deployment.id));
        }
        let definition = Definition::find(view, id);
        let tasks = RunSpec::find(&view.root, id).map_or(0, |spec| spec.tasks() * spec.instances() as usize);
        let wanted = vec![definition.as_ref().map(|definition| &definition.command); tasks];
        let found: Vec<_> =
            running.get(id).into_iter().flatten().map(|(_, key)| history.commands.get(&key.task)).collect();
        let shown = view.instances.get(id).into_iter().flat_map(|all| all.values());
        let shown: Vec<bool> = shown.flat_map(|one| one.tasks().map(move |_| one.serves())).collect();
        (found != wanted || shown != vec![true; tasks])
            .then(|| format!("{id} is {definition:?}; {found:?} run, and the health of those shown is {shown:?}"))
    })
}
