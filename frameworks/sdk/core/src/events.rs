//! Handles the events of the master's stream.

use crate::{Effect, Outcome, Session, StreamId, Subscription};
use proto_types::{
    ClusterId, FrameworkId, Offer, OfferId, SchedulerEvent, SessionId,
    demand::OfferDetails,
    scheduling::{CloseReason, Event, NumberedEvent},
};

impl Session {
    pub(crate) fn on_event(&mut self, stream: StreamId, event: NumberedEvent) {
        if self.link.stream() != Some(stream) {
            return;
        }
        if event.epoch < self.epoch {
            let message =
                format!("the master has epoch {}, but the newer epoch {} has already begun", event.epoch, self.epoch);
            return self.reconnect_later(&message);
        }
        self.link.record_activity(self.now);
        let NumberedEvent { number, epoch, event } = event;
        match event {
            Event::Subscribed { framework, session, cluster, heartbeat_interval, resumed, capabilities, .. } => {
                self.epoch = epoch;
                self.master_capabilities = capabilities;
                self.link.open(stream, heartbeat_interval, self.now);
                self.store_identity(&framework, &cluster);
                self.deliver_state();
                self.deliver(SchedulerEvent::Subscribed { framework, resumed });
                self.on_subscribed(session, number, resumed);
            }
            Event::Standby { framework, heartbeat_interval } if !self.link.is_open() => {
                // Remember the framework's id for the next subscription. If the master is restored from a backup, it
                // may no longer know the framework's name. With the id, this scheduler can still find the framework's
                // tasks.
                self.config.framework.id = Some(framework.clone());
                if self.link.stand_by(stream, heartbeat_interval, self.now) {
                    self.deliver(SchedulerEvent::Standby(framework));
                }
            }
            Event::StoredState { version, entries } if !self.link.is_open() => self.state.receive(version, entries),
            Event::Closed { reason, message } => self.on_closed(reason, message),
            _ if !self.link.is_open() => self.reconnect_later("the master's first event was not the subscription"),
            Event::Heartbeat => {
                self.link.reset_failures();
                self.check_for_gap(number);
            }
            event => {
                if self.is_next(number) {
                    self.on_numbered(event);
                }
            }
        }
    }

    /// Checks the number of a new event, and returns whether the caller should handle the event.
    ///
    /// If the event is the next one in order, this records its number and returns true. If the event is a duplicate,
    /// this returns false. If earlier events are missing, this also returns false, and the session reconnects to get
    /// the missing events.
    fn is_next(&mut self, number: u64) -> bool {
        let Some(subscription) = &mut self.subscription else {
            debug_assert!(false, "numbered events are only read from an open stream, which has a subscription");
            return false;
        };
        if number <= subscription.last {
            return false;
        }
        if number > subscription.last + 1 {
            let message = format!("event {} is missing", subscription.last + 1);
            self.reconnect_later(&message);
            return false;
        }
        subscription.last = number;
        true
    }

    fn check_for_gap(&mut self, number: u64) {
        if let Some(subscription) = &self.subscription
            && number > subscription.last
        {
            let message = format!("event {} is missing", subscription.last + 1);
            self.reconnect_later(&message);
        }
    }

    fn store_identity(&mut self, framework: &FrameworkId, cluster: &ClusterId) {
        let info = &mut self.config.framework;
        if info.id.as_ref() == Some(framework) && self.config.cluster.as_ref() == Some(cluster) {
            return;
        }
        info.id = Some(framework.clone());
        self.config.cluster = Some(cluster.clone());
        self.out.push(Effect::Keep { framework: framework.clone(), cluster: cluster.clone() });
    }

    fn on_subscribed(&mut self, session: SessionId, number: u64, resumed: bool) {
        let is_same_session =
            resumed && self.subscription.as_ref().is_some_and(|subscription| subscription.session == session);
        self.renew_demands(is_same_session);
        if is_same_session {
            return;
        }
        let is_first = self.subscription.is_none();
        self.subscription = Some(Subscription { session, last: number, resumable: true });
        self.begin_session(is_first);
    }

    /// Starts over after a subscription that did not resume the previous one.
    ///
    /// The scheduler is told that all its offers are rescinded. Calls that have no answer are sent again, except for
    /// launches, which `resolve_old_accepts` handles. Then the session reconciles all tasks.
    fn begin_session(&mut self, is_first: bool) {
        let offers: Vec<OfferId> = std::mem::take(&mut self.offers).into_keys().collect();
        if !offers.is_empty() {
            self.deliver(SchedulerEvent::Rescinded(offers));
        }
        self.await_reconciliation();
        self.resolve_old_accepts();
        self.repeat_old_calls();
        self.calls.end_pause();
        self.send_demands_first();
        if is_first && self.adopted {
            self.reconcile_all_tasks(false);
        }
        self.reconcile_known_tasks();
        self.kill_again();
    }

    fn on_closed(&mut self, reason: CloseReason, message: String) {
        match reason {
            CloseReason::Superseded => self.stop(Outcome::Superseded { message, by: None }),
            CloseReason::Removed if self.stopping.as_ref().is_some_and(|stopping| stopping.teardown) => {
                self.stop(Outcome::TornDown);
            }
            CloseReason::Removed => self.stop(Outcome::Removed { message }),
            CloseReason::TooSlow => {
                self.disable_resume();
                self.reconnect_later(&message);
            }
            CloseReason::LeadershipLost => self.follow_leader(None),
            CloseReason::Reconnected => self.on_replaced(&message),
        }
    }

    fn on_numbered(&mut self, event: Event) {
        match event {
            Event::Offers(offers, details) => self.on_offers(offers, details),
            Event::Release(requests) => self.on_release(requests),
            Event::Rescinded(ids) => {
                // The scheduler need not hear about offers that it has already accepted or declined.
                let gone: Vec<OfferId> = ids.into_iter().filter(|id| self.offers.remove(id).is_some()).collect();
                if !gone.is_empty() {
                    self.deliver(SchedulerEvent::Rescinded(gone));
                }
            }
            Event::Updates(statuses) => self.on_updates(statuses),
            Event::Message { agent, executor, data } => self.deliver(SchedulerEvent::Message { agent, executor, data }),
            Event::Failure { agent, executor, message } => {
                self.deliver(SchedulerEvent::Failure { agent, executor, message })
            }
            Event::AgentNotices(notices) => self.deliver(SchedulerEvent::AgentNotices(notices)),
            Event::Standby { .. }
            | Event::StoredState { .. }
            | Event::Subscribed { .. }
            | Event::Heartbeat
            | Event::Closed { .. } => {}
        }
    }

    fn on_offers(&mut self, offers: Vec<Offer>, details: Vec<OfferDetails>) {
        if !details.is_empty() {
            self.deliver(SchedulerEvent::OfferDetails(details));
        }
        for offer in &offers {
            self.offers.insert(offer.id.clone(), offer.agent.clone());
        }
        self.deliver(SchedulerEvent::Offers(offers));
    }
}
