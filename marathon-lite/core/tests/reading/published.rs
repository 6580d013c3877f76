//! Marathon's published examples, and what each of them is.

use serde_json::Value;
use std::{fs, path::Path};

/// What a file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    App,
    /// Apps, or changes of apps.
    Apps,
    Group,
    Pod,
    /// What the server answers or tells, not what it is sent.
    Answer,
    Schema,
}

/// Names of files with what the server answers.
const ANSWERS: [&str; 8] = [
    "app_task.json",
    "app_tasks.json",
    "tasks.json",
    "queue.json",
    "info.json",
    "deployments.json",
    "deployments_result.json",
    "deployment_steps.json",
];

/// What the file of this name holds; `body` is null if it is no JSON.
pub(crate) fn kind(name: &str, body: &Value) -> Kind {
    let file = name.rsplit('/').next().unwrap_or(name);
    if name.contains("/schema/") {
        Kind::Schema
    } else if name.contains("/events/") || ANSWERS.contains(&file) {
        Kind::Answer
    } else if name.contains("/pods/") || file == "pod.json" {
        Kind::Pod
    } else if file.ends_with("_patch.json") || body.is_array() {
        Kind::Apps
    } else if body.get("groups").is_some() || body.get("apps").is_some() {
        Kind::Group
    } else {
        Kind::App
    }
}

/// All examples below a directory: their names, from there, and their bytes.
pub(crate) fn examples(directory: &Path) -> Vec<(String, Vec<u8>)> {
    let mut found = Vec::new();
    collect(directory, "", &mut found);
    found.sort();
    found
}

fn collect(directory: &Path, above: &str, found: &mut Vec<(String, Vec<u8>)>) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = format!("{above}{}", path.file_name().unwrap().to_str().unwrap());
        if path.is_dir() {
            collect(&path, &format!("{name}/"), found);
        } else if path.extension().is_some_and(|extension| extension == "json") {
            found.push((name, fs::read(path).unwrap()));
        }
    }
}
