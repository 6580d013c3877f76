//! Compares two versions of a definition.

use serde_json::{Map, Value};

/// Fields that the server sets by itself.
const VERSIONS: [&str; 2] = ["version", "versionInfo"];
/// Longer values are cut.
const VALUE_MAX: usize = 60;

/// The fields that differ, such as `cpus 0.1 -> 0.2`, `env.MODE is new: fast`.
pub(crate) fn differences(before: &Value, after: &Value) -> Vec<String> {
    let mut found = Vec::new();
    compare("", before, after, &mut found);
    found
}

/// The definition without what scaling changes: two such that are equal differ in nothing that restarts instances.
pub(crate) fn without_counts(value: &Value) -> Value {
    match value {
        Value::Object(fields) => {
            let kept = fields.iter().filter(|(key, _)| {
                !VERSIONS.contains(&key.as_str()) && !matches!(key.as_str(), "instances" | "scaling")
            });
            kept.map(|(key, value)| (key.clone(), without_counts(value))).collect()
        }
        Value::Array(elements) => elements.iter().map(without_counts).collect(),
        other => other.clone(),
    }
}

fn compare(path: &str, before: &Value, after: &Value, found: &mut Vec<String>) {
    if before == after {
        return;
    }
    if let (Some(old), Some(new)) = (by_id(before), by_id(after)) {
        return compare_fields(path, &old, &new, found);
    }
    match (before, after) {
        (Value::Object(old), Value::Object(new)) => compare_fields(path, old, new, found),
        (Value::Null, new) if new["id"] == path => found.push(format!("{path} is new")),
        (old, Value::Null) if old["id"] == path => found.push(format!("{path} is gone")),
        (Value::Null, new) => found.push(format!("{path} is new: {}", short(new))),
        (old, Value::Null) => found.push(format!("{path} is gone: {}", short(old))),
        (old, new) => found.push(format!("{path} {} -> {}", short(old), short(new))),
    }
}

fn compare_fields(path: &str, old: &Map<String, Value>, new: &Map<String, Value>, found: &mut Vec<String>) {
    let added = new.keys().filter(|key| !old.contains_key(*key));
    let is_set_by_server = |key: &str| old.contains_key("id") && VERSIONS.contains(&key);
    for key in old.keys().chain(added).filter(|key| !is_set_by_server(key)) {
        // An id says by itself where it is.
        let inner = if path.is_empty() || key.starts_with('/') { key.clone() } else { format!("{path}.{key}") };
        let field = |fields: &Map<String, Value>| fields.get(key).cloned().unwrap_or(Value::Null);
        compare(&inner, &field(old), &field(new), found);
    }
}

/// The elements of a list of apps, pods or groups by their ids, for their order means nothing.
fn by_id(list: &Value) -> Option<Map<String, Value>> {
    let named = |element: &Value| {
        let id = element.get("id")?.as_str().filter(|id| id.starts_with('/'))?;
        Some((id.to_owned(), element.clone()))
    };
    list.as_array()?.iter().map(named).collect()
}

/// A value as people write it, cut where it gets long.
fn short(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match text.char_indices().nth(VALUE_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fields_are_compared_down_to_their_values() {
        let before = json!({"id": "/a", "cpus": 0.1, "env": {"A": "1", "B": "2"}, "version": "x", "cmd": "one"});
        let after =
            json!({"id": "/a", "cpus": 0.2, "env": {"A": "1", "C": "3"}, "version": "y", "cmd": "a".repeat(100)});
        let cut = format!("cmd one -> {}...", "a".repeat(60));
        assert_eq!(
            differences(&before, &after),
            [cut.as_str(), "cpus 0.1 -> 0.2", "env.B is gone: 2", "env.C is new: 3"]
        );
    }

    #[test]
    fn apps_of_a_group_are_told_apart_by_their_ids() {
        let before = json!({"apps": [{"id": "/g/a", "cpus": 1}, {"id": "/g/b"}], "groups": []});
        let after = json!({"apps": [{"id": "/g/c"}, {"id": "/g/a", "cpus": 2}], "groups": []});
        assert_eq!(differences(&before, &after), ["/g/a.cpus 1 -> 2", "/g/b is gone", "/g/c is new"]);
    }

    #[test]
    fn scaling_is_no_other_configuration() {
        let one = json!({"apps": [{"cmd": "x", "instances": 1, "versionInfo": {}}]});
        let five = json!({"apps": [{"cmd": "x", "instances": 5}]});
        assert_eq!(without_counts(&one), without_counts(&five));
    }
}
