//! Answers of Marathon's API, read piece by piece: what is wrong with one app takes out that app alone.

use super::{App, AppId, json::JsonNode, json::Malformed, read_app::app_at};
use ipnet::Ipv4Net;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidResponse {
    /// It is not JSON, or stops in the middle.
    #[error("the answer is not JSON: {0}")]
    NotJson(String),
    /// It is JSON, but not an answer to the question.
    #[error("the answer is not a list of apps: {0}")]
    NotApps(#[from] Malformed),
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SkippedPart {
    pub app: Option<AppId>,
    /// Whether only one task of the app is concerned.
    pub task: Option<String>,
    pub malformed: Malformed,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ParsedApps {
    pub apps: BTreeMap<AppId, ParsedApp>,
    pub refused: Vec<SkippedPart>,
    /// The range of stable addresses. Only marathon-lite's list of all apps has it.
    pub stable_range: Option<Ipv4Net>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParsedApp {
    pub(super) app: Arc<App>,
    /// Whether the answer said which tasks there are. Without `embed` it does not.
    pub(super) with_tasks: bool,
    /// When its configuration last changed, if the answer does not list the releases.
    pub(super) changed_at: Option<String>,
}

/// Reads the answer to `GET /v2/apps?embed=apps.tasks`.
///
/// # Errors
/// Only if nothing can be read from it at all.
pub fn read_apps(text: &[u8]) -> Result<ParsedApps, InvalidResponse> {
    read_changed_apps(text, &ParsedApps::default())
}

/// Reads such an answer, in which the apps that are as in the `last` one may only be named.
///
/// # Errors
/// Only if nothing can be read from it at all.
pub fn read_changed_apps(text: &[u8], last: &ParsedApps) -> Result<ParsedApps, InvalidResponse> {
    let value: Value = serde_json::from_slice(text).map_err(|error| InvalidResponse::NotJson(error.to_string()))?;
    let root = JsonNode::root(&value);
    let apps = root.need("apps")?;
    let stable_range = root.get("stableRange").map(|place| range_at(&place)).transpose()?;
    let mut reading = ParsedApps { stable_range, ..ParsedApps::default() };
    for (index, value) in root.list("apps")? {
        read_one(&apps.element(index, value), &mut reading);
    }
    let unchanged: BTreeSet<AppId> =
        root.list("unchanged")?.into_iter().filter_map(|(_, id)| AppId::new(id.as_str()?).ok()).collect();
    let apps = last.apps.iter().filter(|(id, _)| unchanged.contains(id));
    reading.apps.extend(apps.map(|(id, app)| (id.clone(), app.clone())));
    let refused = last.refused.iter().filter(|part| part.app.as_ref().is_some_and(|id| unchanged.contains(id)));
    reading.refused.extend(refused.cloned());
    Ok(reading)
}

/// Reads the answer to `GET /v2/apps/{id}?embed=app.tasks`.
///
/// # Errors
/// Only if nothing can be read from it at all.
pub fn read_app(text: &[u8]) -> Result<ParsedApps, InvalidResponse> {
    let value: Value = serde_json::from_slice(text).map_err(|error| InvalidResponse::NotJson(error.to_string()))?;
    let root = JsonNode::root(&value);
    let mut reading = ParsedApps::default();
    read_one(&root.need("app")?, &mut reading);
    Ok(reading)
}

fn range_at(place: &JsonNode<'_>) -> Result<Ipv4Net, Malformed> {
    place.as_text()?.parse().map_err(|_| place.wrong("is not a range of IPv4 addresses".to_owned()))
}

fn read_one(place: &JsonNode<'_>, reading: &mut ParsedApps) {
    let id = match place.need("id").and_then(|id| AppId::new(id.as_text()?).map_err(|why| id.wrong(why.to_string()))) {
        Ok(id) => id,
        Err(malformed) => return reading.refused.push(SkippedPart { app: None, task: None, malformed }),
    };
    match app_at(place, id.clone(), &mut reading.refused) {
        Ok(app) => {
            reading.apps.insert(id, app);
        }
        Err(malformed) => reading.refused.push(SkippedPart { app: Some(id), task: None, malformed }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_that_is_only_named_stays_as_it_was() {
        let last =
            read_apps(br#"{"apps": [{"id": "/a", "tasks": []}, {"id": "/b", "tasks": []}, {"id": "/c", "tasks": 1}]}"#);
        let changes = br#"{"apps": [{"id": "/d", "tasks": []}], "unchanged": ["/a", "/c"]}"#;
        let now = read_changed_apps(changes, &last.unwrap()).unwrap();
        assert_eq!(now.apps.keys().map(ToString::to_string).collect::<Vec<_>>(), ["/a", "/d"]);
        assert_eq!(now.refused.iter().map(|part| part.app.clone()).collect::<Vec<_>>(), [AppId::new("/c").ok()]);
    }
}
