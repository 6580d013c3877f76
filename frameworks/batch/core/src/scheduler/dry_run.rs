//! Dry runs: where running jobs would start again if some agents were taken away.

use super::{
    eligible::reservations_admit,
    maintenance::Maintenance,
    placement::{Needs, NodeResources, Shape, is_whole},
};
use crate::{Element, Job, Phase, View, tasks::launch::unreserved};
use batch_api::{ElementId, Ending, RankId};
use durable_core::dry_run::{Scenario, TaskOutcome, TaskOutcomes};
use framework_core::Packing;
use proto_types::{AgentId, AgentInfo, Offer, Resources, Role, resources::Quantities, time::Wall, wording::count};
use std::{cmp::Reverse, collections::BTreeSet, sync::Arc};

/// An agent that stays.
struct RemainingAgent {
    agent: AgentId,
    info: Arc<AgentInfo>,
    packing: Packing,
    free: Quantities,
}

/// The agents that stay, and the shapes for which they have no more room.
struct Simulation<'a> {
    places: Vec<RemainingAgent>,
    unplaceable: BTreeSet<&'a Shape>,
    view: &'a View,
    maintenance: Maintenance,
    now_ms: u64,
}

impl View {
    /// What would become of every task of the elements that have a task on the missing agents. Higher priorities choose
    /// first. Waiting jobs, which might take the room before them, are left out.
    #[must_use]
    pub fn dry_run(&self, mut scenario: Scenario, role: &Role, now: Wall) -> TaskOutcomes {
        let Some(framework) = &self.framework else { return TaskOutcomes::new() };
        let mut hit = self.elements_on(&scenario.without);
        hit.sort_by_key(|(job, ..)| Reverse(job.spec.priority));
        for (job, _, element) in hit.iter().filter(|(_, _, element)| !element.waits_on_agent()) {
            release(&mut scenario, job, element);
        }
        let offers = scenario.offers(framework, role);
        let mut maintenance = Maintenance::default();
        offers.iter().for_each(|offer| maintenance.offered(offer));
        let places = offers.iter().map(RemainingAgent::of).collect();
        let mut simulation =
            Simulation { places, unplaceable: BTreeSet::new(), view: self, maintenance, now_ms: now.0 };
        let mut outcomes = TaskOutcomes::new();
        for (job, index, element) in hit {
            let ranks = (0_u32..).take(element.ranks.len());
            let id = |rank| RankId { element: ElementId { job: job.id, index }, attempt: element.attempt, rank };
            outcomes.extend(
                ranks.map(|rank| id(rank).task(job.spec.array.is_some())).zip(simulation.outcomes(job, index, element)),
            );
        }
        outcomes
    }

    /// The active elements with a task on one of these agents, with their jobs and indices.
    fn elements_on(&self, agents: &BTreeSet<AgentId>) -> Vec<(&Job, u32, &Element)> {
        let agents: BTreeSet<&str> = agents.iter().map(AgentId::as_str).collect();
        let running = self.unended().filter(|job| job.tally.active > 0);
        let elements = running.flat_map(|job| job.elements.iter().map(move |(index, one)| (job, *index, &**one)));
        let is_hit = |element: &Element| element.ranks.iter().any(|rank| agents.contains(rank.agent.as_str()));
        elements.filter(|(_, _, element)| element.is_active() && is_hit(element)).collect()
    }
}

/// Frees what an element has on the agents that stay, because all its tasks end together.
fn release(scenario: &mut Scenario, job: &Job, element: &Element) {
    let needs = Needs::of(&job.spec);
    for rank in &element.ranks {
        let Some(agent) = scenario.agents.get_mut(rank.agent.as_str()) else { continue };
        match job.spec.exclusive {
            true => agent.free = agent.info.resources.clone(),
            false => agent.free.add(&unreserved(&needs.amounts_on(&agent.info, rank.pieces(&job.spec)))),
        }
    }
}

impl RemainingAgent {
    fn of(offer: &Offer) -> Self {
        let packing = Packing::new(offer);
        let free = packing.left().quantities();
        Self { agent: offer.agent.clone(), info: Arc::clone(&offer.agent_info), packing, free }
    }

    /// Takes the resources of so many pieces.
    fn take(&mut self, needs: &Needs<'_>, pieces: u32) -> Resources {
        let needed = if needs.exclusive { self.free.clone() } else { needs.amounts_on(&self.info, pieces) };
        let taken = self.packing.take(&unreserved(&needed)).unwrap_or_default();
        self.free = self.packing.left().quantities();
        taken
    }
}

impl<'a> Simulation<'a> {
    /// The outcome for each task of an element.
    fn outcomes(&mut self, job: &'a Job, index: u32, element: &Element) -> Vec<TaskOutcome> {
        let same = |outcome: TaskOutcome| vec![outcome; element.ranks.len()];
        let unplaceable = |why: &str| same(TaskOutcome::Unplaceable(format!("job {} {why}", job.id)));
        match element.phase {
            Phase::Active { ending: Some(Ending::Cancelled) } => return same(TaskOutcome::Unneeded),
            _ if element.waits_on_agent() => return same(TaskOutcome::Unneeded),
            Phase::Active { ending: None } if !job.spec.requeue => {
                return unplaceable("may not be requeued, so it would end as NODE_FAIL");
            }
            _ if job.is_held(index) => return unplaceable("is held, so it would wait until it is released"),
            _ => {}
        }
        let needs = Needs::of(&job.spec);
        let Some(spread) = self.place(job, &needs) else {
            let agents = count(self.places.len() as u64, "remaining agent");
            let constrained = if job.spec.constraints.is_empty() { "" } else { " within its constraints" };
            let maintenance = self.maintenance.explain(job, self.now_ms).map(|why| format!("; {why}"));
            let needs = job.needs();
            let maintenance = maintenance.unwrap_or_default();
            return unplaceable(&format!("needs {needs}, and has no room on the {agents}{constrained}{maintenance}"));
        };
        let mut outcomes = Vec::new();
        for (at, pieces) in spread {
            let place = &mut self.places[at];
            let (tasks, each) = if needs.needs_port { (1, pieces) } else { (pieces, 1) };
            outcomes.extend((0..tasks).map(|_| TaskOutcome::Moves(place.agent.clone(), place.take(&needs, each))));
        }
        // One task stands for all pieces on its agent, so the element may now have fewer tasks.
        outcomes.resize(element.ranks.len(), TaskOutcome::Unneeded);
        outcomes
    }

    /// How many pieces go to which place.
    fn place(&mut self, job: &'a Job, needs: &Needs<'_>) -> Option<Vec<(usize, u32)>> {
        if self.unplaceable.contains(&*job.shape) {
            return None;
        }
        let mut fits = Vec::new();
        for (at, RemainingAgent { agent, info, free, .. }) in self.places.iter().enumerate() {
            let is_open = self.maintenance.admits(agent, &job.spec, self.now_ms)
                && job.spec.partition().is_none_or(|name| self.view.in_partition(name, info))
                && reservations_admit(&self.view.policy, &job.spec, info, self.now_ms);
            let fit =
                if is_open { needs.fits(&NodeResources { info, free, is_whole: is_whole(info, free) }) } else { 0 };
            fits.push((at, fit));
            if needs.nodes.is_none() && fit >= needs.tasks {
                break;
            }
        }
        let spread = needs.place(&fits, self.places.iter().take(fits.len()).map(|place| &*place.info));
        if spread.is_none() {
            self.unplaceable.insert(&job.shape);
        }
        spread
    }
}
