//! Handles named frameworks, which schedulers find by a lasting name instead of by an id. This module finds or creates
//! such a framework, and decides which of its schedulers is the active one.

use super::{Framework, standbys::Standby, stored_state::StoredState};
use crate::{Body, ConnectionId, Master};
use proto_types::{
    FrameworkId, FrameworkInfo, Principal, SchedulerId,
    registry::Fact,
    scheduling::{CloseReason, Refusal, Subscribe},
    stored_state::SILENCE_TIMEOUT,
    time::Monotonic,
};
use std::sync::Arc;

/// The additional state of a framework with a lasting name.
#[derive(Debug, Default)]
pub(crate) struct Named {
    /// The scheduler that was active most recently. Only this scheduler may reconnect without reading the
    /// stored state again.
    scheduler: Option<SchedulerId>,
    /// The version that the stored state had when `scheduler` became active.
    ///
    /// A snapshot of the registry does not record this version. So the field is 0 if the master has recovered from a
    /// snapshot that was taken after `scheduler` became active.
    first_version: u64,
    /// When `scheduler` last subscribed or made a call.
    heard: Monotonic,
    /// The standbys, in the order of their subscriptions.
    pub(super) standbys: Vec<Standby>,
    pub(crate) state: StoredState,
}

/// The master's decision about a scheduler that subscribes to a named framework.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Returns,
    TakesOver,
    Waits,
    /// The scheduler's copy of the stored state is outdated, so the master closes the scheduler's stream
    /// with this message.
    IsFenced(&'static str),
}

const TAKEN_OVER: &str = "another scheduler of this framework has become the active one";
const RESTORED: &str = "the stored state is older than this scheduler's last write, because a backup was restored";

/// Whether two principals count as one owner when the master looks up a framework by name. All services count as one
/// owner, because each instance of a service has a different principal. All callers without a credential also count as
/// one owner, because such a caller can claim to be anybody.
pub(super) fn is_same_owner(left: &Principal, right: &Principal) -> bool {
    left == right || (left.is_service() && right.is_service()) || !(left.is_verified() || right.is_verified())
}

impl Named {
    pub(crate) fn set_scheduler(&mut self, scheduler: Option<SchedulerId>) {
        self.scheduler = scheduler;
        self.first_version = self.state.version();
    }

    /// Whether another scheduler has written to the stored state since `self.scheduler` saw version `known`.
    ///
    /// For example, scheduler B replaces scheduler A and writes to the state. Then a delayed subscription of A arrives,
    /// and makes A active again. A has now missed the writes of B.
    ///
    /// If `known` is only one version behind, that alone does not prove another writer. The scheduler may have made the
    /// last write itself, and the answer may have been lost.
    fn has_other_writes_after(&self, known: u64) -> bool {
        known < self.first_version || known < self.state.version().saturating_sub(1)
    }

    pub(crate) fn note_activity(&mut self, now: Monotonic) {
        self.heard = now;
    }

    pub(crate) fn fact(&self, id: &FrameworkId) -> Fact {
        Fact::FrameworkNamed { framework: id.clone(), scheduler: self.scheduler.clone() }
    }
}

impl Framework {
    /// Whether a standby may take over now.
    pub(super) fn is_vacant(&self, now: Monotonic) -> bool {
        let Some(named) = &self.named else { return false };
        let is_heard = self.is_connected() && now.since(named.heard) < SILENCE_TIMEOUT;
        named.scheduler.is_none() || !(is_heard || self.is_expected)
    }

    fn verdict(&self, request: &Subscribe, now: Monotonic) -> Verdict {
        let recorded = self.named.as_ref().filter(|named| named.scheduler == request.scheduler);
        match (recorded, request.state_version) {
            (Some(named), Some(known)) if known > named.state.version() => Verdict::IsFenced(RESTORED),
            (Some(named), Some(known)) if named.has_other_writes_after(known) => Verdict::IsFenced(TAKEN_OVER),
            (Some(_), _) => Verdict::Returns,
            (None, Some(_)) => Verdict::IsFenced(TAKEN_OVER),
            (None, None) if self.is_vacant(now) => Verdict::TakesOver,
            (None, None) => Verdict::Waits,
        }
    }
}

impl Master {
    pub(super) fn on_subscribe_by_name(
        &mut self,
        connection: ConnectionId,
        principal: &Principal,
        request: &Subscribe,
    ) {
        let id = match self.find_or_name(principal, request) {
            Ok(id) => id,
            Err(refusal) => return self.out.push(self.last_removal, Body::RefuseSubscription(connection, refusal)),
        };
        self.replace_earlier_standby(&id, request);
        let Some(framework) = self.frameworks.get(&id) else {
            debug_assert!(false, "the framework was just found or created");
            return;
        };
        match framework.verdict(request, self.now.monotonic) {
            Verdict::Returns => self.reconnect_named(&id, connection, principal, request),
            Verdict::TakesOver => self.take_over_named(&id, connection, principal, request),
            Verdict::Waits => self.add_standby(&id, connection, principal, request),
            Verdict::IsFenced(why) => {
                self.close_without_session(connection, framework.written, CloseReason::Superseded, why);
            }
        }
    }

    /// Returns the owner's framework with this lasting name.
    pub(super) fn named_framework(&self, owner: &Principal, name: &str) -> Option<&FrameworkId> {
        let mut named = self.frameworks.iter().filter(|(_, framework)| framework.named.is_some());
        let found =
            named.find(|(_, framework)| framework.info.name == name && is_same_owner(&framework.principal, owner));
        found.map(|(id, _)| id)
    }

    fn find_or_name(&mut self, principal: &Principal, request: &Subscribe) -> Result<FrameworkId, Refusal> {
        let name = &request.framework.name;
        if request.scheduler.is_none() {
            let message = "must not be empty, because it tells a named framework's schedulers apart".to_owned();
            return Err(Refusal::Invalid { field: "scheduler_id".to_owned(), message });
        }
        let found = self.named_framework(principal, name).cloned();
        let Some(id) = request.framework.id.clone() else {
            return found.map_or_else(|| self.create_named(principal, request), Ok);
        };
        let existing = self.frameworks.get(&id);
        let is_lost = existing.is_none() && self.may_be_lost_framework(&id);
        if !is_lost && existing.is_none_or(|framework| framework.removed) {
            return Err(Refusal::FrameworkRemoved(id));
        }
        match (found, existing) {
            (Some(found), _) if found == id => Ok(id),
            (Some(found), _) => {
                Err(Refusal::Conflict(format!("the name {name} belongs to framework {found}, not to {id}")))
            }
            (None, Some(other)) if other.named.is_some() => Err(Refusal::Conflict(format!(
                "framework {id} has the lasting name {} and belongs to {}",
                other.info.name, other.principal
            ))),
            (None, _) => {
                self.give_name(&id, principal, request);
                Ok(id)
            }
        }
    }

    /// Creates a named framework.
    ///
    /// This fails if a framework with the same name exists and has no owner. Such a framework dates from before the
    /// cluster required credentials, and may well be the caller's own. A second framework would start without the
    /// stored state of the first.
    fn create_named(&mut self, principal: &Principal, request: &Subscribe) -> Result<FrameworkId, Refusal> {
        let name = &request.framework.name;
        if let Some(id) = self.named_framework(&Principal::anonymous(), name) {
            return Err(Refusal::Conflict(format!(
                "framework {id} has the name {name}, but no owner; an operator can give it to you with `proffer \
                 framework hand-over {id} {}`",
                principal.name()
            )));
        }
        let id = self.ids.framework();
        self.give_name(&id, principal, request);
        Ok(id)
    }

    /// Stores the framework under the request's name, without an active scheduler.
    fn give_name(&mut self, id: &FrameworkId, principal: &Principal, request: &Subscribe) {
        if self.frameworks.get(id).is_some() {
            self.replace_description(id, principal, request.framework.clone(), None);
        } else {
            let info = Arc::new(FrameworkInfo { id: Some(id.clone()), ..request.framework.clone() });
            self.store_framework(id.clone(), info, request.incarnation, principal);
            self.subscribe_roles(id);
            self.arm_failover(id, request.framework.failover_timeout);
        }
        self.record_scheduler(id, None);
    }

    pub(super) fn record_scheduler(&mut self, id: &FrameworkId, scheduler: Option<SchedulerId>) {
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "a framework is stored before its scheduler is recorded");
            return;
        };
        let named = framework.named.get_or_insert_default();
        named.set_scheduler(scheduler);
        named.heard = self.now.monotonic;
        framework.written = Some(self.out.append(&framework.principal, named.fact(id)));
    }

    /// Makes the subscribing scheduler the active one.
    ///
    /// The master stores the takeover in the registry before it tells either scheduler. So every later leader knows of
    /// the takeover, and does not let the replaced scheduler reconnect.
    pub(super) fn take_over_named(
        &mut self,
        id: &FrameworkId,
        connection: ConnectionId,
        principal: &Principal,
        request: &Subscribe,
    ) {
        let given = self.frameworks.get(id).map_or(0, |framework| framework.incarnation);
        self.reregister_framework(id, principal, request);
        self.record_scheduler(id, request.scheduler.clone());
        self.frameworks.supersede_session(id, given);
        self.close_stream(id, CloseReason::Superseded, TAKEN_OVER);
        self.clear_filters(id, None);
        self.send_state(id, connection);
        self.make_active(id, connection, request);
    }

    fn reconnect_named(
        &mut self,
        id: &FrameworkId,
        connection: ConnectionId,
        principal: &Principal,
        request: &Subscribe,
    ) {
        self.reregister_framework(id, principal, request);
        self.close_stream(id, CloseReason::Reconnected, "this scheduler opened another stream");
        self.note_activity(id);
        if request.state_version.is_none() {
            self.send_state(id, connection);
        }
        if self.frameworks.get(id).is_some_and(|framework| framework.active_scheduler.is_some()) {
            self.continue_session(id, connection, request);
        } else {
            self.make_active(id, connection, request);
        }
    }

    /// Records that the framework's active scheduler is alive.
    pub(super) fn note_activity(&mut self, id: &FrameworkId) {
        if let Some(named) = self.frameworks.change_unseen(id).and_then(|framework| framework.named.as_mut()) {
            named.note_activity(self.now.monotonic);
        }
    }

    pub(super) fn check_name_kept(&self, id: &FrameworkId, new: &FrameworkInfo) -> Result<(), Refusal> {
        match self.frameworks.get(id) {
            Some(framework) if framework.named.is_some() && framework.info.name != new.name => Err(Refusal::Invalid {
                field: "framework.name".to_owned(),
                message: format!("the lasting name {} cannot change", framework.info.name),
            }),
            _ => Ok(()),
        }
    }
}
