//! Backs off from schedulers that let offers expire. An unanswered offer blocks resources, so such a scheduler gets
//! fewer offers until it answers one.

use crate::{Master, state::timers::Timer};
use proto_types::{AgentId, Filters, FrameworkId, Offer, Role, offer::REFUSE_DEFAULT, retry::Backoff, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The longest time for which a scheduler gets no offers after it has let an offer expire. So a scheduler that works
/// again waits at most this long.
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct ExpiryBackoff {
    /// When the scheduler last made an Accept, Decline, Revive or Suppress call.
    answered: Option<Monotonic>,
    /// How many times in a row the scheduler has let offers expire without any answer. Several offers that the
    /// scheduler held at the same time count as one expiry.
    unanswered: u32,
    /// When `unanswered` last increased.
    silent_at: Option<Monotonic>,
    /// The scheduler gets no offers until this time.
    until: Option<Monotonic>,
    /// When an offer expires and `unanswered` increases, this field records the offer's agent.
    last_agent: Option<AgentId>,
    /// For each agent and role, how many offers in a row the scheduler has ignored.
    ///
    /// An offer counts as ignored if it expires although the scheduler has made an Accept, Decline, Revive or Suppress
    /// call since the offer was made.
    ignored: BTreeMap<AgentId, BTreeMap<Role, u32>>,
}

impl ExpiryBackoff {
    /// Returns how many outstanding offers the scheduler may have. `credit` is the number that the
    /// scheduler has asked for.
    pub(crate) fn credit(&self, credit: u32) -> u32 {
        if self.unanswered > 0 { credit.min(1) } else { credit }
    }

    pub(crate) fn until(&self) -> Option<Monotonic> {
        self.until
    }

    /// How many times in a row the scheduler has let offers expire without any answer.
    pub(crate) fn unanswered(&self) -> u32 {
        self.unanswered
    }

    /// Returns the agent of the last offer that expired without an answer. Returns `None` if the scheduler has answered
    /// any offer after that expiry.
    pub(crate) fn last_agent(&self) -> Option<&AgentId> {
        self.last_agent.as_ref().filter(|_| self.unanswered > 0)
    }

    pub(crate) fn forget_agent(&mut self, agent: &AgentId) {
        self.ignored.remove(agent);
    }

    /// Resets the counts of expired offers for `roles`, or for all roles if `roles` is `None`.
    pub(crate) fn forget_roles(&mut self, roles: Option<&BTreeSet<Role>>) {
        self.ignored.retain(|_, ignored| {
            ignored.retain(|role, _| roles.is_some_and(|roles| !roles.contains(role)));
            !ignored.is_empty()
        });
    }
}

/// Computes how long offers pause after `times` expiries in a row. The pause doubles with each expiry after the first.
fn pause(times: u32) -> Duration {
    Backoff::new(REFUSE_DEFAULT, PAUSE_MAX).pause_after(times.saturating_sub(1))
}

impl Master {
    /// Withholds offers from a framework that has let `offer` expire, so that other frameworks get the resources first.
    /// `made` is the time at which the master made the offer.
    pub(crate) fn back_off_after_expiry(&mut self, offer: &Offer, made: Monotonic) {
        let now = self.now.monotonic;
        let Some(framework) = self.frameworks.change_on(&offer.framework, &offer.agent) else { return };
        let expiry = &mut framework.expiry;
        let mut refuse = REFUSE_DEFAULT;
        if expiry.answered.is_some_and(|answered| answered > made) {
            let times = expiry.ignored.entry(offer.agent.clone()).or_default().entry(offer.role.clone()).or_default();
            *times += 1;
            refuse = pause(*times);
        } else if expiry.silent_at.is_none_or(|last| made >= last) {
            expiry.silent_at = Some(now);
            expiry.unanswered += 1;
            expiry.last_agent = Some(offer.agent.clone());
            let until = now + pause(expiry.unanswered);
            expiry.until = Some(until);
            self.timers.set(until, Timer::ExpiryBackoff(offer.framework.clone()));
        }
        self.refuse(&offer.agent, &offer.framework, &offer.role, &offer.resources, Filters { refuse });
        let key = (offer.framework.clone(), offer.role.clone());
        if let Some(filter) = self.agents.change(&offer.agent).and_then(|agent| agent.filters.get_mut(&key)) {
            filter.ignored = true;
        }
    }

    pub(crate) fn on_backoff_over(&mut self, id: &FrameworkId) {
        let now = self.now.monotonic;
        let Some(framework) = self.frameworks.change(id) else { return };
        if framework.expiry.until.is_some_and(|until| until <= now) {
            framework.expiry.until = None;
            self.activate(id);
        }
    }

    pub(crate) fn on_offer_answered(&mut self, offer: &Offer) {
        if let Some(framework) = self.frameworks.change_unseen(&offer.framework)
            && let Some(ignored) = framework.expiry.ignored.get_mut(&offer.agent)
        {
            ignored.remove(&offer.role);
        }
    }

    pub(crate) fn on_scheduler_answers(&mut self, id: &FrameworkId) {
        let now = self.now.monotonic;
        let Some(framework) = self.frameworks.change(id) else { return };
        framework.expiry.answered = Some(now);
        self.planner.note_call(id);
        if framework.expiry.unanswered > 0 {
            framework.expiry.unanswered = 0;
            framework.expiry.until = None;
            self.activate(id);
        }
    }
}
