//! The lists of secrets, configuration files and their versions.

use crate::{output::Listed, services::app::since};
use serde_json::Value;

/// A secret or configuration file as the server shows it.
pub(super) struct Entry(pub(super) Value);

pub(super) struct Version {
    shown: Value,
    is_current: bool,
}

impl Entry {
    /// The newest first.
    pub(super) fn versions(&self) -> Vec<Version> {
        let version = |one: &Value| Version { shown: one.clone(), is_current: one["version"] == self.0["version"] };
        self.0["versions"].as_array().into_iter().flatten().map(version).collect()
    }
}

impl Listed for Entry {
    const COLUMNS: &'static [&'static str] = &["path", "#version", "created", "used by"];

    fn cells(&self) -> Vec<String> {
        let versions = self.versions();
        let created = versions.iter().find(|one| one.is_current).map(|one| since(&one.shown["createdAt"]));
        let path = self.0["path"].as_str().unwrap_or_default().to_owned();
        vec![path, self.0["version"].to_string(), created.unwrap_or_default(), users(&versions)]
    }

    fn json(&self) -> Value {
        self.0.clone()
    }
}

impl Listed for Version {
    const COLUMNS: &'static [&'static str] = &["#version", "state", "created", "by", "used by"];

    fn cells(&self) -> Vec<String> {
        vec![
            self.shown["version"].to_string(),
            if self.is_current { "CURRENT" } else { "PAST" }.to_owned(),
            since(&self.shown["createdAt"]),
            self.shown["createdBy"].as_str().unwrap_or("-").to_owned(),
            users(std::slice::from_ref(self)),
        ]
    }

    fn json(&self) -> Value {
        let mut shown = self.shown.clone();
        shown["current"] = self.is_current.into();
        shown
    }
}

fn users(versions: &[Version]) -> String {
    let lists = versions.iter().filter_map(|one| one.shown["usedBy"].as_array());
    let users: Vec<&str> = lists.flatten().filter_map(Value::as_str).collect();
    if users.is_empty() { "-".to_owned() } else { users.join(", ") }
}
