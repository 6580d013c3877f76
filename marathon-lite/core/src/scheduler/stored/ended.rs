//! What became of a deployment.

use crate::{
    app::PathId,
    deployment::{DeploymentId, Described, Ended, Note, Outline, Successor},
    stored::{Read, Stored, bytes, moment, number, parse, path, text},
};
use serde_json::{Value, json};

pub(crate) fn ended(ended: &Ended) -> Vec<u8> {
    let Ended { id, version, group, at, failure, successor, outline } = ended;
    let successor = successor.as_ref().map(|next| json!({"id": next.id.0, "isRollback": next.is_rollback}));
    bytes(&json!({
        "id": id.0, "version": version.millis(), "at": at.millis(), "failure": failure, "successor": successor,
        "group": group.as_str(), "outline": outline.as_ref().map(outline_value),
    }))
}

pub(crate) fn read_ended(bytes: &[u8]) -> Read<Ended> {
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
        outline: stored.get("outline").map(outline_of).transpose()?,
    })
}

fn outline_value(outline: &Outline) -> Value {
    let Outline { principal, is_rollback, steps, reached, actions, left_out, notes } = outline;
    let action = |Described { step, id, text }: &Described| json!({"step": step, "id": id.as_str(), "text": text});
    json!({
        "principal": principal, "isRollback": is_rollback, "steps": steps, "reached": reached,
        "actions": actions.iter().map(action).collect::<Value>(), "leftOut": left_out,
        "notes": notes.iter().map(Note::stored).collect::<Value>(),
    })
}

fn outline_of(value: &Value) -> Read<Outline> {
    let stored = Stored::of(value)?;
    let action = |value: &Value| {
        let action = Stored::of(value)?;
        Ok(Described {
            step: action.need("step", number)?,
            id: action.need("id", path)?,
            text: action.need("text", text)?,
        })
    };
    Ok(Outline {
        principal: stored.may("principal", text)?,
        is_rollback: stored.need("isRollback", Value::as_bool)?,
        steps: stored.need("steps", number)?,
        reached: stored.need("reached", number)?,
        actions: stored.each("actions", action)?,
        left_out: stored.need("leftOut", number)?,
        notes: stored.each_if_any("notes", Note::read)?,
    })
}
