//! Starts an element: assigns resources to its tasks, and stores that before the master gets the launch.

use super::{attempts, successors::ChainHead};
use crate::{
    Batch, Element, Job, Phase,
    scheduler::{nodes::Node, placement::Needs, round::Round},
    tasks::{Attempt, Placement},
};
use batch_api::{ElementId, JobId};
use framework_core::Packing;
use proto_types::{
    Resource, ResourceName, Resources, TaskId,
    resources::{Kind, Quantities, Ranges, Value},
    weight::Weigh,
};
use std::sync::Arc;

/// The nodes of an element whose tasks start together or not at all, by their numbers in the round.
pub(crate) struct Gang(pub(crate) Vec<usize>);

impl Batch {
    /// Begins an element at these places.
    pub(crate) fn launch(
        &mut self,
        round: &mut Round,
        job: &Job,
        id: ElementId,
        needs: &Needs<'_>,
        places: &[(usize, u32)],
        ends_ms: u64,
    ) {
        let key = self.key_for(job.id);
        let mut placements = Vec::new();
        let mut at = Vec::new();
        for (number, (index, tasks)) in (0_u32..).zip(places) {
            let node = &mut round.nodes[*index];
            placements.extend(place_tasks(node, number, *tasks, needs, &key));
            at.resize(placements.len(), *index);
            round.free[*index] = node.packing.left().quantities();
            for one in &mut round.reservations {
                one.reservation.use_up(&node.agent, &needs.amounts_on(&node.info, *tasks), ends_ms);
            }
        }
        let may_have_successors = job.successors() > 0
            && !job.has_grown(id.index)
            && at.iter().all(|index| round.nodes[*index].deadline_ms.is_none());
        let task = self.begin_attempt(round, id, (&placements, &at), key, None);
        if needs.tasks > 1 || job.spec.exclusive {
            places.iter().for_each(|(index, _)| round.nodes[*index].is_taken = true);
            round.gangs.push(Gang(places.iter().map(|(index, _)| *index).collect()));
        } else if let Some((task, placement)) = task.zip(placements.pop()).filter(|_| may_have_successors) {
            round.chain_heads.push(ChainHead { element: id, task, node: at[0], placement });
        }
    }

    /// A new key for an attempt of this job. Empty if no task starts others.
    pub(crate) fn key_for(&self, job: JobId) -> String {
        if self.job(job).is_some_and(|job| job.spec.has_launcher()) { (self.config.key)() } else { String::new() }
    }

    /// Stores a new attempt and adds its tasks to the round, as successors if `chain` names the first task and the
    /// last element of one. `at` has the node of each placement. Returns the id of its last task.
    pub(crate) fn begin_attempt(
        &mut self,
        round: &mut Round,
        id: ElementId,
        (placements, at): (&[Placement], &[usize]),
        key: String,
        chain: Option<(&TaskId, ElementId)>,
    ) -> Option<TaskId> {
        let job = self.view.jobs.get(&id.job)?;
        let first = chain.map(|(first, _)| first);
        let grown = job.has_grown(id.index).then(|| Job { spec: job.spec_of(id.index), ..Job::clone(job) });
        let job = grown.as_ref().unwrap_or(job);
        let with_secrets = job.with_secret_variables();
        let job = with_secrets.as_ref().unwrap_or(job);
        let fresh = Element::new(self.now.wall.0);
        let before = self.element(id).unwrap_or(&fresh);
        let element = Element {
            phase: Phase::Active { ending: None },
            ranks: placements
                .iter()
                .zip(at)
                .map(|(placement, index)| placement.rank(round.nodes[*index].agent.to_string()))
                .collect(),
            key,
            is_successor: first.is_some(),
            ..before.next_attempt(self.view.restore.next_attempt(id.job, before.attempt), self.now.wall.0)
        };
        let key = (self.config.derive_key)(&element.key);
        let address = &self.config.address;
        let grace_seconds = self.view.policy.kill_grace_seconds(&job.spec);
        let attempt = Attempt {
            job,
            id,
            element: &element,
            placements,
            address,
            key: &key,
            grace_seconds,
            lost_after: self.config.lost_after,
            mpi_default: self.view.policy.mpi_default,
        };
        let mut last = None;
        for (mut task, index) in attempt.tasks().zip(at) {
            if let Some(first) = first {
                Arc::make_mut(&mut task).follow(first);
            }
            last = Some(task.id.clone());
            round.nodes[*index].weight += task.weight();
            round.nodes[*index].launched.push(task);
        }
        let attempt = attempts::Attempt { ends_chain: Some(1), ..attempts::Attempt::of(&element, &job.spec) };
        self.record_array_start(id.job);
        self.view.statistics.started += 1;
        self.view.statistics.backfilled += u64::from(round.reservations.iter().any(|one| one.job != id.job));
        self.attempts.insert(id, attempt);
        self.put_element(id, element);
        self.count_begin(id, chain.map(|(_, last)| last));
        // The round goes on with the jobs that may begin now.
        self.update_queue(id.job);
        last
    }
}

/// Takes what tasks need out of what a node has: a placement for each, or one for all that are started by another task.
fn place_tasks(place: &mut Node, node: u32, tasks: u32, needs: &Needs<'_>, key: &str) -> Vec<Placement> {
    let (count, slots) = if needs.needs_port { (1, tasks) } else { (tasks, 1) };
    let needed = unreserved(&needs.amounts_on(&place.info, slots));
    let slots = if needs.spreads_gpus { 1 } else { slots };
    let placement = |_| {
        // It fits, as was found out just before.
        let resources = place.packing.take(&needed).unwrap_or_else(|| needed.clone());
        Placement { node, host: place.info.hostname.clone(), slots, resources, port: None }
    };
    let mut placements: Vec<Placement> = (0..count).map(placement).collect();
    if let Some(first) = placements.first_mut() {
        if needs.needs_port
            && let Some((port, taken)) = take_port(&mut place.packing, key, node)
        {
            first.port = Some(port);
            first.resources.add(&taken);
        }
        if needs.exclusive {
            let rest = unreserved(&place.packing.left().quantities());
            first.resources.add(&place.packing.take(&rest).unwrap_or_default());
        }
    }
    placements
}

/// Takes a port that the attempt's random key selects, so that a port which a foreign program uses does not fail every job.
fn take_port(packing: &mut Packing, key: &str, node: u32) -> Option<(u16, Resources)> {
    /// Only so many of the lowest free ports are candidates.
    const CHOICES: usize = 256;
    let draw = key.bytes().fold(node as usize, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
    let ports: Vec<u64> = packing.left().ports().numbers().take(CHOICES).collect();
    let port = ports[draw.checked_rem(ports.len())?];
    let one = Resource { kind: Kind::plain(ResourceName::Ports), value: Value::Ranges(Ranges::single(port)) };
    Some((u16::try_from(port).ok()?, packing.take(&Resources::from_iter([one]))?))
}

/// Amounts as resources without a reservation.
pub(crate) fn unreserved(amounts: &Quantities) -> Resources {
    amounts.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect()
}
