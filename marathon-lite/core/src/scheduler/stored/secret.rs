//! The versions of a secret or configuration file. Each value is an object of its own.

use crate::{
    deployment::DeploymentId,
    secrets::{Entry, Rollout, Version},
    stored::{Read, Stored, bytes, moment, number, parse, text},
};
use serde_json::json;

pub(crate) fn secret(entry: &Entry) -> Vec<u8> {
    let versions = entry.versions.iter().map(|(number, Version { created, principal, replaced })| {
        json!({"version": number, "created": created.millis(), "principal": principal, "replaced": replaced})
    });
    let rollout = entry.rollout.as_ref();
    bytes(&json!({
        "current": entry.current,
        "last": entry.last,
        "versions": versions.collect::<Vec<_>>(),
        "deployment": rollout.map(|rollout| &rollout.deployment.0),
        "from": rollout.map(|rollout| rollout.from),
    }))
}

pub(crate) fn read_secret(bytes: &[u8]) -> Read<Entry> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    let versions = stored.each("versions", |value| {
        let one = Stored::of(value)?;
        let version = Version {
            created: one.need("created", moment)?,
            principal: one.may("principal", text)?,
            replaced: one.may("replaced", number)?,
        };
        Ok((one.need("version", number::<u32>)?, version))
    })?;
    let rollout = stored.may("deployment", text)?.zip(stored.may("from", number::<u32>)?);
    Ok(Entry {
        current: stored.need("current", number)?,
        last: stored.need("last", number)?,
        versions: versions.into_iter().collect(),
        rollout: rollout.map(|(id, from)| Rollout { deployment: DeploymentId(id), from }),
    })
}
