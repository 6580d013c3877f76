//! Asks the master to give the room of preempted jobs to the jobs that have preempted them.

use super::layout::{Place, at_places, largest};
use crate::Batch;
use proto_types::demand::Demand;
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

impl Batch {
    pub(super) fn demands_of_preemptors(&self) -> Vec<Demand> {
        let mut demands = self.claimed_room();
        let mut seen = BTreeSet::new();
        for demand in &mut demands {
            for (agent, tasks) in demand.agents.iter().filter_map(|id| self.preemptions.victims.get_key_value(id)) {
                // The master adds up the replaced tasks of all demands, so one task is enough to name a shared agent.
                let count = if seen.insert(agent) { tasks.len() } else { 1 };
                demand.replaces.extend(tasks.iter().take(count).cloned());
            }
        }
        demands
    }

    /// The single tasks of an array form one demand, because any of them may take the first room.
    fn claimed_room(&self) -> Vec<Demand> {
        let mut demands = BTreeMap::new();
        for claim in self.open_claims() {
            let Some(job) = self.job(claim.element.job) else { continue };
            let places = claim
                .agents
                .iter()
                .filter_map(|(id, tasks)| Some(Place { id, info: self.known_agents.get(id)?, tasks: *tasks }));
            let Some(mut demand) = at_places(&job.spec_of(claim.element.index), &places.collect::<Vec<_>>()) else {
                continue;
            };
            let title = if demand.all_at_once { job.title(claim.element.index) } else { job.id.to_string() };
            demand.id = format!("preempting job {title}");
            demand.owner = super::owner_of(job);
            match demands.entry(title) {
                Entry::Vacant(entry) => _ = entry.insert(demand),
                Entry::Occupied(entry) => {
                    let all = entry.into_mut();
                    all.count += 1;
                    all.resources = largest([all.resources.clone(), demand.resources]);
                    all.agents.extend(demand.agents);
                }
            }
        }
        demands.into_values().collect()
    }
}
