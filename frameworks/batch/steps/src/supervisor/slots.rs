//! Places steps on a job's cpus and GPUs. No two steps share one, unless they ask to overlap.

use crate::protocol::messages::{Grant, Share, StepRequest};
use batch_api::{slurm::Capacity, spec::TASKS_MAX};
use std::{cmp::Reverse, collections::BTreeSet};

/// The cpus and GPUs of a job.
#[derive(Debug, Default)]
pub(super) struct Slots {
    capacities: Vec<Capacity>,
    free: Vec<Free>,
    next: u32,
}

/// The unused cpus and GPUs on one agent.
#[derive(Debug, Clone)]
struct Free {
    cpus: BTreeSet<u32>,
    gpus: BTreeSet<u32>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NeverFits {
    #[error("{0} tasks exceed the limit of {TASKS_MAX} for one step")]
    TooManyTasks(u32),
    #[error("More processors requested than permitted: the step ({step}) does not fit on the job's nodes ({job})")]
    TooLarge { step: String, job: String },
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
    pub(super) fn take(&mut self, request: &StepRequest) -> Result<Option<Grant>, NeverFits> {
        if request.tasks > TASKS_MAX {
            return Err(NeverFits::TooManyTasks(request.tasks));
        }
        let all = self.capacities.iter().map(|one| (one.cpus, one.gpus));
        let alone = self.spread(request, all).ok_or_else(|| self.refusal(request))?;
        let free = self.free.iter().map(|one| (one.cpus.len() as u32, one.gpus.len() as u32));
        let Some(counts) = (if request.overlap { Some(alone) } else { self.spread(request, free) }) else {
            return Ok(None);
        };
        let shares = counts.into_iter().map(|(node, tasks)| {
            let free = if request.overlap { &mut Free::all(&self.capacities[node]) } else { &mut self.free[node] };
            let take = |from: &mut BTreeSet<u32>, count: u32| (0..count).filter_map(|_| from.pop_first()).collect();
            let cpus = tasks * request.cpus_per_task;
            let gpus = tasks * request.gpus_per_task + request.gpus_per_node;
            let is_whole = cpus == self.capacities[node].cpus;
            Share { node, tasks, cpus: take(&mut free.cpus, cpus), gpus: take(&mut free.gpus, gpus), is_whole }
        });
        let grant = Grant { shares: shares.collect(), step: self.next };
        self.next += 1;
        Ok(Some(grant))
    }

    /// Frees the slots of a step that did not overlap.
    pub(super) fn release(&mut self, grant: &Grant) {
        for share in &grant.shares {
            self.free[share.node].cpus.extend(&share.cpus);
            self.free[share.node].gpus.extend(&share.gpus);
        }
    }

    /// The agents of a step with their numbers of tasks, given the usable cpus and GPUs of each agent.
    fn spread(&self, request: &StepRequest, usable: impl Iterator<Item = (u32, u32)>) -> Option<Vec<(usize, u32)>> {
        let rooms = usable.map(|(cpus, gpus)| room(request, cpus, gpus)).enumerate();
        let mut rooms: Vec<(usize, u32)> =
            rooms.filter(|(node, room)| *room > 0 && !request.excluded.contains(node)).collect();
        if !request.counts.is_empty() {
            let fits = |(node, tasks): &(usize, u32)| rooms.iter().any(|(one, room)| one == node && room >= tasks);
            return request.counts.iter().all(fits).then(|| request.counts.clone());
        }
        rooms.sort_by_cached_key(|(node, room)| (!request.required.contains(node), Reverse(*room)));
        rooms.truncate(request.nodes.1.min(request.tasks) as usize);
        rooms.sort_unstable();
        let has_required =
            request.required.iter().all(|node| rooms.binary_search_by_key(node, |(node, _)| *node).is_ok());
        let total: u32 = rooms.iter().map(|(_, room)| room).sum();
        if !has_required || rooms.len() < request.nodes.0 as usize || total < request.tasks {
            return None;
        }
        // Tasks are dealt out in rounds: first as far as the job's own layout goes, and then as far as there is room.
        let round = |node: usize, slot: u32| match request.plane {
            0 | 1 => (slot >= self.capacities[node].tasks, slot),
            size => (slot > 0, slot / size),
        };
        let slots = rooms.iter().flat_map(|(node, room)| (0..*room).map(move |slot| (round(*node, slot), *node)));
        let mut slots: Vec<((bool, u32), usize)> = slots.collect();
        slots.sort_unstable();
        let mut nodes: Vec<usize> = slots.into_iter().take(request.tasks as usize).map(|(.., node)| node).collect();
        nodes.sort_unstable();
        Some(nodes.chunk_by(usize::eq).map(|same| (same[0], same.len() as u32)).collect())
    }

    fn refusal(&self, request: &StepRequest) -> NeverFits {
        let list = |count: fn(&Capacity) -> u32| batch_api::slurm::repeated(self.capacities.iter().map(count));
        let (wanted, present) = match request.gpus_per_task.max(request.gpus_per_node) {
            0 => (String::new(), String::new()),
            gpus => (format!(", GPUs: {gpus}"), format!("; GPUs: {}", list(|one| one.gpus))),
        };
        let StepRequest { tasks, nodes: (_, nodes), cpus_per_task, .. } = request;
        NeverFits::TooLarge {
            step: format!("tasks: {tasks}, nodes: {nodes}, cpus per task: {cpus_per_task}{wanted}"),
            job: format!("cpus: {}{present}", list(|one| one.cpus)),
        }
    }
}

/// The number of a step's tasks that fit on these cpus and GPUs.
fn room(request: &StepRequest, cpus: u32, gpus: u32) -> u32 {
    let Some(gpus) = gpus.checked_sub(request.gpus_per_node) else { return 0 };
    let limits =
        [cpus.checked_div(request.cpus_per_task), gpus.checked_div(request.gpus_per_task), request.tasks_per_node];
    limits.into_iter().flatten().fold(request.tasks, u32::min)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slots() -> Slots {
        Slots::new(vec![Capacity { tasks: 3, cpus: 6, gpus: 1 }, Capacity { tasks: 1, cpus: 2, gpus: 1 }])
    }

    fn request(tasks: u32, cpus_per_task: u32) -> StepRequest {
        StepRequest { tasks, nodes: (1, 2), cpus_per_task, ..StepRequest::default() }
    }

    fn layout(request: &StepRequest) -> Vec<(usize, u32)> {
        slots().take(request).unwrap().unwrap().shares.iter().map(|share| (share.node, share.tasks)).collect()
    }

    #[test]
    fn steps_follow_the_layout_of_their_job() {
        assert_eq!(layout(&request(4, 1)), [(0, 3), (1, 1)]);
        assert_eq!(layout(&request(2, 1)), [(0, 1), (1, 1)]);
        assert_eq!(layout(&request(8, 1)), [(0, 6), (1, 2)]);
        assert_eq!(layout(&StepRequest { required: vec![1], ..request(1, 1) }), [(1, 1)]);
        assert_eq!(layout(&StepRequest { counts: vec![(0, 1), (1, 2)], ..request(3, 1) }), [(0, 1), (1, 2)]);
        assert!(slots().take(&StepRequest { counts: vec![(1, 3)], ..request(3, 1) }).is_err());
        assert_eq!(layout(&StepRequest { plane: 2, ..request(4, 1) }), [(0, 2), (1, 2)]);
        assert!(slots().take(&request(9, 1)).unwrap_err().to_string().ends_with("(cpus: 6,2)"));
    }

    #[test]
    fn steps_wait_for_cpus_and_gpus_unless_they_overlap() {
        let mut slots = slots();
        let one = StepRequest { gpus_per_node: 1, ..request(1, 2) };
        let [first, second] = [(); 2].map(|()| slots.take(&one).unwrap().unwrap());
        assert_eq!((first.shares[0].node, second.shares[0].node, second.step), (0, 1, 1));
        assert_eq!((slots.take(&one), slots.take(&request(3, 2))), (Ok(None), Ok(None)));
        assert!(slots.take(&StepRequest { overlap: true, ..request(4, 2) }).unwrap().is_some());
        assert_eq!(slots.take(&request(2, 2)).unwrap().unwrap().shares[0].cpus, [2, 3, 4, 5]);
        slots.release(&second);
        assert_eq!(slots.take(&one).unwrap().unwrap().shares, second.shares);
    }
}
