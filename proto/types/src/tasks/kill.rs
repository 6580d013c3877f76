//! Kill policies: the drain time and the grace period of a task.

use std::time::Duration;

/// How long a task gets to end. What a kill leaves open is what the task says, and what the task leaves open is up to its
/// agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KillPolicy {
    /// From the kill until the task is asked to end. It is KILLING and serves on, so that load balancers can take it out of
    /// use. Nobody says: no time.
    pub drain: Option<Duration>,
    /// From then until it is ended hard. Nobody says: the agent's (5 s).
    pub grace: Option<Duration>,
}

impl KillPolicy {
    /// Nobody has to take the task out of use, or nobody has to any longer.
    pub const UNDRAINED: Self = Self { drain: Some(Duration::ZERO), grace: None };

    /// The task is ended hard at once.
    pub const HARD: Self = Self { drain: Some(Duration::ZERO), grace: Some(Duration::ZERO) };

    /// This, and where it leaves something open what the other says.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self { drain: self.drain.or(other.drain), grace: self.grace.or(other.grace) }
    }

    /// Both, asked for one after the other: a task can only be given less time than before. So a kill that is merely
    /// repeated changes nothing.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let least = |one: Option<Duration>, other: Option<Duration>| one.into_iter().chain(other).min();
        Self { drain: least(self.drain, other.drain), grace: least(self.grace, other.grace) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn policy(drain: Option<u64>, grace: Option<u64>) -> KillPolicy {
        KillPolicy { drain: drain.map(Duration::from_secs), grace: grace.map(Duration::from_secs) }
    }

    #[test]
    fn a_repeated_kill_takes_no_time_and_gives_none() {
        let first = policy(Some(60), None);
        assert_eq!(first.and(KillPolicy::default()), first);
        assert_eq!(first.and(policy(Some(90), Some(5))), policy(Some(60), Some(5)));
        assert_eq!(KillPolicy::default().and(KillPolicy::UNDRAINED), KillPolicy::UNDRAINED);
        assert_eq!(KillPolicy::UNDRAINED.and(first), KillPolicy::UNDRAINED);
    }
}
