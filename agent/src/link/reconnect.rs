//! The delay before the agent reconnects to a master: short, but spread so that agents don't all come at once.

use proto_types::retry::Backoff;
use std::time::Duration;

/// The longest wait after a first failure.
const FIRST: Duration = Duration::from_millis(200);

/// The bounds of the longest wait after many failures. In a small cluster nobody has to wait long for an agent whose
/// master was away; in a large one all that try often would be a burden of their own.
const LONGEST: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(10));

/// The longest wait is so many times as long as the agents take to come back.
const LONGEST_FACTOR: u32 = 4;

/// Between tries of an agent that is refused for a reason that does not pass by itself.
pub(super) const REFUSED_PAUSE: Duration = Duration::from_secs(10);

/// However many agents there are, each comes back within this.
const WITHIN_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(super) struct ReconnectDelay {
    failures: u32,
    /// Over how long the agents of this cluster spread, as its master said last; zero before.
    within: Duration,
    /// The master that admitted the agent last, or that it has waited for.
    leader: String,
}

impl ReconnectDelay {
    /// A master admitted the agent, and said over how long agents spread.
    pub(super) fn admitted(&mut self, address: &str, within: Duration) {
        self.failures = 0;
        self.within = within.min(WITHIN_MAX);
        address.clone_into(&mut self.leader);
    }

    /// A link ended, or came to nothing.
    pub(super) fn ended(&mut self) {
        self.failures = self.failures.saturating_add(1);
    }

    pub(super) fn failures(&self) -> u32 {
        self.failures
    }

    /// How long to wait before the next try. `chance` is from 0 to 1.
    pub(super) fn wait(&self, chance: f64) -> Duration {
        let most = Backoff::new(FIRST, LONGEST.1).pause_after(self.failures.saturating_sub(1)).max(self.within);
        most.min(self.longest()).mul_f64(chance)
    }

    /// How long to wait after a master has not accepted the certificate. A new one may be there soon.
    pub(super) fn wait_for_certificate(&self) -> Duration {
        Duration::from_secs(self.failures.into()).min(REFUSED_PAUSE)
    }

    /// How long after registering the agent starts to follow the cluster: when all others have registered too.
    pub(super) fn following_delay(&self, chance: f64) -> Duration {
        self.within.mul_f64(2.0 + 4.0 * chance)
    }

    fn longest(&self) -> Duration {
        self.within.saturating_mul(LONGEST_FACTOR).clamp(LONGEST.0, LONGEST.1)
    }

    /// How long to wait before going to this leader. All agents learn of a new one at the same time.
    pub(super) fn jitter(&mut self, leader: &str, chance: f64) -> Duration {
        if self.leader == leader {
            return Duration::ZERO;
        }
        leader.clone_into(&mut self.leader);
        self.within.mul_f64(chance)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_grow_to_a_bound_that_grows_with_the_cluster() {
        let mut delay = ReconnectDelay::default();
        let mut waits = Vec::new();
        for _ in 0..6 {
            delay.ended();
            waits.push(delay.wait(1.0).as_millis());
        }
        assert_eq!(waits, [200, 400, 800, 1000, 1000, 1000]);
        assert_eq!(delay.wait(0.5).as_millis(), 500);
        delay.admitted("a:1", Duration::from_millis(1500));
        delay.ended();
        assert_eq!(delay.wait(1.0).as_millis(), 1500, "all others lost their link too");
        for _ in 0..6 {
            delay.ended();
        }
        assert_eq!(delay.wait(1.0).as_millis(), 6000);
        delay.admitted("a:1", Duration::from_secs(3));
        assert_eq!(delay.longest(), Duration::from_secs(10));
    }

    #[test]
    fn agents_spread_before_they_go_to_another_leader() {
        let mut delay = ReconnectDelay::default();
        assert_eq!(delay.jitter("a:1", 0.5), Duration::ZERO, "nothing is known of others yet");
        delay.admitted("a:1", Duration::from_secs(2));
        assert_eq!(delay.jitter("a:1", 0.5), Duration::ZERO, "it is where the agent was");
        assert_eq!(delay.jitter("b:1", 0.5), Duration::from_secs(1));
        assert_eq!(delay.jitter("b:1", 0.5), Duration::ZERO, "it has waited");
        assert_eq!(delay.jitter("a:1", 0.25), Duration::from_millis(500));
    }

    #[test]
    fn following_and_asking_again_leave_room_for_others() {
        let mut delay = ReconnectDelay::default();
        delay.admitted("a:1", Duration::from_secs(2));
        assert_eq!([0.0, 1.0].map(|chance| delay.following_delay(chance).as_secs()), [4, 12]);
        delay.ended();
        assert_eq!(delay.wait_for_certificate(), Duration::from_secs(1));
        (0..20).for_each(|_| delay.ended());
        assert_eq!(delay.wait_for_certificate(), REFUSED_PAUSE);
    }

    #[test]
    fn what_a_master_says_is_bounded() {
        let mut delay = ReconnectDelay::default();
        delay.admitted("a:1", Duration::MAX);
        delay.ended();
        assert_eq!(delay.wait(1.0), Duration::from_secs(10));
        assert_eq!(delay.jitter("b:1", 1.0), Duration::from_secs(60));
    }
}
