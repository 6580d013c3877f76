//! Kill policies, which say how long a task that is being killed may run before SIGTERM, and then before SIGKILL.

use std::time::Duration;

/// How long a task gets to stop. If a kill request leaves a field unset, the value comes from the task's own policy. If
/// that is unset too, the agent's default applies.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KillPolicy {
    /// The time between the kill request and SIGTERM. During this time, the task is KILLING but keeps serving, so that
    /// load balancers can stop sending it traffic. The default is zero.
    pub drain: Option<Duration>,
    /// The time between SIGTERM and SIGKILL. The default is the agent's `--kill-grace`, usually 5 s.
    pub grace: Option<Duration>,
}

impl KillPolicy {
    /// Sends SIGTERM at once, without waiting for the time in [`Self::drain`].
    pub const UNDRAINED: Self = Self { drain: Some(Duration::ZERO), grace: None };

    /// Sends SIGKILL at once.
    pub const HARD: Self = Self { drain: Some(Duration::ZERO), grace: Some(Duration::ZERO) };

    /// Fills the unset fields of this policy from `other`.
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        Self { drain: self.drain.or(other.drain), grace: self.grace.or(other.grace) }
    }

    /// Combines the policies of two kills of the same task. For each field, the shorter time wins. A second kill can
    /// therefore make the task stop sooner, but never later.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        let least = |first: Option<Duration>, second: Option<Duration>| first.into_iter().chain(second).min();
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
    fn combined_policies_keep_the_shorter_times() {
        let first = policy(Some(60), None);
        assert_eq!(first.and(KillPolicy::default()), first);
        assert_eq!(first.and(policy(Some(90), Some(5))), policy(Some(60), Some(5)));
        assert_eq!(KillPolicy::default().and(KillPolicy::UNDRAINED), KillPolicy::UNDRAINED);
        assert_eq!(KillPolicy::UNDRAINED.and(first), KillPolicy::UNDRAINED);
    }
}
