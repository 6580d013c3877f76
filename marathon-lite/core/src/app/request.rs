//! The bodies of requests about apps, from JSON to checked definitions.

use super::{AppDefinition, AppUpdate, PathId, Purpose, Timestamp, read::read};
use crate::{
    capabilities::Capabilities,
    json::{Fields, Item, Refusal, Report},
    validate,
};
use serde_json::Value;
use std::collections::BTreeSet;

/// What a client wants of an app that it names.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    /// To be as this.
    To(Box<AppDefinition>),
    /// To be as it was in this version.
    Back(Timestamp),
}

/// A new app.
pub fn define(body: &Value, capabilities: &Capabilities) -> Result<AppDefinition, Refusal> {
    let report = Report::default();
    let update = read(&Item::body(body, &report), &PathId::root(), None, Purpose::Definition, capabilities);
    let Some(id) = update.id().cloned() else { return Err(refusal(&report)) };
    let app = update.apply(&id, None, capabilities);
    validate::app(&app, None, "", capabilities, &report);
    report.finish().map(|()| app)
}

/// A change of the app with this id, or the app itself if it is new. If not `partial`, what is not in the body gets its
/// default. As in Marathon, an id in the body means nothing.
pub fn change(
    body: &Value,
    id: &PathId,
    existing: Option<&AppDefinition>,
    partial: bool,
    capabilities: &Capabilities,
) -> Result<Change, Refusal> {
    let report = Report::default();
    let purpose = if partial { Purpose::Change } else { Purpose::Definition };
    let update = read(&Item::body(body, &report), &PathId::root(), Some(id), purpose, capabilities);
    let change = change_of(update, id, existing, partial, "", capabilities, &report);
    report.finish().map(|()| change)
}

/// Changes of several apps, each of which names itself.
pub fn changes<'a>(
    body: &Value,
    existing: impl Fn(&PathId) -> Option<&'a AppDefinition>,
    partial: bool,
    capabilities: &Capabilities,
) -> Result<Vec<(PathId, Change)>, Refusal> {
    let report = Report::default();
    let body = Item::body(body, &report);
    let Some(elements) = body.list() else { return Err(refusal(&report)) };
    let purpose = if partial { Purpose::Change } else { Purpose::Definition };
    let mut changes = Vec::with_capacity(elements.len());
    let mut seen = BTreeSet::new();
    for element in &elements {
        let update = read(element, &PathId::root(), None, purpose, capabilities);
        let Some(id) = update.id().cloned() else { continue };
        if !seen.insert(id.clone()) {
            report.refuse(&format!("{}/id", element.path), format!("{id} appears twice in this list"));
        }
        let change = change_of(update, &id, existing(&id), partial, &element.path, capabilities, &report);
        changes.push((id, change));
    }
    report.finish().map(|()| changes)
}

/// An app as [`AppDefinition::render`] wrote it, with its versions. Nothing is checked again: it was once accepted.
pub fn restore(body: &Value, capabilities: &Capabilities) -> Result<AppDefinition, Refusal> {
    let report = Report::default();
    let item = Item::body(body, &report);
    let update = read(&item, &PathId::root(), None, Purpose::Definition, capabilities);
    let Some(id) = update.id().cloned() else { return Err(refusal(&report)) };
    let mut app = update.apply(&id, None, capabilities);
    if let Some(fields) = item.object() {
        let at = |fields: &Fields<'_>, key| fields.read(key, Item::timestamp).unwrap_or_default();
        app.version = at(&fields, "version");
        if let Some(info) = fields.read("versionInfo", Item::object) {
            app.version_info.last_scaling_at = at(&info, "lastScalingAt");
            app.version_info.last_config_change_at = at(&info, "lastConfigChangeAt");
        }
    }
    report.finish().map(|()| app)
}

fn change_of(
    update: AppUpdate,
    id: &PathId,
    existing: Option<&AppDefinition>,
    partial: bool,
    at: &str,
    capabilities: &Capabilities,
    report: &Report,
) -> Change {
    if partial && let Some(version) = update.version() {
        return Change::Back(version);
    }
    if let Some(existing) = existing.filter(|_| partial) {
        super::policy::scaling::refuse_scaling_by_hand(&update, existing, at, report);
    }
    let app = update.apply(id, existing.filter(|_| partial), capabilities);
    let role = existing.map(|existing| existing.role.as_deref().unwrap_or(&capabilities.role));
    validate::app(&app, role, at, capabilities, report);
    Change::To(Box::new(app))
}

/// What was reported. Something always was where this is asked.
fn refusal(report: &Report) -> Refusal {
    report.finish().err().unwrap_or_else(|| Refusal::invalid("/id", "not defined"))
}

#[cfg(test)]
mod tests;
