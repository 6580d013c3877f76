//! Short elements of an array get successors, which wait on the agent. The next element then starts without a round trip
//! through the master and this framework, which would take longer than the element itself.

use super::attempts::Attempt;
use crate::{
    Batch, Element, Job,
    scheduler::round::{PartitionReservation, Round, TURNS_MAX},
    tasks::Placement,
};
use batch_api::{ElementId, JobId};
use proto_types::{TaskId, time::Wall};

/// The time that a chain is meant to take, in milliseconds. Other jobs and frameworks wait that long for its resources.
const CHAIN_MS: u64 = 200;

/// The most successors of one task.
const SUCCESSORS_MAX: u32 = 255;

/// The number of successors that suits a job's elements. It is not stored: a new leader finds it out again.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ChainLength {
    successors: u32,
    /// Whether a master or an agent was too old for successors.
    is_refused: bool,
}

impl ChainLength {
    /// Notes that a chain of so many tasks took this many milliseconds. Chains at most double, so that a few short elements
    /// cause no long chains.
    fn note(&mut self, tasks: u32, took_ms: u64) {
        let fit = u32::try_from(CHAIN_MS * u64::from(tasks) / took_ms.max(1)).unwrap_or(u32::MAX).saturating_sub(1);
        self.successors = fit.min(self.successors.max(2 * tasks - 1)).min(SUCCESSORS_MAX);
    }

    /// The job gets no more successors.
    pub(crate) const fn refuse(&mut self) {
        self.is_refused = true;
    }
}

/// A task of this round that may get successors.
pub(crate) struct ChainHead {
    pub(crate) element: ElementId,
    pub(crate) task: TaskId,
    /// The number of its node in the round.
    pub(crate) node: usize,
    pub(crate) placement: Placement,
}

/// A chain that was launched.
#[derive(Debug, Default)]
pub(crate) struct ChainProgress {
    /// The number of its unfinished tasks, less one.
    others: u32,
    /// When the first of its ended tasks started, by its agent's clock.
    started: Option<Wall>,
}

/// A chain that is being filled.
struct Chain {
    first: ChainHead,
    last: ElementId,
    wanted: u32,
}

impl Job {
    /// The number of successors for each task that is launched now.
    ///
    /// If an agent is lost, nobody knows which of them ran, so the job must allow running them again. An array with
    /// a limit gets none, so that a lost agent repeats no more than the limit.
    pub(crate) fn successors(&self) -> u32 {
        let is_unlimited = self.spec.array.as_ref().is_some_and(|array| array.at_once.is_none());
        let is_single = self.spec.pieces() == 1 && !self.spec.exclusive;
        let ChainLength { successors, is_refused } = self.chain_length;
        if is_unlimited && is_single && self.spec.requeue && !is_refused { successors } else { 0 }
    }

    /// The number of elements for each of its chains with which all of them would end together.
    fn elements_per_chain(&self) -> u32 {
        let ready = u32::try_from(self.ready.len()).unwrap_or(u32::MAX);
        ready.saturating_add(self.tally.active).div_ceil(self.counts().active.max(1))
    }
}

impl Batch {
    /// Puts elements that could not start behind those that did, in turns. Nothing is put in the way of another job that has
    /// the reservation. A chain counts once for limits. Its agent drops a successor that has waited for a second, which the
    /// check of its first task against reservations and maintenance allows for.
    pub(crate) fn add_successors(&mut self, round: &mut Round) {
        let mut chain_heads = std::mem::take(&mut round.chain_heads);
        chain_heads.retain(|first| {
            let partition = self.job(first.element.job).and_then(|job| job.spec.partition());
            let is_in_the_way = |one: &PartitionReservation| {
                one.partition.as_deref().is_none_or(|name| Some(name) == partition)
                    || one.reservation.needs(&round.nodes[first.node].agent)
            };
            !round.reservations.iter().any(|one| one.job != first.element.job && is_in_the_way(one))
        });
        let count = chain_heads.len() as u64;
        // Chains of different lengths end at different times, so the others work while one waits for its next offer.
        let chain = |(number, first): (u64, ChainHead)| {
            let (most, share) =
                self.job(first.element.job).map_or((0, 0), |job| (job.successors(), job.elements_per_chain()));
            let less = u32::try_from(u64::from(most) * number / (2 * count)).unwrap_or(0);
            Chain { last: first.element, first, wanted: (most - less).min(share.saturating_sub(1)) }
        };
        let mut chains: Vec<Chain> = (0..).zip(chain_heads).map(chain).collect();
        for position in 0..SUCCESSORS_MAX {
            chains.retain_mut(|chain| position < chain.wanted && self.add_successor(round, chain));
        }
    }

    /// Adds the next element to a chain. Returns false if there is none, or no room in the message or the round.
    fn add_successor(&mut self, round: &mut Round, chain: &mut Chain) -> bool {
        let ChainHead { element: ElementId { job, .. }, task, node, placement } = &chain.first;
        let has_room = round.nodes[*node].is_open() && round.turns < TURNS_MAX;
        // A retry that needs more does not fit into the resources of the chain, and one that failed here may find a better agent.
        let failed_here = |failed: &Element| failed.ran_on(&round.nodes[*node].agent);
        let suits = |job: &Job, index| !job.has_grown(index) && !job.failed_element(index).is_some_and(failed_here);
        let next = self.job(*job).and_then(|job| job.ready.get_min().filter(|index| suits(job, **index)));
        let Some(id) = next.filter(|_| has_room).map(|index| ElementId { job: *job, index: *index }) else {
            return false;
        };
        self.chains.entry(task.clone()).or_default().others += 1;
        self.view.job_mut(*job).into_iter().for_each(|job| job.chained += 1);
        self.begin_attempt(
            round,
            id,
            (std::slice::from_ref(placement), &[*node]),
            self.key_for(*job),
            Some((task, chain.last)),
        );
        round.turns += 1;
        let before = self.attempts.get_mut(&chain.last).and_then(|attempt| {
            attempt.is_followed = true;
            attempt.chain = Some(task.clone());
            attempt.ends_chain.take()
        });
        if let Some(attempt) = self.attempts.get_mut(&id) {
            attempt.chain = Some(task.clone());
            attempt.ends_chain = before.map(|tasks| tasks + 1);
        }
        chain.last = id;
        true
    }

    /// A successor has started or is ending. From now on it counts for its user's share.
    pub(crate) fn on_successor_start(&mut self, id: ElementId) {
        if let Some((job, attempt)) = self.view.jobs.get(&id.job).zip(self.attempts.get_mut(&id)) {
            attempt.counted_from_ms = self.now.wall.0;
            let job = job.for_element(job.elements.get(&id.index).map(AsRef::as_ref));
            self.view.shares.begin(&self.view.policy, &job, attempt, self.now.wall.0);
        }
        self.dependencies.touch_element(id);
    }

    /// An attempt has ended. Its chain counts as one running element until all its tasks have ended, in any order.
    /// Returns when the chain started, by its agent's clock.
    pub(crate) fn leave_chain(&mut self, job: JobId, attempt: &Attempt) -> Option<Wall> {
        let Some(first) = &attempt.chain else { return attempt.started };
        let chain = self.chains.get_mut(first)?;
        if chain.others == 0 {
            return self.chains.remove(first)?.started;
        }
        chain.others -= 1;
        chain.started = chain.started.or(attempt.started);
        self.view.job_mut(job).into_iter().for_each(|job| job.chained -= 1);
        chain.started
    }

    /// Learns from an attempt that has ended. In a chain, its run includes neither its own wait nor that of its last update.
    pub(crate) fn update_chain_length(
        &mut self,
        id: ElementId,
        element: &mut Element,
        attempt: &Attempt,
        chain_started: Option<Wall>,
        end_ms: u64,
    ) {
        let now = self.now.wall.0;
        let ran_ms = attempt.ran_ms();
        if let Some((tasks, job)) = attempt.ends_chain.zip(self.view.job_mut(id.job)) {
            // The round trip does not count, or chains would be shortest where they save the most. For containers it
            // does, because their slow start comes before their first update.
            let on_agent = chain_started.zip(attempt.terminal_updates.last()).filter(|_| job.spec.docker.is_none());
            let (from, to) = on_agent.map_or((element.begun_ms, now), |(started, last)| (started.0, last.timestamp.0));
            job.chain_length.note(tasks, ran_ms.map_or(u64::MAX, |_| to.saturating_sub(from)));
        }
        if element.is_successor || attempt.is_followed {
            element.running_ms =
                ran_ms.map(|ran| end_ms.saturating_sub(ran).max(element.begun_ms)).or(element.running_ms);
            element.begun_ms = element.running_ms.unwrap_or(end_ms).min(end_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chains_double_until_they_take_their_time() {
        let mut length = ChainLength::default();
        let mut after = |tasks, took_ms| {
            length.note(tasks, took_ms);
            length.successors
        };
        assert_eq!([after(1, CHAIN_MS), after(1, 0), after(2, 4), after(4, 8)], [0, 1, 3, 7]);
        assert_eq!([after(1, 2), after(200, 100)], [7, SUCCESSORS_MAX], "a short line does not shorten the next");
        assert_eq!([after(100, 4 * CHAIN_MS), after(25, u64::MAX)], [24, 0]);
    }
}
