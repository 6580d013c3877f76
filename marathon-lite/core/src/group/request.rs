//! The bodies of requests about groups, from JSON to the tree that they want.

use super::{Root, finalize, read};
use crate::{
    app::{PathId, Timestamp},
    capabilities::Capabilities,
    json::{Item, Refusal, Report},
};
use serde_json::Value;

#[derive(Debug, Clone, PartialEq)]
pub enum GroupChange {
    /// That the tree is this.
    To {
        id: PathId,
        /// The tree, with ports and versions, checked.
        root: Root,
    },
    /// That the group is as it was in a version of the tree.
    Back { id: PathId, version: Timestamp },
}

/// Reads what is wanted of a group: of the one that the body names, seen from `base`, or of `base` itself.
pub fn change(
    body: &Value,
    base: &PathId,
    before: &Root,
    version: Timestamp,
    capabilities: &Capabilities,
) -> Result<GroupChange, Refusal> {
    let report = Report::default();
    let Some(update) = read(&Item::body(body, &report), base, Some(base), capabilities) else {
        report.finish()?;
        return Err(Refusal::invalid("/id", "not defined"));
    };
    let id = update.id.clone();
    if let Some(version) = update.version {
        report.finish()?;
        return Ok(GroupChange::Back { id, version });
    }
    let mut after = before.clone();
    update.apply(&mut after, version, capabilities, &report);
    report.finish()?;
    let root = finalize(before, after, version, capabilities)?;
    Ok(GroupChange::To { id, root })
}

#[cfg(test)]
mod tests;
