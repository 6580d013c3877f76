//! Counts refusals, to slow down those who keep failing to log in.

use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

/// The most refusals of one address or principal that are recorded in one period.
pub(super) const RECORDED_MAX: u32 = 200;

/// After so long, all counts begin anew.
const PERIOD: Duration = Duration::from_secs(60);

/// So many failures are answered at once. A browser fails once for each server before it asks for the password.
const FREE: u32 = 10;

/// What each further failure adds to the wait for its answer, and the longest wait.
const STEP: Duration = Duration::from_millis(20);
const DELAY_MAX: Duration = Duration::from_secs(2);

/// The most addresses and principals that are counted separately.
const CALLERS_MAX: usize = 65_536;

/// The refusals of the present period, by address or principal.
#[derive(Debug, Default)]
pub(super) struct Failures(Mutex<Option<(Instant, HashMap<String, u32>)>>);

impl Failures {
    /// Counts a refusal, and says how many that makes.
    pub(super) fn count(&self, caller: &str) -> u32 {
        let mut period = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        period.take_if(|(begin, _)| begin.elapsed() >= PERIOD);
        let (_, counts) = period.get_or_insert_with(|| (Instant::now(), HashMap::new()));
        let caller = if counts.len() < CALLERS_MAX || counts.contains_key(caller) { caller } else { "" };
        let count = counts.entry(caller.to_owned()).or_default();
        *count = count.saturating_add(1);
        *count
    }
}

/// How long the answer to a failed login waits. Valid credentials from the same address never wait.
pub(super) fn delay(count: u32) -> Duration {
    STEP.saturating_mul(count.saturating_sub(FREE)).min(DELAY_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_who_keeps_failing_waits() {
        let failures = Failures::default();
        let delays: Vec<Duration> = (0..200).map(|_| delay(failures.count("10.0.0.1"))).collect();
        assert!(delays.is_sorted());
        assert_eq!((delays[9], delays[10], delays[199]), (Duration::ZERO, STEP, DELAY_MAX));
        assert_eq!(delay(failures.count("10.0.0.2")), Duration::ZERO);
    }
}
