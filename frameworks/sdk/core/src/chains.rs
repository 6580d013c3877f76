//! Decides how many successors a task gets. A successor is a task that waits on the agent, and starts as soon as the
//! task before it has ended. That saves waiting for a new offer, which would take longer than a short task runs. A task
//! and its successors form a chain, and run one at a time.

use proto_types::TaskId;
use std::{collections::BTreeMap, time::Duration};

/// The target for the total run time of a task and its successors. Other frameworks may have to wait this long for the
/// resources that these tasks use.
const CHAIN_TIME: Duration = Duration::from_millis(200);

/// Maximum number of successors of one task.
const SUCCESSORS_MAX: usize = 127;

/// Tracks the chains of one scheduler. A chain is a task together with its successors, which wait on the agent and run
/// one after the other.
///
/// The `now` arguments of the methods may come from any monotonic clock.
#[derive(Debug, Default)]
pub struct Chains {
    /// The chains that have not ended, indexed by the id of each chain's first task.
    active: BTreeMap<TaskId, Chain>,
    /// How many successors a new task should get. The value is estimated from the run time of the chain that ended
    /// last.
    ///
    /// The value starts at 0, and only grows when short tasks have ended. So if all tasks are long, no task gets
    /// successors.
    successors: usize,
    is_refused: bool,
}

#[derive(Debug)]
struct Chain {
    launched_at: Duration,
    unfinished: usize,
    ran: usize,
}

impl Chains {
    /// The number of active chains, each of which runs one task.
    #[must_use]
    pub fn running(&self) -> usize {
        self.active.len()
    }

    /// The number of successors to queue behind each newly launched task. `queued` is the number of tasks that still
    /// wait in the scheduler's queue.
    ///
    /// The result is at most `queued` divided by the number of running chains. The last tasks of the queue are
    /// therefore shared among the chains, and all chains end at about the same time.
    #[must_use]
    pub fn successors(&self, queued: usize) -> usize {
        if self.is_refused { 0 } else { self.successors.min(queued / self.running().max(1)) }
    }

    /// Stops using successors, because a master or an agent is too old to support them.
    pub fn refuse(&mut self) {
        self.is_refused = true;
    }

    /// Records that a task was launched as part of the chain whose first task is `first`.
    pub fn add(&mut self, first: TaskId, now: Duration) {
        self.active.entry(first).or_insert(Chain { launched_at: now, unfinished: 0, ran: 0 }).unfinished += 1;
    }

    /// Records that a task has ended in the chain whose first task is `first`.
    pub fn remove(&mut self, first: &TaskId, has_run: bool, now: Duration) {
        // The chain is unknown if an earlier scheduler of the framework launched the task.
        let Some(chain) = self.active.get_mut(first) else { return };
        chain.unfinished -= 1;
        chain.ran += usize::from(has_run);
        if !has_run {
            // The agent dropped this task before it ran, perhaps because it waited behind a long task. More long tasks
            // may follow, so give new tasks no successors for now.
            self.successors = 0;
        }
        if chain.unfinished > 0 {
            return;
        }
        let took = now.saturating_sub(chain.launched_at).max(Duration::from_millis(1));
        let fit = (CHAIN_TIME.div_duration_f64(took) * chain.ran as f64) as usize;
        // `fit` tasks of this speed would run within `CHAIN_TIME`. But a few short tasks must not lead to long chains
        // at once. So the length only grows up to twice the number of tasks that ran in this chain.
        let tasks = fit.min((self.successors + 1).max(2 * chain.ran));
        self.successors = tasks.saturating_sub(1).min(SUCCESSORS_MAX);
        self.active.remove(first);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MANY: usize = 10_000;

    fn id(name: &str) -> TaskId {
        TaskId::new(name).unwrap()
    }

    /// Runs a chain of `tasks` tasks in `took_ms`. Returns the number of successors for the next chain.
    fn run(chains: &mut Chains, tasks: usize, took_ms: u64) -> usize {
        let start = Duration::ZERO;
        for _ in 0..tasks {
            chains.add(id("a"), start);
        }
        assert_eq!(chains.running(), 1);
        for _ in 0..tasks {
            chains.remove(&id("a"), true, start + Duration::from_millis(took_ms));
        }
        chains.successors(MANY)
    }

    #[test]
    fn chains_double_until_they_take_their_time() {
        let mut chains = Chains::default();
        let runs = [(1, 150), (1, 0), (2, 4), (4, 8), (1, 2), (100, 100), (100, 800), (1, 60_000)];
        assert_eq!(runs.map(|(tasks, took_ms)| run(&mut chains, tasks, took_ms)), [0, 1, 3, 7, 7, 127, 24, 0]);
    }

    #[test]
    fn the_last_inputs_are_shared() {
        let mut chains = Chains::default();
        run(&mut chains, 100, 100);
        for name in ["b", "c", "d"] {
            chains.add(id(name), Duration::ZERO);
        }
        assert_eq!([MANY, 30, 2].map(|queued| chains.successors(queued)), [SUCCESSORS_MAX, 10, 0]);
    }

    #[test]
    fn a_dropped_successor_shortens_new_chains_at_once() {
        let mut chains = Chains::default();
        let now = Duration::ZERO;
        run(&mut chains, 100, 100);
        for _ in 0..2 {
            chains.add(id("b"), now);
        }
        chains.remove(&id("b"), false, now);
        assert_eq!((chains.running(), chains.successors(MANY)), (1, 0));
    }

    #[test]
    fn a_refusal_is_final() {
        let mut chains = Chains::default();
        chains.refuse();
        assert_eq!(run(&mut chains, 100, 100), 0);
    }
}
