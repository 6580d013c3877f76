//! The table of all instances, indexed by app, agent and task.

pub(crate) mod consistency;
pub(crate) mod counts;
pub(crate) mod deadlines;

use super::{
    CheckHealth, Counts, Instance, Rules, Transition, TransitionKind, Write,
    status::{duplicates::LastUpdates, recently_ended::Ended},
};
use crate::{
    app::{PathId, Timestamp, UnreachableStrategy},
    events::instance_changed,
    kill::PendingKills,
};
use deadlines::Deadlines;
use imbl::OrdMap;
use proto_types::{AgentId, ReservationId, TaskId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The instances of each app that has any.
pub type ByApp = OrdMap<PathId, OrdMap<TaskId, Arc<Instance>>>;

/// All instances, with what is to be done about them in time.
///
/// A change costs the logarithm of what there is: counts are kept with it, and so are the moments at which unreachable
/// instances are given up and kills repeated.
#[derive(Debug, Clone, Default)]
pub struct Instances {
    by_app: ByApp,
    /// The app and the instance of each task: a pod's instance has several.
    tasks: BTreeMap<TaskId, (PathId, TaskId)>,
    /// The instances on each agent that has any.
    by_agent: BTreeMap<AgentId, BTreeSet<TaskId>>,
    counts: BTreeMap<PathId, Counts>,
    /// The number of instances in each reservation that has any.
    occupants: BTreeMap<ReservationId, u32>,
    pub(super) unreachable: Deadlines,
    /// The strategies of unreachable instances.
    pub(super) strategies: BTreeMap<TaskId, UnreachableStrategy>,
    /// The unreachable instances that only stay until their replacements serve.
    pub(super) overdue: BTreeSet<TaskId>,
    pub(super) kills: PendingKills,
    /// The load balancers that have taken an instance out of use, by their names.
    pub(super) taken_out_by: BTreeMap<TaskId, BTreeSet<String>>,
    pub(super) ended: Ended,
    pub(super) seen: LastUpdates,
}

impl Instances {
    /// The instances of each app. Cloning it costs nothing.
    #[must_use]
    pub const fn by_app(&self) -> &ByApp {
        &self.by_app
    }

    /// The instances of an app, by id.
    pub fn of_app(&self, app: &PathId) -> impl Iterator<Item = &Arc<Instance>> {
        self.by_app.get(app).into_iter().flat_map(OrdMap::values)
    }

    pub fn on_agent(&self, agent: &AgentId) -> impl Iterator<Item = &Arc<Instance>> {
        self.by_agent.get(agent).into_iter().flatten().filter_map(|id| self.get(id))
    }

    /// Notes whether a drain of its agent asks an instance to go.
    pub fn set_draining(&mut self, instance: &Instance, on_draining_agent: bool) {
        self.put(Arc::new(Instance { on_draining_agent, ..instance.clone() }));
    }

    #[must_use]
    pub fn get(&self, id: &TaskId) -> Option<&Arc<Instance>> {
        self.of_task(id).filter(|instance| instance.id == *id)
    }

    #[must_use]
    pub fn of_task(&self, task: &TaskId) -> Option<&Arc<Instance>> {
        let (app, instance) = self.tasks.get(task)?;
        self.by_app.get(app)?.get(instance)
    }

    /// How many an app has, and how they do.
    #[must_use]
    pub fn counts(&self, app: &PathId) -> Counts {
        self.counts.get(app).copied().unwrap_or_default()
    }

    /// Whether an instance uses this reservation.
    #[must_use]
    pub fn occupy(&self, reservation: &ReservationId) -> bool {
        self.occupants.contains_key(reservation)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.counts.values().map(|counts| counts.total as usize).sum()
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_app.is_empty()
    }

    /// Takes in an instance that is about to be launched. It is to be stored before it is.
    ///
    /// It has no say on its health until its checks have spoken, and is ready at once if nobody asks.
    pub fn launched(&mut self, mut instance: Instance, rules: &Rules<'_>, now: Timestamp) -> Transition {
        instance.health = vec![CheckHealth::default(); rules.checks_len()];
        instance.on_draining_agent = false;
        instance.readiness.ready |= !rules.readiness;
        let after = Arc::new(instance);
        self.put(Arc::clone(&after));
        Transition {
            kind: TransitionKind::Changed,
            write: Write::Put,
            events: vec![instance_changed(now, &after)],
            after: Some(Arc::clone(&after)),
            ..Transition::nothing(&after.id, TransitionKind::Changed)
        }
    }

    pub(super) const fn all_counts(&self) -> &BTreeMap<PathId, Counts> {
        &self.counts
    }

    pub(super) fn tasks_len(&self) -> usize {
        self.tasks.len()
    }

    /// Puts an instance in its place.
    pub(super) fn put(&mut self, instance: Arc<Instance>) {
        self.count(&instance, true);
        for task in instance.tasks().chain([&instance.id]) {
            self.tasks.insert(task.clone(), (instance.app.clone(), instance.id.clone()));
        }
        let of_app = self.by_app.entry(instance.app.clone()).or_default();
        match of_app.insert(instance.id.clone(), Arc::clone(&instance)) {
            Some(old) => self.count(&old, false),
            None => drop(self.by_agent.entry(instance.agent.clone()).or_default().insert(instance.id.clone())),
        }
    }

    /// Takes an instance out, with everything that is to be done about it.
    pub(super) fn remove(&mut self, instance: &Instance) {
        if let Some(of_app) = self.by_app.get_mut(&instance.app)
            && let Some(old) = of_app.remove(&instance.id)
        {
            if of_app.is_empty() {
                self.by_app.remove(&instance.app);
            }
            self.count(&old, false);
        }
        for task in instance.tasks().chain([&instance.id]) {
            self.tasks.remove(task);
            self.kills.forget(task);
            self.seen.forget(task);
        }
        if let Some(on_agent) = self.by_agent.get_mut(&instance.agent) {
            on_agent.remove(&instance.id);
            if on_agent.is_empty() {
                self.by_agent.remove(&instance.agent);
            }
        }
        self.taken_out_by.remove(&instance.id);
        self.forget_unreachable(&instance.id);
    }

    fn count(&mut self, instance: &Instance, add: bool) {
        let one = Counts::of(instance);
        let counts = self.counts.entry(instance.app.clone()).or_default();
        counts.count(one, add);
        if counts.total == 0 {
            self.counts.remove(&instance.app);
        }
        if let Some(reservation) = &instance.reservation {
            let occupants = self.occupants.entry(reservation.clone()).or_default();
            *occupants = if add { *occupants + 1 } else { occupants.saturating_sub(1) };
            if *occupants == 0 {
                self.occupants.remove(reservation);
            }
        }
    }
}
