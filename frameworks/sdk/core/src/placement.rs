//! Placement strategies, which choose an agent for a task that fits on several agents.
//!
//! The scheduler itself decides on which agents a task fits and may run. [`Strategy::choose`] then picks one of these
//! agents for a single task. A [`Ranking`] picks agents for many tasks.

use proto_types::{AgentInfo, Offer, ResourceName, resources::Quantities};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    str::FromStr,
};

/// The free fraction of an agent is counted in millionths. This is the value for an agent on which nothing runs.
const ALL_FREE: u64 = 1_000_000;

/// How to choose among the agents on which a task fits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Strategy {
    /// The agent with the fewest tasks, as counted by [`Candidate::with_tasks`]. In a tie, the emptiest agent wins.
    Spread,
    /// The fullest agent, so that the other agents stay free for large tasks.
    Binpack,
    /// Any agent, each with the same probability.
    Random,
}

/// The text is not the name of a strategy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("must be spread, binpack or random, but is '{}'", .0.escape_debug())]
pub struct UnknownStrategy(String);

/// What a strategy knows about an agent.
///
/// A strategy judges how full an agent is by the scarcer of its CPUs and its memory. For example, an agent with 50% of
/// its CPUs and 20% of its memory free counts as 20% free.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Candidate {
    tasks: u64,
    /// The free fraction of the agent in millionths, followed by the agent's free CPUs and free memory.
    room: [u64; 3],
}

/// A candidate's position in a [`Ranking`]. The lowest score is the best. The default is the lowest possible score.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Score(u64, [u64; 3]);

/// Keeps candidate agents sorted by a strategy. You identify each candidate by a number. Each call takes logarithmic
/// time.
///
/// Put a task on the [`best`](Self::best) candidate, and then [`set`](Self::set) that candidate again with its
/// remaining resources. [`remove`](Self::remove) a candidate when no more tasks fit on it.
#[derive(Debug, Clone)]
pub struct Ranking {
    strategy: Strategy,
    generator: Generator,
    /// The score that the most recently chosen candidate had when it was chosen. The strategy `Random` adds a random
    /// number to this value to get a candidate's next score. Other strategies ignore it.
    reached: u64,
    scores: BTreeMap<usize, Score>,
    order: BTreeSet<(Score, usize)>,
}

impl Strategy {
    /// All strategies.
    pub const ALL: &[Self] = &[Self::Spread, Self::Binpack, Self::Random];

    /// The name that users write.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Spread => "spread",
            Self::Binpack => "binpack",
            Self::Random => "random",
        }
    }

    /// Returns the key of the best candidate. In a tie, the first candidate wins. Only the strategy `Random` uses the
    /// seed. Give each call a different seed; a counter is enough.
    pub fn choose<K>(self, candidates: impl IntoIterator<Item = (K, Candidate)>, seed: u64) -> Option<K> {
        let mut generator = Generator::new(seed);
        let scored =
            candidates.into_iter().map(|(key, candidate)| (self.score(candidate, || generator.interval()), key));
        scored.min_by_key(|(score, _)| *score).map(|(_, key)| key)
    }

    fn score(self, candidate: Candidate, draw: impl FnOnce() -> u64) -> Score {
        match self {
            Self::Spread => Score(candidate.tasks, candidate.room.map(|room| u64::MAX - room)),
            Self::Binpack => Score(0, candidate.room),
            Self::Random => Score(draw(), [0; 3]),
        }
    }
}

impl FromStr for Strategy {
    type Err = UnknownStrategy;

    /// Ignores letter case and surrounding white space.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.iter().find(|strategy| strategy.name().eq_ignore_ascii_case(text.trim()));
        found.copied().ok_or_else(|| UnknownStrategy(text.to_owned()))
    }
}

impl fmt::Display for Strategy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(self.name())
    }
}

impl Candidate {
    /// Creates a candidate from an agent and its free resources.
    #[must_use]
    pub fn new(agent: &AgentInfo, free: &Quantities) -> Self {
        let names = [ResourceName::Cpus, ResourceName::Mem];
        let share = |name: &ResourceName| {
            let scaled = u128::from(free.get(name).milli()) * u128::from(ALL_FREE);
            u64::try_from(scaled.checked_div(agent.resources.scalar(name).milli().into())?).ok()
        };
        let share = names.iter().filter_map(share).fold(ALL_FREE, u64::min);
        let [cpus, mem] = names.map(|name| free.get(&name).milli());
        Self { tasks: 0, room: [share, cpus, mem] }
    }

    /// Creates a candidate from an offer's agent. The offer's usable resources count as free.
    #[must_use]
    pub fn of(offer: &Offer) -> Self {
        Self::new(&offer.agent_info, &crate::usable(offer).quantities())
    }

    /// Sets how many of your tasks already run on this agent. Count only the tasks that should be spread over the
    /// agents. Default: 0.
    #[must_use]
    pub const fn with_tasks(self, tasks: usize) -> Self {
        Self { tasks: tasks as u64, ..self }
    }
}

/// Whether `free` contains all CPUs, memory and GPUs of the agent.
#[must_use]
pub fn is_whole(agent: &AgentInfo, free: &Quantities) -> bool {
    [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus]
        .iter()
        .all(|name| free.get(name) >= agent.resources.scalar(name))
}

impl Ranking {
    /// An empty ranking. Only [`Strategy::Random`] uses the seed.
    #[must_use]
    pub fn new(strategy: Strategy, seed: u64) -> Self {
        Self { strategy, generator: Generator::new(seed), reached: 0, scores: BTreeMap::new(), order: BTreeSet::new() }
    }

    /// Adds a candidate, or updates a candidate after you have put a task on it.
    pub fn set(&mut self, number: usize, candidate: Candidate) {
        if let Some(Score(reached, _)) = self.score(number) {
            self.reached = reached;
            self.remove(number);
        }
        // `Random` works like a set of timers. Each candidate's score is the time at which its timer expires, and
        // `reached` is the current time. The candidate whose timer expires first gets the next task, and then starts a
        // new timer.
        //
        // The timers' durations are exponentially distributed. With that distribution, a timer that has run for long is
        // no more likely to expire next than a new timer. So all candidates have the same chance, although only this
        // candidate gets a new score.
        let score = self.strategy.score(candidate, || self.reached.saturating_add(self.generator.interval()));
        self.scores.insert(number, score);
        self.order.insert((score, number));
    }

    /// Removes a candidate.
    pub fn remove(&mut self, number: usize) {
        if let Some(score) = self.scores.remove(&number) {
            self.order.remove(&(score, number));
        }
    }

    /// The best candidate. In a tie, the lowest number wins.
    #[must_use]
    pub fn best(&self) -> Option<usize> {
        self.iter().next()
    }

    /// All candidates, the best first.
    pub fn iter(&self) -> impl Iterator<Item = usize> {
        self.order.iter().map(|(_, number)| *number)
    }

    /// A candidate's score. Use this if you rank candidates by your own criteria first, and by the strategy second.
    #[must_use]
    pub fn score(&self, number: usize) -> Option<Score> {
        self.scores.get(&number).copied()
    }
}

/// A seeded generator of pseudo-random numbers (`SplitMix64`).
#[derive(Debug, Clone)]
struct Generator(u64);

impl Generator {
    fn new(seed: u64) -> Self {
        Self(Self(seed).number())
    }

    fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// Returns an exponentially distributed random number.
    ///
    /// The result is `-log2(u)` for a uniformly random `u` between 0 and 1, as a fixed-point number with 24 fractional
    /// bits. The calculation uses only integers, so that it gives the same result on every machine.
    fn interval(&mut self) -> u64 {
        let number = self.number().max(1);
        let zeros = number.leading_zeros();
        let mut mantissa = (number << zeros) >> 32;
        let mut logarithm = 0;
        for _ in 0..24 {
            let squared = (mantissa * mantissa) >> 31;
            let digit = squared >> 32;
            mantissa = squared >> digit;
            logarithm = (logarithm << 1) | digit;
        }
        (u64::from(zeros + 1) << 24) - logarithm
    }
}

#[cfg(test)]
mod tests;
