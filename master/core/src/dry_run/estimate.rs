//! Estimates where tasks could move, looking only at their resources. The largest tasks go first, and the agents take
//! turns.
//!
//! Tasks with the same role and the same amounts of resources have the same shape. The tasks of one shape share one
//! search, which does not try an agent again once that agent is too full. So the cost grows with the number of tasks,
//! and not with the number of tasks times the number of agents. A search only visits all agents if a task fits nowhere.

use super::{Move, NoRoom, SimulatedCluster};
use crate::effect::TaskView;
use proto_types::{
    AgentId, Resource, ResourceName, Resources, Role, Scalar, TaskKey,
    resources::{Quantities, Ranges, Value},
};
use std::collections::{BTreeMap, VecDeque};

/// The properties that decide whether a task fits on an agent. For ranges and sets, only the number of items matters,
/// because a replacement task may use other ports.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Shape<'a> {
    needs: Vec<(ResourceName, Scalar)>,
    role: &'a Role,
}

struct Search<'a> {
    simulated: &'a mut SimulatedCluster,
    agents: Vec<AgentId>,
    /// The position of the agent that is tried next.
    turn: usize,
    /// For each role, the largest free amount of each resource on any one agent when [`Search::measure`] last ran. The
    /// real free amounts may be smaller by now, but never larger.
    most: BTreeMap<Role, Quantities>,
}

/// Finds an agent for each task, or the reason why no agent can take the task.
pub(super) fn place(simulated: &mut SimulatedCluster, tasks: BTreeMap<&TaskKey, &TaskView>) -> Vec<Move> {
    let mut moves = Vec::new();
    let mut note = |task: &TaskKey, to| moves.push(Move { task: task.clone(), to, is_estimate: true });
    let mut shapes: BTreeMap<Shape<'_>, Vec<&TaskKey>> = BTreeMap::new();
    for (key, task) in tasks {
        match Shape::of(task) {
            Ok(shape) => shapes.entry(shape).or_default().push(key),
            Err(reason) => note(key, Err(reason)),
        }
    }
    let agents = simulated.free().keys().cloned().collect();
    let mut search = Search { simulated, agents, turn: 0, most: BTreeMap::new() };
    for (shape, tasks) in shapes.iter().rev() {
        let places = search.place(shape, tasks);
        for (task, to) in tasks.iter().zip(places) {
            note(task, to);
        }
    }
    moves
}

impl<'a> Shape<'a> {
    /// Returns the shape of a task, or the reason why the task cannot move at all.
    fn of(task: &'a TaskView) -> Result<Self, NoRoom> {
        let info = task.info.as_ref().ok_or(NoRoom::UnknownResources)?;
        if let Some(volume) = info.own_volumes().chain(info.borrowed_volumes()).next() {
            return Err(NoRoom::Volume { volume: volume.clone(), hostname: task.hostname.clone() });
        }
        Ok(Self { needs: sizes(info.resources.iter()).iter().cloned().collect(), role: &task.role })
    }

    fn fits(&self, free: &Resources) -> bool {
        self.needs.iter().all(|(name, needed)| {
            let sizes = usable(free, self.role)
                .filter(|resource| resource.kind.name == *name)
                .map(|resource| size(&resource.value));
            sizes.sum::<Scalar>() >= *needed
        })
    }

    /// Returns the part of `free` that one task of this shape takes. A task takes reserved resources first.
    fn portion(&self, free: &Resources) -> Resources {
        let mut portion = Resources::default();
        for (name, needed) in &self.needs {
            let mut sources: Vec<&Resource> =
                usable(free, self.role).filter(|resource| resource.kind.name == *name).collect();
            sources.sort_by_key(|source| source.kind.reservation.is_none());
            let mut missing = *needed;
            for source in sources {
                let value = part(&source.value, missing);
                missing = missing.saturating_sub(size(&value));
                portion.add_resource(Resource { kind: source.kind.clone(), value });
            }
        }
        portion
    }

    /// Returns the first resource for which a task of this shape needs more than the amount in `most`.
    fn lacking(&self, most: &Quantities) -> Option<&(ResourceName, Scalar)> {
        self.needs.iter().find(|(name, needed)| most.get(name) < *needed)
    }
}

impl Search<'_> {
    /// Finds agents for `tasks`, which all have this shape. Returns one result for each task.
    fn place(&mut self, shape: &Shape<'_>, tasks: &[&TaskKey]) -> Vec<Result<AgentId, NoRoom>> {
        let is_hopeless = self.most.get(shape.role).is_some_and(|most| shape.lacking(most).is_some());
        let mut untried = if is_hopeless { 0 } else { self.agents.len() };
        let mut places = Vec::new();
        let mut with_room = VecDeque::new();
        while let Some(task) = tasks.get(places.len()) {
            let next = untried.checked_sub(1).map(|rest| {
                untried = rest;
                self.next_agent()
            });
            let Some(agent) = next.or_else(|| with_room.pop_front()) else {
                if !is_hopeless {
                    self.measure(shape.role);
                }
                places.resize(tasks.len(), Err(self.shortage(shape)));
                break;
            };
            let id = &self.agents[agent];
            if let Some(free) = self.simulated.free().get(id).filter(|free| shape.fits(free)) {
                let portion = shape.portion(free);
                places.push(self.simulated.launch(task, shape.role, id, &portion).map(|()| id.clone()));
                with_room.push_back(agent);
            }
        }
        places
    }

    fn next_agent(&mut self) -> usize {
        let agent = self.turn;
        self.turn = (agent + 1) % self.agents.len();
        agent
    }

    /// For each resource, finds the largest amount that any one agent has free for the role. Stores the
    /// result in `most`.
    fn measure(&mut self, role: &Role) {
        let mut most = Quantities::default();
        for free in self.simulated.free().values() {
            for (name, amount) in sizes(usable(free, role)).iter() {
                most.set(name, most.get(name).max(*amount));
            }
        }
        self.most.insert(role.clone(), most);
    }

    fn shortage(&self, shape: &Shape<'_>) -> NoRoom {
        let Some(most) = self.most.get(shape.role).filter(|_| !self.agents.is_empty()) else {
            return NoRoom::NoAgent;
        };
        match shape.lacking(most) {
            Some((name, needed)) => NoRoom::Resource { name: name.clone(), needed: *needed, most: most.get(name) },
            None => NoRoom::Combination(Box::new(shape.needs.iter().cloned().collect())),
        }
    }
}

/// Lists the free resources that a role may use.
///
/// This leaves out reservations with volumes, because they belong to the volume's owner. In the simulated cluster, only
/// those reservations still have an id.
fn usable<'a>(free: &'a Resources, role: &'a Role) -> impl Iterator<Item = &'a Resource> {
    let is_pooled =
        |resource: &Resource| resource.kind.reservation.as_ref().is_none_or(|reservation| reservation.id.is_none());
    free.iter().filter(move |resource| resource.kind.usable_by(role) && is_pooled(resource))
}

fn sizes<'a>(resources: impl Iterator<Item = &'a Resource>) -> Quantities {
    let mut sizes = Quantities::default();
    for Resource { kind, value } in resources {
        sizes.set(&kind.name, sizes.get(&kind.name) + size(value));
    }
    sizes
}

/// Returns the amount of a scalar, or the number of ports or items.
fn size(value: &Value) -> Scalar {
    match value {
        Value::Scalar(amount) => *amount,
        Value::Ranges(ranges) => Scalar::from_units(ranges.count()),
        Value::Set(items) => Scalar::from_units(items.len() as u64),
    }
}

/// Returns a part of `value` whose [`size`] is at most `most`. For ranges and sets, the part consists of the first
/// items.
fn part(value: &Value, most: Scalar) -> Value {
    let mut count = most.milli() / 1000;
    match value {
        Value::Scalar(amount) => Value::Scalar(most.min(*amount)),
        Value::Ranges(ranges) => {
            let cut = ranges.iter().map_while(|(first, last)| {
                let last = last.min(first.saturating_add(count.checked_sub(1)?));
                count -= last - first + 1;
                Some((first, last))
            });
            Value::Ranges(Ranges::new(cut).unwrap_or_default())
        }
        Value::Set(items) => Value::Set(items.iter().take(count as usize).cloned().collect()),
    }
}
