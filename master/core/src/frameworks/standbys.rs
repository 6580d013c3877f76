//! Handles standbys. A standby is a scheduler of a named framework that waits until the framework's active scheduler
//! ends or stops making calls.

use crate::{Body, ConnectionId, Master};
use proto_types::{
    FrameworkId, Principal,
    scheduling::{CloseReason, Event, Refusal, Subscribe},
    stored_state::SILENCE_TIMEOUT,
    time::Monotonic,
};
use std::collections::BTreeSet;

/// The maximum number of standbys of one framework. The master keeps each standby's subscription in memory.
const STANDBYS_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct Standby {
    connection: ConnectionId,
    principal: Principal,
    request: Subscribe,
    next_heartbeat: Monotonic,
}

impl Standby {
    pub(super) fn hostname(&self) -> &str {
        &self.request.framework.hostname
    }
}

impl Master {
    pub(super) fn add_standby(
        &mut self,
        id: &FrameworkId,
        connection: ConnectionId,
        principal: &Principal,
        request: &Subscribe,
    ) {
        let Some(named) = self.frameworks.change(id).and_then(|framework| framework.named.as_mut()) else { return };
        if named.standbys.len() >= STANDBYS_MAX {
            let refusal = Refusal::Conflict(format!("framework {id} already has {STANDBYS_MAX} standbys"));
            return self.out.push(None, Body::RefuseSubscription(connection, refusal));
        }
        let next_heartbeat = self.now.monotonic;
        named.standbys.push(Standby {
            connection,
            principal: principal.clone(),
            request: request.clone(),
            next_heartbeat,
        });
        self.frameworks.standby_connections.insert(connection, id.clone());
        self.send_standby_heartbeats(id);
    }

    /// Closes a standby's old stream. A standby can subscribe again before the master has noticed that the
    /// old stream is broken.
    pub(super) fn replace_earlier_standby(&mut self, id: &FrameworkId, request: &Subscribe) {
        for earlier in self.take_standbys(id, |standby| standby.request.scheduler == request.scheduler) {
            let message = "this scheduler opened another stream";
            self.close_without_session(earlier.connection, None, CloseReason::Reconnected, message);
        }
    }

    pub(super) fn on_standby_closed(&mut self, connection: ConnectionId) {
        if let Some(id) = self.frameworks.standby_connections.get(&connection).cloned() {
            self.take_standbys(&id, |standby| standby.connection == connection);
        }
    }

    pub(super) fn close_standbys(&mut self, id: &FrameworkId, reason: CloseReason, message: &str) {
        let written = self.frameworks.get(id).and_then(|framework| framework.written);
        for standby in self.take_standbys(id, |_| true) {
            self.close_without_session(standby.connection, written, reason, message);
        }
    }

    /// Makes a standby the active scheduler if the framework has no live scheduler. Returns whether a standby took
    /// over. The standby that subscribed last wins, because it is the most likely to be alive, and because it runs the
    /// new software version during an update.
    pub(super) fn promote_standby(&mut self, id: &FrameworkId) -> bool {
        let vacant = self.frameworks.get(id).filter(|framework| framework.is_vacant(self.now.monotonic));
        let latest = vacant.and_then(|framework| Some(framework.named.as_ref()?.standbys.last()?.connection));
        let Some(latest) = latest else { return false };
        for standby in self.take_standbys(id, |standby| standby.connection == latest) {
            self.take_over_named(id, standby.connection, &standby.principal, &standby.request);
        }
        true
    }

    /// Replaces each missing active scheduler with a standby, and sends heartbeats to the standbys.
    ///
    /// A scheduler is missing if it has stopped making calls, or if it has not subscribed with this leader in time.
    pub(crate) fn review_schedulers(&mut self) {
        if self.frameworks.expected_until.take_if(|until| *until <= self.now.monotonic).is_some() {
            let missing = self.frameworks.iter().filter(|(_, framework)| framework.is_expected);
            for id in missing.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
                if let Some(framework) = self.frameworks.change_unseen(&id) {
                    framework.is_expected = false;
                }
                self.offer_reservations_again(&id);
            }
        }
        let with_standbys: BTreeSet<FrameworkId> = self.frameworks.standby_connections.values().cloned().collect();
        for id in &with_standbys {
            self.promote_standby(id);
            self.send_standby_heartbeats(id);
        }
    }

    /// Restarts the schedulers' timeouts after this master has stalled. The master could not receive calls during the
    /// stall, so it must not count that time against the schedulers.
    pub(crate) fn restart_scheduler_clocks(&mut self) {
        if let Some(until) = &mut self.frameworks.expected_until {
            *until = self.now.monotonic + SILENCE_TIMEOUT;
        }
        for id in self.frameworks.connections.values().cloned().collect::<Vec<_>>() {
            self.note_activity(&id);
        }
    }

    fn send_standby_heartbeats(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.change_unseen(id) else { return };
        let written = framework.written;
        let heartbeat_interval = self.config.heartbeat_interval;
        let mut due = Vec::new();
        for standby in framework.named.iter_mut().flat_map(|named| &mut named.standbys) {
            if standby.next_heartbeat <= self.now.monotonic {
                standby.next_heartbeat = self.now.monotonic + heartbeat_interval;
                due.push(standby.connection);
            }
        }
        for connection in due {
            self.send_without_session(
                connection,
                written,
                Event::Standby { framework: id.clone(), heartbeat_interval },
            );
        }
    }

    fn take_standbys(&mut self, id: &FrameworkId, is_selected: impl Fn(&Standby) -> bool) -> Vec<Standby> {
        let Some(named) = self.frameworks.change(id).and_then(|framework| framework.named.as_mut()) else {
            return Vec::new();
        };
        let taken: Vec<Standby> = named.standbys.extract_if(.., |standby| is_selected(standby)).collect();
        for standby in &taken {
            self.frameworks.standby_connections.remove(&standby.connection);
        }
        taken
    }
}
