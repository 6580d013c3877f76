//! Handles schedulers that subscribe, subscribe again, replace another scheduler, or disconnect.

use super::{
    active_scheduler::{ActiveScheduler, Subscriber},
    session::{BufferedEvent, Session},
};
use crate::{
    Body, ConnectionId, Master, agents::reservation_owners::OfferedReservations, offers::expiry_backoff::ExpiryBackoff,
    state::timers::Timer,
};
use proto_types::{
    Epoch, FrameworkId, FrameworkInfo, Principal, Role,
    capabilities::Capabilities,
    registry::Fact,
    scheduling::{CREDIT_MAX, CloseReason, Event, Refusal, Resume, Subscribe, Wants, superseded},
};
use std::{cmp::Ordering, collections::BTreeSet, sync::Arc};

/// How many takeovers the master remembers for each framework. In a takeover, a new scheduler replaces a connected one.
///
/// If all remembered takeovers are recent, two schedulers keep replacing each other, and the master reports a problem.
pub(crate) const TAKEOVERS_KEPT: usize = 4;

/// The effect of a subscription on its framework.
enum Admission {
    New,
    TakesOver(FrameworkId),
    Reconnects(FrameworkId),
}

impl Master {
    pub(crate) fn on_subscribe(&mut self, connection: ConnectionId, principal: &Principal, request: &Subscribe) {
        if let Some(later) = self.later_leader(request) {
            // Only end the term if the scheduler has named this cluster. Otherwise, its ids may come from another
            // cluster, whose epochs say nothing about this one.
            if request.cluster.is_some() {
                self.on_later_epoch(principal, later);
            }
            let message = "a newer master has become the leader";
            return self.close_without_session(connection, None, CloseReason::LeadershipLost, message);
        }
        if let Err(refusal) = self.check_subscription(request) {
            return self.out.push(self.last_removal, Body::RefuseSubscription(connection, refusal));
        }
        if request.by_name {
            return self.on_subscribe_by_name(connection, principal, request);
        }
        match self.admit(request) {
            Err(refusal) => {
                let id = request.framework.id.as_ref();
                let written = id.and_then(|id| self.frameworks.get(id)).and_then(|framework| framework.written);
                self.out.push(self.last_removal.max(written), Body::RefuseSubscription(connection, refusal));
            }
            Ok(Admission::New) => self.register_framework(connection, principal, request),
            Ok(Admission::TakesOver(id)) => {
                let given = self.frameworks.get(&id).map_or(0, |framework| framework.incarnation);
                self.note_takeover(&id);
                // The old scheduler stops for good when it hears of the takeover. So the master writes to the log
                // first, and the event that closes the old stream waits until that entry is stored.
                self.reregister_framework(&id, principal, request);
                self.frameworks.supersede_session(&id, given);
                self.close_stream(&id, CloseReason::Superseded, &superseded(request.incarnation, given));
                self.make_active(&id, connection, request);
            }
            Ok(Admission::Reconnects(id)) => {
                self.reregister_framework(&id, principal, request);
                self.close_stream(&id, CloseReason::Reconnected, "this scheduler opened another stream");
                self.continue_session(&id, connection, request);
            }
        }
    }

    /// Resumes the active scheduler's session if possible. Otherwise, opens a new session.
    pub(super) fn continue_session(&mut self, id: &FrameworkId, connection: ConnectionId, request: &Subscribe) {
        if !request.resume.as_ref().is_some_and(|resume| self.resume_session(id, connection, resume)) {
            self.open_session(id, connection);
        }
    }

    fn note_takeover(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.change(id).filter(|framework| framework.is_connected()) else { return };
        if framework.takeovers.len() == TAKEOVERS_KEPT {
            framework.takeovers.remove(0);
        }
        framework.takeovers.push(self.now.wall);
    }

    /// Returns the epoch in the request's framework id or session id, if that epoch is later than this master's.
    ///
    /// A later epoch has two possible causes. Either another master has become the leader, and this master has not
    /// noticed yet. Or this master's registry was restored from a backup. In both cases, this master may never have
    /// heard of the framework, so it must not decide on the subscription.
    fn later_leader(&self, request: &Subscribe) -> Option<Epoch> {
        if request.cluster.as_ref().is_some_and(|theirs| *theirs != self.cluster) {
            return None;
        }
        let framework = request.framework.id.as_ref().map(|id| id.as_str());
        let session = request.resume.as_ref().map(|resume| resume.session.as_str());
        Self::latest_epoch(framework.into_iter().chain(session)).filter(|epoch| *epoch > self.epoch)
    }

    fn check_subscription(&self, request: &Subscribe) -> Result<(), Refusal> {
        validate(&request.framework, &request.wants)?;
        match request.cluster.as_ref().filter(|theirs| **theirs != self.cluster) {
            Some(theirs) => Err(Refusal::WrongCluster { here: self.cluster.clone(), theirs: theirs.clone() }),
            None => Ok(()),
        }
    }

    fn admit(&self, request: &Subscribe) -> Result<Admission, Refusal> {
        let Some(id) = request.framework.id.clone() else { return Ok(Admission::New) };
        let Some(framework) = self.frameworks.get(&id).filter(|framework| !framework.removed) else {
            let lost = self.frameworks.get(&id).is_none() && self.may_be_lost_framework(&id);
            return if lost { Ok(Admission::New) } else { Err(Refusal::FrameworkRemoved(id)) };
        };
        if framework.named.is_some() {
            let message =
                format!("framework {id} has the lasting name {}; subscribe by that name", framework.info.name);
            return Err(Refusal::Invalid { field: "framework.id".to_owned(), message });
        }
        let claimant = match request.incarnation.cmp(&framework.incarnation) {
            Ordering::Less => Subscriber::Earlier,
            Ordering::Equal => {
                framework.active_scheduler.as_ref().map_or(Subscriber::Later, |active| active.classify(request))
            }
            Ordering::Greater => Subscriber::Later,
        };
        match claimant {
            Subscriber::Active => Ok(Admission::Reconnects(id)),
            Subscriber::Later => Ok(Admission::TakesOver(id)),
            Subscriber::Earlier => {
                Err(Refusal::Superseded { current: framework.incarnation, given: request.incarnation })
            }
        }
    }

    /// Makes this scheduler the framework's active one, and opens a new session for it.
    pub(super) fn make_active(&mut self, id: &FrameworkId, connection: ConnectionId, request: &Subscribe) {
        self.open_session(id, connection);
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "a framework is stored before it gets a session");
            return;
        };
        // Clear the cached Accept verdicts, because a restarted scheduler may number its requests from 1 again.
        framework.verdict_cache = Default::default();
        framework.small_offers = request.small_offers;
        framework.offered_reservations =
            if request.skips_reservations { OfferedReservations::OfOperators } else { OfferedReservations::All };
        framework.active_scheduler =
            framework.session.as_ref().map(|session| ActiveScheduler::new(request, &session.id));
    }

    fn register_framework(&mut self, connection: ConnectionId, principal: &Principal, request: &Subscribe) {
        // A new framework normally has no id yet. If the request has an id, the framework was registered earlier, but
        // the registry with its record was lost. The framework then keeps its id.
        let id = request.framework.id.clone().unwrap_or_else(|| self.ids.framework());
        let info = Arc::new(FrameworkInfo { id: Some(id.clone()), ..request.framework.clone() });
        self.store_framework(id.clone(), info, request.incarnation, principal);
        self.set_drain_policy(&id, request.drain_policy);
        self.update_offer_settings(&id, request.wants.clone());
        self.subscribe_roles(&id);
        self.make_active(&id, connection, request);
    }

    pub(super) fn reregister_framework(&mut self, id: &FrameworkId, principal: &Principal, request: &Subscribe) {
        self.replace_description(id, principal, request.framework.clone(), Some(request.incarnation));
        self.set_drain_policy(id, request.drain_policy);
        self.update_offer_settings(id, request.wants.clone());
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "only a known framework registers again");
            return;
        };
        framework.subscriber = principal.clone();
        framework.is_expected = false;
        if let Some(away) = framework.away.take() {
            let written = self.out.append(principal, Fact::FrameworkConnected { framework: id.clone() });
            framework.written = Some(written);
            self.timers.cancel(Some(away.failover));
            self.timers.cancel(Some(away.checkpoint));
        }
    }

    /// Replaces the framework's description, and writes the description to the log if anything has changed.
    pub(crate) fn replace_description(
        &mut self,
        id: &FrameworkId,
        principal: &Principal,
        info: FrameworkInfo,
        incarnation: Option<u64>,
    ) {
        let Some(framework) = self.frameworks.change(id) else { return };
        let info = FrameworkInfo { id: Some(id.clone()), ..info };
        let incarnation = incarnation.unwrap_or(framework.incarnation);
        let is_claimed = principal.is_verified() && framework.principal != *principal;
        if *framework.info == info && framework.incarnation == incarnation && !is_claimed {
            return;
        }
        if is_claimed {
            framework.pass_to_subscriber(principal.clone());
        }
        let info = Arc::new(info);
        let old = std::mem::replace(&mut framework.info, Arc::clone(&info));
        framework.incarnation = incarnation;
        framework.written = Some(self.out.append(principal, framework.fact()));
        let kept: BTreeSet<&Role> = info.roles.iter().collect();
        let dropped: BTreeSet<Role> = old.roles.iter().filter(|role| !kept.contains(role)).cloned().collect();
        let lost = |role: &Role| dropped.contains(role);
        let offers: Vec<_> = framework.offers.iter().cloned().collect();
        self.frameworks.update_name_rank(id);
        let gone = offers.into_iter().filter(|offer| self.offers.get(offer).is_some_and(|offer| lost(&offer.role)));
        let gone: Vec<_> = gone.collect();
        self.rescind(gone);
        for role in &dropped {
            self.leave_role(role, id);
        }
        self.subscribe_roles(id);
    }

    pub(crate) fn update_offer_settings(&mut self, id: &FrameworkId, wants: Wants) {
        let Some(framework) = self.frameworks.change(id) else { return };
        framework.suppressed = wants.suppressed.iter().cloned().collect();
        framework.wants = wants;
        framework.wants.credit.offers = framework.wants.credit.offers.clamp(1, CREDIT_MAX);
        framework.wants.credit.updates = framework.wants.credit.updates.clamp(1, CREDIT_MAX);
        self.activate(id);
    }

    pub(crate) fn subscribe_roles(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        self.budgets.set_owner(id, Some(framework), self.now.wall);
        for role in &framework.info.roles {
            self.roles.subscribe(role, id);
            self.roles.set_owner(role, id, framework.principal.user());
        }
        self.activate(id);
    }

    /// Tells the role tree in which roles the framework wants offers, and marks the framework for the next
    /// allocation round.
    pub(crate) fn activate(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        let connected = framework.is_connected() && !framework.removed;
        let handle = self.frameworks.handle(id).unwrap_or_default();
        for role in &framework.info.roles {
            if connected && !framework.suppressed.contains(role) {
                self.roles.activate(role, id, handle);
            } else {
                self.roles.deactivate(role, id);
            }
        }
        if connected {
            self.frameworks.dirty.insert(id.clone());
            self.planner.offer_room_of(id);
        }
    }

    fn open_session(&mut self, id: &FrameworkId, connection: ConnectionId) {
        let offers: Vec<_> =
            self.frameworks.get(id).map(|framework| framework.offers.iter().cloned().collect()).unwrap_or_default();
        for offer in &offers {
            self.release_offer(offer);
        }
        let session = self.ids.session();
        let ring = self.config.event_ring;
        let new = Session::new(session.clone(), connection, self.epoch, ring);
        self.frameworks.set_session(id, Some(new));
        self.planner.expect_demands(id, self.now.monotonic);
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "a framework is stored before it gets a session");
            return;
        };
        framework.expiry = ExpiryBackoff::default();
        framework.in_flight = 0;
        framework.backlog.clear();
        for (task_id, task) in &mut framework.tasks {
            task.sent = 0;
            if !task.tail.is_empty() {
                framework.backlog.insert(task_id.clone());
            }
        }
        self.connect(id, connection);
        let event = self.subscribed(id, session, false);
        self.send_event(id, None, event);
        self.send_notice_snapshot(id);
        self.send_updates(id);
    }

    /// Resumes a broken stream if the session has buffered all events that the scheduler has missed. Returns whether
    /// the stream was resumed.
    fn resume_session(&mut self, id: &FrameworkId, connection: ConnectionId, resume: &Resume) -> bool {
        let Some(framework) = self.frameworks.change(id) else { return false };
        let Some(session) = framework.session.as_mut().filter(|session| session.id == resume.session) else {
            return false;
        };
        let Some(missed) = session.after(resume.after_event) else { return false };
        session.connection = Some(connection);
        let session = session.id.clone();
        let written = framework.written;
        self.connect(id, connection);
        let event = self.subscribed(id, session, true);
        let Some(session) = self.frameworks.change(id).and_then(|framework| framework.session.as_ref()) else {
            debug_assert!(false, "the session was found above");
            return false;
        };
        self.out.push(written, Body::ToScheduler(connection, session.unnumbered(resume.after_event, event)));
        for BufferedEvent { after, event } in missed {
            self.out.push(after, Body::ToScheduler(connection, event));
        }
        self.send_updates(id);
        true
    }

    fn connect(&mut self, id: &FrameworkId, connection: ConnectionId) {
        self.frameworks.connections.insert(connection, id.clone());
        let due = self.now.monotonic + self.config.heartbeat_interval;
        let heartbeat = self.timers.set(due, Timer::Heartbeat(id.clone()));
        if let Some(framework) = self.frameworks.change(id) {
            self.timers.cancel(framework.heartbeat.replace(heartbeat));
        }
        self.activate(id);
    }

    fn subscribed(&self, id: &FrameworkId, session: proto_types::SessionId, resumed: bool) -> Event {
        Event::Subscribed {
            framework: id.clone(),
            session,
            cluster: self.cluster.clone(),
            heartbeat_interval: self.config.heartbeat_interval,
            resumed,
            version: self.config.version.clone(),
            capabilities: Capabilities::MASTER,
        }
    }

    /// Sends a `Closed` event on the framework's stream, and closes the stream. Does nothing if the
    /// framework has no stream.
    pub(crate) fn close_stream(&mut self, id: &FrameworkId, reason: CloseReason, message: &str) {
        let Some(framework) = self.frameworks.change(id) else { return };
        let after = framework.written;
        let Some(session) = framework.session.as_mut() else { return };
        let Some(connection) = session.connection.take() else { return };
        let event = Event::Closed { reason, message: message.to_owned() };
        let last = session.unnumbered(session.last(), event);
        self.timers.cancel(framework.heartbeat.take());
        self.frameworks.connections.remove(&connection);
        self.out.push(after, Body::ToScheduler(connection, last));
        self.out.push(after, Body::CloseConnection(connection));
    }

    pub(crate) fn on_scheduler_closed(&mut self, connection: ConnectionId, too_slow: bool) {
        let Some(id) = self.frameworks.connections.remove(&connection) else {
            return self.on_standby_closed(connection);
        };
        let Some(framework) = self.frameworks.change(&id) else { return };
        self.timers.cancel(framework.heartbeat.take());
        if let Some(session) = framework.session.as_mut() {
            session.connection = None;
        }
        // A scheduler that read too slowly must start a new session. Resuming the old session would send it the same
        // flood of events again.
        if too_slow {
            self.frameworks.set_session(&id, None);
        }
        self.on_scheduler_left(&id);
    }

    pub(crate) fn on_heartbeat(&mut self, id: &FrameworkId) {
        let due = self.now.monotonic + self.config.heartbeat_interval;
        let timer = self.timers.set(due, Timer::Heartbeat(id.clone()));
        let Some(framework) = self.frameworks.change_unseen(id) else { return };
        framework.heartbeat = Some(timer);
        let after = framework.written;
        let Some(session) = framework.session.as_ref() else { return };
        if let Some(connection) = session.connection {
            let event = session.unnumbered(session.last(), Event::Heartbeat);
            self.out.push(after, Body::ToScheduler(connection, event));
        }
    }
}

pub(crate) fn validate(info: &FrameworkInfo, wants: &Wants) -> Result<(), Refusal> {
    let invalid = |field: &str, message: String| Err(Refusal::Invalid { field: field.to_owned(), message });
    if info.name.trim().is_empty() {
        return invalid("framework.name", "must not be empty, because users find the framework by its name".to_owned());
    }
    if info.roles.is_empty() {
        return invalid("framework.roles", "must name at least one role".to_owned());
    }
    let own: BTreeSet<&Role> = info.roles.iter().collect();
    let is_foreign = |role: &&Role| !own.contains(role);
    if let Some(role) = wants.suppressed.iter().find(is_foreign) {
        return invalid("suppressed_roles", format!("role {role} is not among the framework's roles"));
    }
    if let Some(role) = wants.constraints.keys().find(is_foreign) {
        return invalid("offer_constraints", format!("role {role} is not among the framework's roles"));
    }
    Ok(())
}
