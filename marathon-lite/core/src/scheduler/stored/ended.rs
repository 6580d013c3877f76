//! What became of a deployment.

use crate::{
    app::PathId,
    deployment::{DeploymentId, Ended, Successor},
    stored::{Read, Stored, bytes, moment, parse, text},
};
use serde_json::{Value, json};

pub(in crate::scheduler) fn ended(ended: &Ended) -> Vec<u8> {
    let Ended { id, version, group, at, failure, successor } = ended;
    let successor = successor.as_ref().map(|next| json!({"id": next.id.0, "isRollback": next.is_rollback}));
    bytes(&json!({
        "id": id.0, "version": version.millis(), "at": at.millis(), "failure": failure, "successor": successor,
        "group": group.as_str(),
    }))
}

pub(in crate::scheduler) fn read_ended(bytes: &[u8]) -> Read<Ended> {
    let value = parse(bytes)?;
    let stored = Stored::of(&value)?;
    let successor = stored.get("successor").map(|value| {
        let successor = Stored::of(value)?;
        let is_rollback = successor.need("isRollback", Value::as_bool)?;
        Ok(Successor { id: DeploymentId(successor.need("id", text)?), is_rollback })
    });
    Ok(Ended {
        id: DeploymentId(stored.need("id", text)?),
        version: stored.need("version", moment)?,
        group: stored.may("group", |group| PathId::parse(group.as_str()?).ok())?.unwrap_or_else(PathId::root),
        at: stored.need("at", moment)?,
        failure: stored.may("failure", text)?,
        successor: successor.transpose()?,
    })
}
