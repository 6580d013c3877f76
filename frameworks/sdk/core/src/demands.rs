//! Keeps the master informed of the scheduler's latest demands.

use crate::{Session, calls::Outgoing};
use proto_types::{
    SchedulerEvent, TaskId,
    capabilities::Capability,
    demand::{Demand, ReleaseRequest, SetDemands},
    time::Monotonic,
};
use std::{collections::BTreeSet, time::Duration};

/// Changes gather for this time. Tasks that find room at once then cause no call.
const GATHER: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// None: the scheduler does not use demands.
    latest: Option<SetDemands>,
    /// What the master of this session has, or is about to get.
    sent: Option<SetDemands>,
    due: Option<Monotonic>,
    has_release_requests: bool,
}

impl Session {
    pub(crate) fn on_set_demands(&mut self, mut demands: Vec<Demand>) {
        demands.retain(|demand| demand.count > 0);
        let latest = self.latest_demands();
        let known: BTreeSet<&TaskId> = latest.demands.iter().flat_map(|demand| &demand.replaces).collect();
        let replaces_more = demands.iter().flat_map(|demand| &demand.replaces).any(|task| !known.contains(task));
        let is_period = |demand: &&Demand| demand.period.is_some();
        let has_other_periods = demands.iter().filter(is_period).ne(latest.demands.iter().filter(is_period));
        latest.demands = demands;
        self.schedule_demands();
        // The master must know who gets the room of a task before the task's kill arrives.
        // After a change of periods, the answer to any later call proves that the master has handled it.
        if (replaces_more || has_other_periods)
            && let Some(call) = self.take_demands(true)
        {
            self.enqueue(call);
        }
    }

    pub(crate) fn on_release_on_request(&mut self) {
        self.latest_demands().releases_tasks = true;
        self.schedule_demands();
    }

    fn latest_demands(&mut self) -> &mut SetDemands {
        if self.demands.latest.is_none() && self.link.is_open() && !self.master_has_demands() {
            self.deliver(SchedulerEvent::DemandsUnsupported);
        }
        self.demands.latest.get_or_insert_default()
    }

    fn schedule_demands(&mut self) {
        let due = self.demands.due.unwrap_or(self.now + GATHER);
        self.demands.due = (self.demands.latest != self.demands.sent).then_some(due);
    }

    pub(crate) fn master_has_demands(&self) -> bool {
        self.master_capabilities.contains(Capability::Demands)
    }

    /// The master may lack the demands, because a call was lost or a subscription has begun.
    pub(crate) fn send_demands_again(&mut self) {
        self.demands.sent = None;
        self.demands.due = self.demands.latest.as_ref().map(|_| self.now);
    }

    pub(crate) fn renew_demands(&mut self, resumed: bool) {
        if self.demands.latest.is_some() && !self.master_has_demands() {
            self.deliver(SchedulerEvent::DemandsUnsupported);
        }
        if !resumed && self.demands.has_release_requests {
            self.on_release(Vec::new());
        }
        self.send_demands_again();
    }

    /// A new session's demands must precede the repeated kills, and must not wait for a leader that no longer answers.
    pub(crate) fn send_demands_first(&mut self) {
        self.calls.forget_sent_demands();
        let replaces = self.demands.latest.iter().flat_map(|all| &all.demands).any(|one| !one.replaces.is_empty());
        if self.master_has_demands()
            && self.stopping.is_none()
            && let Some(call) = self.take_demands(replaces)
        {
            self.send(call);
        }
    }

    pub(crate) fn on_release(&mut self, requests: Vec<ReleaseRequest>) {
        self.demands.has_release_requests = !requests.is_empty();
        self.deliver(SchedulerEvent::Release(requests));
    }

    /// When the demands may leave. None: they are unchanged, or wait for the answer to another call.
    pub(crate) fn demands_due(&self) -> Option<Monotonic> {
        self.demands
            .due
            .filter(|_| self.master_has_demands() && self.stopping.is_none() && !self.calls.blocks_demands())
    }

    pub(crate) fn take_demands(&mut self, is_barrier: bool) -> Option<Outgoing> {
        let latest = self.demands.latest.as_mut()?;
        latest.version += 1;
        (self.demands.sent, self.demands.due) = (Some(latest.clone()), None);
        Some(Outgoing::SetDemands { demands: latest.clone(), is_barrier })
    }
}
