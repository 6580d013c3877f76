//! Places steps on a job's cpus and GPUs. No two steps share one, unless they ask to overlap.

use crate::protocol::messages::{Grant, Share, Wish};
use batch_core::{slurm::Capacity, spec::TASKS_MAX};
use std::{cmp::Reverse, collections::BTreeSet};

/// The cpus and GPUs of a job.
#[derive(Debug, Default)]
pub(super) struct Slots {
    capacities: Vec<Capacity>,
    free: Vec<Free>,
    /// The number of the next step.
    next: u32,
}

/// The unused cpus and GPUs on one agent.
#[derive(Debug, Clone)]
struct Free {
    cpus: BTreeSet<u32>,
    gpus: BTreeSet<u32>,
}

impl Free {
    fn all(capacity: &Capacity) -> Self {
        Self { cpus: (0..capacity.cpus).collect(), gpus: (0..capacity.gpus).collect() }
    }
}

impl Slots {
    /// Slots without any step.
    pub(super) fn new(capacities: Vec<Capacity>) -> Self {
        Self { free: capacities.iter().map(Free::all).collect(), capacities, next: 0 }
    }

    /// Places a step. Returns none if it has to wait for others, and an error with numbers if it can never fit.
    pub(super) fn take(&mut self, wish: &Wish) -> Result<Option<Grant>, String> {
        if wish.tasks > TASKS_MAX {
            return Err(format!("{} tasks exceed the limit of {TASKS_MAX} for one step", wish.tasks));
        }
        let all = self.capacities.iter().map(|one| (one.cpus, one.gpus));
        let alone = self.spread(wish, all).ok_or_else(|| self.refusal(wish))?;
        let free = self.free.iter().map(|one| (one.cpus.len() as u32, one.gpus.len() as u32));
        let Some(counts) = (if wish.overlap { Some(alone) } else { self.spread(wish, free) }) else { return Ok(None) };
        let shares = counts.into_iter().map(|(node, tasks)| {
            let free = if wish.overlap { &mut Free::all(&self.capacities[node]) } else { &mut self.free[node] };
            let take = |from: &mut BTreeSet<u32>, count: u32| (0..count).filter_map(|_| from.pop_first()).collect();
            let (cpus, gpus) = (tasks * wish.cpus_per_task, tasks * wish.gpus_per_task + wish.gpus_per_node);
            let is_whole = cpus == self.capacities[node].cpus;
            Share { node, tasks, cpus: take(&mut free.cpus, cpus), gpus: take(&mut free.gpus, gpus), is_whole }
        });
        let grant = Grant { shares: shares.collect(), step: self.next };
        self.next += 1;
        Ok(Some(grant))
    }

    /// Frees the slots of a step that did not overlap.
    pub(super) fn give_back(&mut self, grant: &Grant) {
        for share in &grant.shares {
            self.free[share.node].cpus.extend(&share.cpus);
            self.free[share.node].gpus.extend(&share.gpus);
        }
    }

    /// The agents of a step with their numbers of tasks, given the usable cpus and GPUs of each agent.
    fn spread(&self, wish: &Wish, usable: impl Iterator<Item = (u32, u32)>) -> Option<Vec<(usize, u32)>> {
        let rooms = usable.map(|(cpus, gpus)| room(wish, cpus, gpus)).enumerate();
        let mut rooms: Vec<(usize, u32)> =
            rooms.filter(|(node, room)| *room > 0 && !wish.excluded.contains(node)).collect();
        if !wish.counts.is_empty() {
            let fits = |(node, tasks): &(usize, u32)| rooms.iter().any(|(one, room)| one == node && room >= tasks);
            return wish.counts.iter().all(fits).then(|| wish.counts.clone());
        }
        rooms.sort_by_cached_key(|(node, room)| (!wish.required.contains(node), Reverse(*room)));
        rooms.truncate(wish.nodes.1.min(wish.tasks) as usize);
        rooms.sort_unstable();
        let has_required = wish.required.iter().all(|node| rooms.binary_search_by_key(node, |(node, _)| *node).is_ok());
        let total: u32 = rooms.iter().map(|(_, room)| room).sum();
        if !has_required || rooms.len() < wish.nodes.0 as usize || total < wish.tasks {
            return None;
        }
        // Tasks are dealt out in rounds: first as far as the job's own layout goes, and then as far as there is room.
        let round = |node: usize, seat: u32| match wish.plane {
            0 | 1 => (seat >= self.capacities[node].tasks, seat),
            size => (seat > 0, seat / size),
        };
        let seats = rooms.iter().flat_map(|(node, room)| (0..*room).map(move |seat| (round(*node, seat), *node)));
        let mut seats: Vec<((bool, u32), usize)> = seats.collect();
        seats.sort_unstable();
        let mut nodes: Vec<usize> = seats.into_iter().take(wish.tasks as usize).map(|(.., node)| node).collect();
        nodes.sort_unstable();
        Some(nodes.chunk_by(usize::eq).map(|same| (same[0], same.len() as u32)).collect())
    }

    fn refusal(&self, wish: &Wish) -> String {
        let list = |count: fn(&Capacity) -> u32| batch_core::slurm::repeated(self.capacities.iter().map(count));
        let (wanted, present) = match wish.gpus_per_task.max(wish.gpus_per_node) {
            0 => (String::new(), String::new()),
            gpus => (format!(", GPUs: {gpus}"), format!("; GPUs: {}", list(|one| one.gpus))),
        };
        format!(
            "More processors requested than permitted: the step (tasks: {}, nodes: {}, cpus per task: {}{wanted}) \
             does not fit on the job's nodes (cpus: {}{present})",
            wish.tasks,
            wish.nodes.1,
            wish.cpus_per_task,
            list(|one| one.cpus)
        )
    }
}

/// The number of a step's tasks that fit on these cpus and GPUs.
fn room(wish: &Wish, cpus: u32, gpus: u32) -> u32 {
    let Some(gpus) = gpus.checked_sub(wish.gpus_per_node) else { return 0 };
    let limits = [cpus.checked_div(wish.cpus_per_task), gpus.checked_div(wish.gpus_per_task), wish.tasks_per_node];
    limits.into_iter().flatten().fold(wish.tasks, u32::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots() -> Slots {
        Slots::new(vec![Capacity { tasks: 3, cpus: 6, gpus: 1 }, Capacity { tasks: 1, cpus: 2, gpus: 1 }])
    }

    fn wish(tasks: u32, cpus_per_task: u32) -> Wish {
        Wish { tasks, nodes: (1, 2), cpus_per_task, ..Wish::default() }
    }

    fn layout(wish: &Wish) -> Vec<(usize, u32)> {
        slots().take(wish).unwrap().unwrap().shares.iter().map(|share| (share.node, share.tasks)).collect()
    }

    #[test]
    fn steps_follow_the_layout_of_their_job() {
        assert_eq!(layout(&wish(4, 1)), [(0, 3), (1, 1)]);
        assert_eq!(layout(&wish(2, 1)), [(0, 1), (1, 1)]);
        assert_eq!(layout(&wish(8, 1)), [(0, 6), (1, 2)]);
        assert_eq!(layout(&Wish { required: vec![1], ..wish(1, 1) }), [(1, 1)]);
        assert_eq!(layout(&Wish { counts: vec![(0, 1), (1, 2)], ..wish(3, 1) }), [(0, 1), (1, 2)]);
        assert!(slots().take(&Wish { counts: vec![(1, 3)], ..wish(3, 1) }).is_err());
        assert_eq!(layout(&Wish { plane: 2, ..wish(4, 1) }), [(0, 2), (1, 2)]);
        assert!(slots().take(&wish(9, 1)).unwrap_err().ends_with("(cpus: 6,2)"));
    }

    #[test]
    fn steps_wait_for_cpus_and_gpus_unless_they_overlap() {
        let (mut slots, one) = (slots(), Wish { gpus_per_node: 1, ..wish(1, 2) });
        let [first, second] = [(); 2].map(|()| slots.take(&one).unwrap().unwrap());
        assert_eq!((first.shares[0].node, second.shares[0].node, second.step), (0, 1, 1));
        assert_eq!((slots.take(&one), slots.take(&wish(3, 2))), (Ok(None), Ok(None)));
        assert!(slots.take(&Wish { overlap: true, ..wish(4, 2) }).unwrap().is_some());
        assert_eq!(slots.take(&wish(2, 2)).unwrap().unwrap().shares[0].cpus, [2, 3, 4, 5]);
        slots.give_back(&second);
        assert_eq!(slots.take(&one).unwrap().unwrap().shares, second.shares);
    }
}
