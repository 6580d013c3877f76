//! Keeps the master informed of the scheduler's latest demands, which describe the tasks that wait for resources.

use crate::{Session, outgoing::Outgoing};
use proto_types::{
    SchedulerEvent, TaskId,
    capabilities::Capability,
    demand::{Demand, ReleaseRequest, SetDemands},
    time::Monotonic,
};
use std::{collections::BTreeSet, time::Duration};

/// When the demands change, the session waits this long before it sends them. If the waiting tasks are launched in the
/// meantime, no call is needed.
const BATCH_DELAY: Duration = Duration::from_millis(100);

#[derive(Debug, Default)]
pub(crate) struct Demands {
    /// The scheduler's latest demands. It is `None` if the scheduler does not use demands.
    latest: Option<SetDemands>,
    /// The demands that were last sent or queued in this session.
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
        // The session normally waits a moment before it sends changed demands. In two cases, it queues them at once.
        //
        // First, a demand lists a new task in `replaces`. The scheduler may kill that task next. The master must get
        // the demand before the kill, or it would not hold the task's resources back for the replacement.
        //
        // Second, a demand with a `period` has changed. The scheduler takes the master's answer to any later request as
        // proof that the master knows the period. So the demand must arrive before that request.
        if (replaces_more || has_other_periods)
            && let Some(call) = self.take_demands()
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
        let due = self.demands.due.unwrap_or(self.now + BATCH_DELAY);
        self.demands.due = (self.demands.latest != self.demands.sent).then_some(due);
    }

    pub(crate) fn master_has_demands(&self) -> bool {
        self.master_capabilities.contains(Capability::Demands)
    }

    pub(crate) fn renew_demands(&mut self, resumed: bool) {
        if self.demands.latest.is_some() && !self.master_has_demands() {
            self.deliver(SchedulerEvent::DemandsUnsupported);
        }
        if !resumed && self.demands.has_release_requests {
            self.on_release(Vec::new());
        }
        // After a reconnect, the master may not have the latest demands, so send them again.
        self.demands.sent = None;
        self.demands.due = self.demands.latest.as_ref().map(|_| self.now);
    }

    /// Puts the `SetDemands` call at the front of the queue.
    ///
    /// After a reconnect, the session repeats its kills, and a new master must get the demands before these kills.
    /// Otherwise, the master would not hold a killed task's resources back for the demand that replaces the task.
    pub(crate) fn send_demands_first(&mut self) {
        if self.master_has_demands()
            && self.stopping.is_none()
            && let Some(call) = self.take_demands()
        {
            self.calls.push_front(call);
        }
    }

    pub(crate) fn on_release(&mut self, requests: Vec<ReleaseRequest>) {
        self.demands.has_release_requests = !requests.is_empty();
        self.deliver(SchedulerEvent::Release(requests));
    }

    /// When the session should next send the demands. Returns `None` if the demands have not changed since they were
    /// last sent, or if they cannot be sent now, for example because the previous SetDemands call has no answer yet.
    pub(crate) fn demands_due(&self) -> Option<Monotonic> {
        self.demands.due.filter(|_| self.master_has_demands() && self.stopping.is_none() && !self.calls.has_demands())
    }

    pub(crate) fn take_demands(&mut self) -> Option<Outgoing> {
        let latest = self.demands.latest.as_mut()?;
        latest.version += 1;
        self.demands.sent = Some(latest.clone());
        self.demands.due = None;
        Some(Outgoing::SetDemands(latest.clone()))
    }
}
