//! The good releases of an app or pod, and the failure of its current one.

use crate::{
    app::Timestamp,
    scheduler::{PreviousGood, ReleaseFailure, Releases},
    stored::{Read, Stored, bytes, moment, or_malformed, parse, text},
};
use serde_json::{Value, json};

pub(crate) fn releases(releases: &Releases) -> Vec<u8> {
    let failure = releases.failure.as_ref().map(|ReleaseFailure { config_version, at, reason, is_provisional }| {
        json!({"configVersion": config_version.millis(), "at": at.millis(), "reason": reason, "provisional": is_provisional})
    });
    let accepted: Vec<u64> = releases.accepted.iter().map(|one| one.millis()).collect();
    let previous = releases.previous.map(|PreviousGood { config_version, replaced_at }| {
        json!({"configVersion": config_version.millis(), "replacedAt": replaced_at.millis()})
    });
    let [last_good, stable] = [releases.last_good, releases.stable].map(|one| one.map(Timestamp::millis));
    bytes(&json!({
        "lastGood": last_good, "accepted": accepted, "failure": failure, "stable": stable, "previous": previous,
        "untouchedVolumes": releases.has_untouched_volumes,
    }))
}

pub(crate) fn read_releases(bytes: &[u8]) -> Read<Releases> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    Ok(Releases {
        last_good: stored.may("lastGood", moment)?,
        accepted: stored.each("accepted", |value| or_malformed(value, moment))?,
        failure: stored.get("failure").map(failure_of).transpose()?,
        stable: stored.may("stable", moment)?,
        previous: stored.get("previous").map(previous_of).transpose()?,
        has_untouched_volumes: stored.may("untouchedVolumes", Value::as_bool)?.unwrap_or(false),
        ..Releases::default()
    })
}

fn previous_of(value: &Value) -> Read<PreviousGood> {
    let stored = Stored::of(value)?;
    Ok(PreviousGood {
        config_version: stored.need("configVersion", moment)?,
        replaced_at: stored.need("replacedAt", moment)?,
    })
}

fn failure_of(value: &Value) -> Read<ReleaseFailure> {
    let stored = Stored::of(value)?;
    Ok(ReleaseFailure {
        config_version: stored.need("configVersion", moment)?,
        at: stored.need("at", moment)?,
        reason: stored.need("reason", text)?,
        is_provisional: stored.may("provisional", Value::as_bool)?.unwrap_or(false),
    })
}
