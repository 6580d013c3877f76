//! A reservation is stored as its placeholder, with one more field that earlier releases ignore.

use super::{Reservation, Slot, Status};
use crate::{
    app::{PathId, Timestamp},
    instances::{instance_fields, read_instance},
    stored::{Malformed, Read, Stored, bytes, moment, number, or_malformed, parse, path, text},
};
use proto_types::{Scalar, TaskId};
use serde_json::{Value, json};
use std::time::Duration;

pub(crate) fn write(reservation: &Reservation) -> Vec<u8> {
    let slot = |slot: &Slot| json!({"path": slot.path, "size": slot.size.milli(), "removed": slot.is_removed});
    let own = json!({
        "slots": reservation.slots.iter().map(slot).collect::<Vec<_>>(),
        "status": reservation.status.name(),
        "since": reservation.since.millis(),
        "keptSeconds": reservation.kept_for.as_secs(),
        "usedUntil": reservation.used_until.millis(),
        "minInstances": reservation.min_instances,
        "rearranged": reservation.is_rearranged,
        "reduced": reservation.is_reduced,
        "earlierApps": reservation.earlier_apps.iter().map(PathId::as_str).collect::<Vec<_>>(),
        "lastRelease": reservation.last_release.map(Timestamp::millis),
        "lastInstance": reservation.last_instance.as_ref().map(TaskId::as_str),
        "laterRelease": reservation.has_later_release,
    });
    let mut fields = instance_fields(&reservation.placeholder);
    fields.insert("reservation".to_owned(), own);
    bytes(&Value::Object(fields))
}

/// One that an earlier release has stored has no slots.
pub(crate) fn read(id: &TaskId, bytes: &[u8]) -> Read<Reservation> {
    let plain = Reservation::new(read_instance(id, bytes)?);
    let plain = plain.ok_or(Malformed::Invalid("its name is not a valid reservation"))?;
    let value = parse(bytes)?;
    let Some(own) = value.get("reservation").map(Stored::of).transpose()? else { return Ok(plain) };
    Ok(Reservation {
        slots: own.each("slots", read_slot)?,
        status: own.need("status", |name| Status::ALL.into_iter().find(|status| name == status.name()))?,
        since: own.need("since", moment)?,
        kept_for: Duration::from_secs(own.need("keptSeconds", number)?),
        used_until: own.need("usedUntil", moment)?,
        min_instances: own.need("minInstances", |count| usize::try_from(count.as_u64()?).ok())?,
        is_rearranged: own.need("rearranged", Value::as_bool)?,
        is_reduced: own.need("reduced", Value::as_bool)?,
        earlier_apps: own.each("earlierApps", |app| or_malformed(app, path))?.into_iter().collect(),
        last_release: own.may("lastRelease", moment)?,
        last_instance: own.may("lastInstance", |id| TaskId::new(id.as_str()?).ok())?,
        has_later_release: own.may("laterRelease", Value::as_bool)?.unwrap_or(false),
        ..plain
    })
}

fn read_slot(value: &Value) -> Read<Slot> {
    let stored = Stored::of(value)?;
    Ok(Slot {
        path: stored.need("path", text)?,
        size: Scalar::from_milli(stored.need("size", number)?),
        is_removed: stored.need("removed", Value::as_bool)?,
    })
}
