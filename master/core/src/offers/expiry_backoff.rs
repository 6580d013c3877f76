//! Schedulers that let offers expire. Nobody can use the resources in these offers, so such schedulers get fewer offers
//! until they answer.

use crate::{Master, state::timers::Timer};
use proto_types::{AgentId, Filters, FrameworkId, Offer, Role, offer::REFUSE_DEFAULT, retry::Backoff, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Maximum pause between offers after one has expired, also for schedulers that work again.
const PAUSE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct ExpiryBackoff {
    /// When it last said what it does with offers, or wants some.
    answered: Option<Monotonic>,
    /// How often in a row offers expired without a word from it. Those that it held at the same time count once.
    unanswered: u32,
    /// When the first of these expired the last time.
    silent_at: Option<Monotonic>,
    /// Until when it is offered nothing.
    until: Option<Monotonic>,
    /// Whose offer was the latest to expire without a word from it.
    last_agent: Option<AgentId>,
    /// How often in a row the offers of an agent expired although the scheduler answers others.
    ignored: BTreeMap<AgentId, BTreeMap<Role, u32>>,
}

impl ExpiryBackoff {
    /// Maximum number of outstanding offers for a scheduler that accepts `credit` of them.
    pub(crate) fn credit(&self, credit: u32) -> u32 {
        if self.unanswered > 0 { credit.min(1) } else { credit }
    }

    pub(crate) fn until(&self) -> Option<Monotonic> {
        self.until
    }

    /// How often in a row offers expired without a word from it.
    pub(crate) fn unanswered(&self) -> u32 {
        self.unanswered
    }

    /// Whose offer was the latest to expire without a word from it. None if it answers.
    pub(crate) fn last_agent(&self) -> Option<&AgentId> {
        self.last_agent.as_ref().filter(|_| self.unanswered > 0)
    }

    pub(crate) fn forget_agent(&mut self, agent: &AgentId) {
        self.ignored.remove(agent);
    }

    /// Forgets which agents it ignored for some roles, or for all.
    pub(crate) fn forget_roles(&mut self, roles: Option<&BTreeSet<Role>>) {
        self.ignored.retain(|_, ignored| {
            ignored.retain(|role, _| roles.is_some_and(|roles| !roles.contains(role)));
            !ignored.is_empty()
        });
    }
}

/// Doubles with each time after the first.
fn pause(times: u32) -> Duration {
    Backoff::new(REFUSE_DEFAULT, PAUSE_MAX).pause_after(times.saturating_sub(1))
}

impl Master {
    /// An offer was held for too long, since it was made then. Its resources go to others first.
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
