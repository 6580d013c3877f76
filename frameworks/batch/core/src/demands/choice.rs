//! Chooses the agents of a gang whose demand must name them.
//!
//! The master keeps no room on agents that services fill, and the framework cannot see services. So a gang tries other
//! agents until an offer shows that room is kept for it.

use super::layout::Place;
use crate::{Batch, scheduler::placement::Needs};
use proto_types::{AgentId, time::Monotonic};
use std::{
    collections::BTreeSet,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    time::Duration,
};

/// How long a gang waits for its first kept room.
const TRY_FOR: Duration = Duration::from_secs(30);
/// How long it stays after an offer of kept room. Such room is not offered while it is lent.
const STAY_FOR: Duration = Duration::from_secs(3600);

#[derive(Debug, Clone, Default)]
pub(super) struct Choice {
    agents: BTreeSet<AgentId>,
    until: Monotonic,
    attempts: u64,
}

impl Choice {
    pub(super) fn note_kept_room(&mut self, agent: &AgentId, now: Monotonic) {
        if self.agents.contains(agent) {
            self.until = now + STAY_FOR;
        }
    }
}

impl Batch {
    /// The places for the gang's demand. It starts with `best`, its places in an empty cluster.
    pub(super) fn choose_places<'a>(
        &self,
        choice: &mut Choice,
        needs: &Needs<'_>,
        usable: &[Place<'a>],
        best: Vec<Place<'a>>,
    ) -> Vec<Place<'a>> {
        let now = self.now.monotonic;
        let chosen: Vec<Place<'a>> = usable.iter().filter(|one| choice.agents.contains(one.id)).copied().collect();
        let is_held_by_jobs = |one: &Place<'_>| needs.amounts_on(one.info, one.tasks).fits_in(&self.used_on(one.id));
        let places = match place_among(needs, &chosen) {
            Some(places) if now < choice.until => return places,
            Some(places) if places.iter().all(is_held_by_jobs) => places,
            Some(_) => {
                choice.attempts += 1;
                self.other_places(needs, usable, choice.attempts).unwrap_or(best)
            }
            None => best,
        };
        choice.agents = places.iter().map(|one| one.id.clone()).collect();
        choice.until = now + TRY_FOR;
        places
    }

    /// Shuffles the agents, and uses the first that will do. Every other attempt prefers agents that run jobs.
    fn other_places<'a>(&self, needs: &Needs<'_>, usable: &[Place<'a>], attempt: u64) -> Option<Vec<Place<'a>>> {
        let (mut agents, hasher) = (usable.to_vec(), BuildHasherDefault::<DefaultHasher>::default());
        agents.sort_by_cached_key(|one| {
            (attempt % 2 == 1 && self.used_on(one.id).is_empty(), hasher.hash_one((attempt, one.id.as_str())))
        });
        let counts: Vec<usize> = (0..agents.len()).collect();
        agents.truncate(counts.partition_point(|count| place_among(needs, &agents[..*count]).is_none()));
        // The next refresh must find the same layout, and that depends on the order.
        let ids: BTreeSet<&AgentId> = agents.iter().map(|one| one.id).collect();
        place_among(needs, &usable.iter().filter(|one| ids.contains(one.id)).copied().collect::<Vec<_>>())
    }
}

/// Where the tasks would go if these agents were empty.
pub(super) fn place_among<'a>(needs: &Needs<'_>, agents: &[Place<'a>]) -> Option<Vec<Place<'a>>> {
    let fits: Vec<(usize, u32)> = agents.iter().map(|place| place.tasks).enumerate().collect();
    let places = needs.place(&fits, agents.iter().map(|place| place.info))?;
    Some(places.into_iter().map(|(at, tasks)| Place { tasks, ..agents[at] }).collect())
}
