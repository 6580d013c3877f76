//! The size of running tasks' sandboxes. Large ones are measured bit by bit, so they don't delay the others.

use super::{
    Usages,
    rounds::{Round, Rounds},
    walk::Walk,
};
use agent_executor::layout::Layout;
use proto_types::TaskKey;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::{Duration, Instant},
};
use tokio::{task::spawn_blocking, time::sleep};

/// Entries that one step of a walk looks at.
const STEP_ENTRIES: u64 = 1000;

/// Large sandboxes that are walked at a time. Each holds descriptors.
const WALKS_MAX: usize = 4;

/// Work without a break. The pause after it is [`PAUSE_FACTOR`] times as long, up to [`PAUSE_MAX`].
const TIME_SLICE: Duration = Duration::from_millis(20);
const PAUSE_FACTOR: u32 = 20;
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A large sandbox is left alone for this long per step that its walk took: a minute for 60,000 files.
const PAUSE_PER_STEP: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
struct WalkQueue {
    /// Sandboxes that wait for their first step.
    due: VecDeque<TaskKey>,
    /// Sandboxes that need more than one step, and wait for their turn.
    large: VecDeque<TaskKey>,
    /// Walks through large sandboxes, with their number of steps so far.
    walks: VecDeque<(TaskKey, Walk, u32)>,
    /// The sandboxes in these three queues.
    queued: BTreeSet<TaskKey>,
    /// When large sandboxes may be walked again.
    paused: BTreeMap<TaskKey, Instant>,
}

pub(super) async fn keep_measuring(usages: Usages, layout: Layout, rounds: Rounds) {
    let (sender, mut wanted) = tokio::sync::mpsc::channel(1);
    let work = async {
        let mut queue = WalkQueue::default();
        loop {
            let round = if queue.queued.is_empty() { wanted.recv().await } else { wanted.try_recv().ok() };
            round.into_iter().for_each(|round| queue.add(usages.due_sandboxes(round), round));
            if queue.queued.is_empty() {
                continue;
            }
            let layout = layout.clone();
            let began = Instant::now();
            let Ok((sizes, rest)) = spawn_blocking(move || (queue.work(&layout), queue)).await else { return };
            queue = rest;
            usages.note_sandboxes(sizes);
            sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        }
    };
    let schedule = async {
        let mut rounds = rounds;
        while sender.send(rounds.next().await).await.is_ok() {}
    };
    tokio::select! {
        () = work => {}
        () = schedule => {}
    }
}

impl WalkQueue {
    fn add(&mut self, tasks: Vec<TaskKey>, round: Round) {
        self.paused.retain(|_, until| *until > Instant::now());
        for key in tasks.into_iter().filter(|key| !self.paused.contains_key(key) && self.queued.insert(key.clone())) {
            match round {
                Round::New => self.due.push_front(key),
                Round::All => self.due.push_back(key),
            }
        }
    }

    /// Works for one time slice, and returns the sizes that it has completed.
    fn work(&mut self, layout: &Layout) -> Vec<(TaskKey, u64)> {
        let began = Instant::now();
        let mut sizes = Vec::new();
        while !self.queued.is_empty() && began.elapsed() < TIME_SLICE {
            sizes.extend(self.first_step(layout));
            sizes.extend(self.further_step(layout));
        }
        sizes
    }

    fn first_step(&mut self, layout: &Layout) -> Option<(TaskKey, u64)> {
        let key = self.due.pop_front()?;
        let Some(bytes) = self.begin(&key, layout)?.advance(STEP_ENTRIES) else {
            self.large.push_back(key);
            return None;
        };
        self.queued.remove(&key);
        Some((key, bytes))
    }

    fn further_step(&mut self, layout: &Layout) -> Option<(TaskKey, u64)> {
        let next = if self.walks.len() < WALKS_MAX { self.large.pop_front() } else { None };
        let (key, mut walk, steps) = match next {
            Some(key) => self.begin(&key, layout).map(|walk| (key, walk, 1))?,
            None => self.walks.pop_front()?,
        };
        let Some(bytes) = walk.advance(STEP_ENTRIES) else {
            self.walks.push_back((key, walk, steps + 1));
            return None;
        };
        self.queued.remove(&key);
        self.paused.insert(key.clone(), Instant::now() + PAUSE_PER_STEP * steps);
        Some((key, bytes))
    }

    /// Gives the sandbox up if it cannot be opened.
    fn begin(&mut self, key: &TaskKey, layout: &Layout) -> Option<Walk> {
        let walk = Walk::begin(&layout.sandbox(&key.framework, &key.task)).ok();
        if walk.is_none() {
            self.queued.remove(key);
        }
        walk
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_large_sandbox_comes_last_and_is_then_left_alone() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let key = |task: &str| TaskKey { framework: "f".parse().unwrap(), task: task.parse().unwrap() };
        for (key, files) in [(key("large"), 2 * STEP_ENTRIES), (key("small"), 1)] {
            let sandbox = layout.sandbox(&key.framework, &key.task);
            fs::create_dir_all(&sandbox).unwrap();
            (0..files).for_each(|number| fs::write(sandbox.join(number.to_string()), "").unwrap());
        }
        let mut queue = WalkQueue::default();
        let mut done = Vec::new();
        queue.add(["large", "missing", "small"].map(key).into(), Round::All);
        while !queue.queued.is_empty() {
            done.extend(queue.work(&layout).into_iter().map(|(key, _)| key));
        }
        assert_eq!(done, ["small", "large"].map(key));
        assert_eq!(queue.paused.keys().collect::<Vec<_>>(), [&key("large")]);
    }
}
