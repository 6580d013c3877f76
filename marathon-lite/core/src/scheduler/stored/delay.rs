//! How long an app waits after its instances failed.

use crate::{
    launch::Delay,
    stored::{Read, Stored, bytes, moment, parse},
};
use serde_json::{Value, json};
use std::time::Duration;

pub(crate) fn delay(delay: &Delay) -> Vec<u8> {
    let Delay { config_version, length, until, max } = delay;
    bytes(&json!({
        "configVersion": config_version.millis(), "length": millis(*length), "until": until.millis(), "max": millis(*max),
    }))
}

pub(crate) fn read_delay(bytes: &[u8]) -> Read<Delay> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    let duration = |value: &Value| value.as_u64().map(Duration::from_millis);
    Ok(Delay {
        config_version: stored.need("configVersion", moment)?,
        length: stored.need("length", duration)?,
        until: stored.need("until", moment)?,
        max: stored.need("max", duration)?,
    })
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
