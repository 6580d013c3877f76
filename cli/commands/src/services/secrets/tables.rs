//! The lists of secrets, configuration files and their versions.

use crate::{output::Listed, services::app::since};
use marathon_lite_api::{
    WithJson,
    secrets::{Entry, Version},
};
use serde_json::Value;

pub(super) struct VersionRow {
    listed: WithJson<Version>,
    is_current: bool,
}

/// The versions of an entry. The newest comes first.
pub(super) fn versions(entry: Entry) -> Vec<VersionRow> {
    let row = |listed: WithJson<Version>| VersionRow { is_current: listed.value.version == entry.version, listed };
    entry.versions.into_iter().map(row).collect()
}

impl Listed for WithJson<Entry> {
    const COLUMNS: &'static [&'static str] = &["path", "#version", "created", "used by"];

    fn cells(&self) -> Vec<String> {
        let entry = &self.value;
        let created = entry.current().map(|version| since(&version.created_at));
        vec![entry.path.clone(), entry.version.to_string(), created.unwrap_or_default(), users(entry.users())]
    }

    fn json(&self) -> Value {
        self.json.clone()
    }
}

impl Listed for VersionRow {
    const COLUMNS: &'static [&'static str] = &["#version", "state", "created", "by", "used by"];

    fn cells(&self) -> Vec<String> {
        let version = &self.listed.value;
        vec![
            version.version.to_string(),
            if self.is_current { "CURRENT" } else { "PAST" }.to_owned(),
            since(&version.created_at),
            version.created_by.as_deref().unwrap_or("-").to_owned(),
            users(version.used_by.iter().map(String::as_str)),
        ]
    }

    fn json(&self) -> Value {
        let mut json = self.listed.json.clone();
        json["current"] = self.is_current.into();
        json
    }
}

fn users<'a>(ids: impl Iterator<Item = &'a str>) -> String {
    let ids: Vec<&str> = ids.collect();
    if ids.is_empty() { "-".to_owned() } else { ids.join(", ") }
}
