//! Random numbers from one seed. Each purpose has its own sequence, so that one more draw for one purpose does not
//! change the others.

use rand::{Rng, RngExt, SeedableRng, rngs::Xoshiro256PlusPlus};
use std::time::Duration;

/// One sequence of draws. The algorithm is fixed, so that a seed means the same on every machine and in every version.
#[derive(Debug, Clone)]
pub struct SeededRng(Xoshiro256PlusPlus);

impl SeededRng {
    /// The sequence of this purpose.
    #[must_use]
    pub fn new(seed: u64, purpose: &str) -> Self {
        let mut hash = 0xcbf2_9ce4_8422_2325_u64;
        for byte in purpose.bytes() {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Self(Xoshiro256PlusPlus::seed_from_u64(seed.rotate_left(17) ^ hash))
    }

    /// Whether something happens that happens once in so many times; 0: never.
    pub fn once_in(&mut self, times: u32) -> bool {
        times != 0 && self.0.random_range(0..times) == 0
    }

    /// A number below `bound`; 0 if there is none.
    pub fn below(&mut self, bound: u64) -> u64 {
        if bound == 0 { 0 } else { self.0.random_range(0..bound) }
    }

    /// An index into something of this length, which must not be 0.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// One of these.
    pub fn pick<'a, T>(&mut self, items: &'a [T]) -> Option<&'a T> {
        if items.is_empty() { None } else { items.get(self.index(items.len())) }
    }

    /// A duration from `low` to `high`.
    pub fn between(&mut self, low: Duration, high: Duration) -> Duration {
        let low = low.as_micros() as u64;
        let high = high.as_micros() as u64;
        Duration::from_micros(if high > low { self.0.random_range(low..=high) } else { low })
    }

    /// A duration with this mean, seldom much longer: the waiting time for things that happen at random.
    pub fn waiting(&mut self, mean: Duration) -> Duration {
        // 53 random bits make a fraction above 0 and at most 1; its logarithm is finite.
        let fraction = ((self.0.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        mean.mul_f64((-fraction.ln()).min(10.0))
    }
}

/// All sequences of a simulation.
#[derive(Debug)]
pub struct Rngs {
    /// Delays and losses of messages.
    pub network: SeededRng,
    /// Delays of writes, and what a crash leaves of them.
    pub disk: SeededRng,
    /// When what breaks.
    pub faults: SeededRng,
    /// How long tasks run and how they end.
    pub tasks: SeededRng,
    /// What schedulers do.
    pub schedulers: SeededRng,
    /// Pauses before somebody tries again.
    pub backoff: SeededRng,
    /// When a planted fault shows.
    pub sabotage: SeededRng,
    /// What users of apps and jobs ask for, and the ids of instances.
    pub users: SeededRng,
    /// The sessions in HAProxy.
    pub traffic: SeededRng,
}

impl Rngs {
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self {
            network: SeededRng::new(seed, "network"),
            disk: SeededRng::new(seed, "disk"),
            faults: SeededRng::new(seed, "faults"),
            tasks: SeededRng::new(seed, "tasks"),
            schedulers: SeededRng::new(seed, "schedulers"),
            backoff: SeededRng::new(seed, "backoff"),
            sabotage: SeededRng::new(seed, "sabotage"),
            users: SeededRng::new(seed, "users"),
            traffic: SeededRng::new(seed, "traffic"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// If a new version of `rand` changes these numbers, the seeds in tests and bug reports give other runs.
    #[test]
    fn a_seed_means_the_same_for_ever() {
        let mut network = SeededRng::new(7, "network");
        assert_eq!([1000; 4].map(|bound| network.below(bound)), [530, 184, 8, 296]);
        assert_eq!([2; 4].map(|times| network.once_in(times)), [false, false, true, true]);
        assert_eq!(network.between(Duration::from_millis(1), Duration::from_millis(2)).as_micros(), 1596);
        assert_eq!(network.waiting(Duration::from_secs(1)).as_micros(), 1_144_795);

        let mut disk = SeededRng::new(7, "disk");
        assert_eq!([1000; 4].map(|bound| disk.below(bound)), [624, 90, 275, 537]);
    }

    #[test]
    fn waiting_has_its_mean() {
        let mut rng = SeededRng::new(1, "x");
        let total: Duration = (0..10_000).map(|_| rng.waiting(Duration::from_secs(1))).sum();
        assert!((9_500..10_500).contains(&total.as_secs()), "{total:?}");
    }
}
