//! Identities, entries of the audit log and events, as they are sent.

use access::{Identity, Kind, Limits, Permissions};
use history::{Entry, Event, Subject};
use proffer_proto::v1;
use proto_types::{Principal, TaskKey};

/// The kind of the event in which an agent reports the last output lines of a task.
pub const TASK_OUTPUT: &str = Event::TASK_OUTPUT;

/// The old form of `FindResponsibleUser`: servers of 0.4 put it before a user's id in `Identify`.
pub const RESPONSIBLE_FOR: &str = "responsible-for:";

#[derive(Debug, thiserror::Error)]
#[error("the master named the principal {0:?}, which this version does not know")]
pub(crate) struct UnknownPrincipal(String);

#[must_use]
pub fn identity(identity: &Identity) -> v1::Identity {
    let Limits { calls, frameworks, streams, bytes } = identity.limits;
    let [calls, frameworks, streams, bytes] = [calls, frameworks, streams, bytes].map(Some);
    let task = identity.task.as_ref().map(|task| (task.framework.to_string(), task.task.to_string()));
    let (framework_id, task_id) = task.unwrap_or_default();
    v1::Identity {
        principal: identity.principal.to_string(),
        permissions: identity.permissions.to_string(),
        unix_user: identity.unix_user.clone().unwrap_or_default(),
        limits: Some(v1::PrincipalLimits { calls, frameworks, streams, bytes }),
        framework_id,
        task_id,
        administrators: identity.administrators.clone(),
        separates_users: identity.separates_users,
    }
}

/// Reads an identity. Permissions that only later versions know are left out.
pub(crate) fn read_identity(wire: v1::Identity) -> Result<Identity, UnknownPrincipal> {
    let wrong = || UnknownPrincipal(wire.principal.clone());
    let kind = Some(Kind::of(&wire.principal)).filter(|kind| *kind != Kind::Anonymous).ok_or_else(wrong)?;
    let known = wire.permissions.split(',').filter_map(|word| word.parse().ok());
    let limits = wire.limits.unwrap_or_default();
    let task = wire.framework_id.parse().ok().zip(wire.task_id.parse().ok());
    Ok(Identity {
        principal: Principal::new(&wire.principal).map_err(|_| wrong())?,
        kind,
        permissions: known.fold(Permissions::default(), |all, more| all.with(&more)),
        unix_user: Some(wire.unix_user).filter(|user| !user.is_empty()),
        limits: Limits {
            calls: limits.calls(),
            frameworks: limits.frameworks(),
            streams: limits.streams(),
            bytes: limits.bytes(),
        },
        task: task.map(|(framework, task)| TaskKey { framework, task }),
        administrators: wire.administrators,
        separates_users: wire.separates_users,
        // Only the master decides by it.
        is_for_leftovers: false,
    })
}

#[must_use]
pub fn entry(entry: Entry) -> v1::AuditEntry {
    let Entry { id, time_ms, server, principal, address, action, object, result, message, reporter } = entry;
    v1::AuditEntry { id, time_ms, server, principal, address, action, object, result, message, reporter }
}

#[must_use]
pub fn read_entry(wire: v1::AuditEntry) -> Entry {
    let v1::AuditEntry { id, time_ms, server, principal, address, action, object, result, message, reporter } = wire;
    Entry { id, time_ms, server, principal, address, action, object, result, message, reporter }
}

#[must_use]
pub fn event(event: Event) -> v1::HistoryEvent {
    let Event { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output } = event;
    let subject = |Subject { kind, id, framework, name }| v1::Subject { kind, id, framework_id: framework, name };
    let subjects = subjects.into_iter().map(subject).collect();
    v1::HistoryEvent { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output }
}

#[must_use]
pub fn read_event(wire: v1::HistoryEvent) -> Event {
    let v1::HistoryEvent { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output } = wire;
    let subjects = subjects.into_iter().map(read_subject).collect();
    Event { id, time_ms, kind, subjects, summary, is_failure, principal, owner, details, output }
}

#[must_use]
pub fn read_subject(wire: v1::Subject) -> Subject {
    let v1::Subject { kind, id, framework_id, name } = wire;
    Subject { kind, id, framework: framework_id, name }
}
