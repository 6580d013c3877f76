//! Names the fields in which two versions of an app or pod differ. Values may be secret, so they never appear.

use crate::run_spec::RunSpec;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Fields that scaling or the server changes.
const IGNORED: [&str; 4] = ["version", "versionInfo", "instances", "scaling"];

/// The most names in a list for people.
const NAMES_MAX: usize = 5;

/// The most characters of a name in such a list.
const NAME_MAX: usize = 60;

/// The names of the fields that differ, such as `cmd` and `env.MODE`, apart from the number of instances.
#[must_use]
pub fn changed_fields(before: &RunSpec, after: &RunSpec) -> Vec<String> {
    let mut names = Vec::new();
    compare("", &fields(before), &fields(after), &mut names);
    names
}

/// A short list for people: `cmd, env.A, env.B, env.C, mem and 3 more`.
#[must_use]
pub fn listed(names: &[String]) -> String {
    let shown: Vec<String> = names.iter().take(NAMES_MAX).map(|name| name.chars().take(NAME_MAX).collect()).collect();
    match names.len() - shown.len() {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

fn fields(spec: &RunSpec) -> Map<String, Value> {
    let mut fields = match spec {
        RunSpec::App(app) => app.render(),
        RunSpec::Pod(pod) => pod.render(),
    };
    fields.retain(|name, _| !IGNORED.contains(&name.as_str()));
    fields
}

fn compare(prefix: &str, before: &Map<String, Value>, after: &Map<String, Value>, names: &mut Vec<String>) {
    let empty = Value::Object(Map::new());
    for name in before.keys().chain(after.keys()).collect::<BTreeSet<_>>() {
        let old = before.get(name);
        let new = after.get(name);
        if old == new {
            continue;
        }
        match (old.unwrap_or(&empty), new.unwrap_or(&empty)) {
            (Value::Object(old), Value::Object(new)) => compare(&format!("{prefix}{name}."), old, new, names),
            _ => names.push(format!("{prefix}{name}")),
        }
    }
}
