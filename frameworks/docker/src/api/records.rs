//! What networks and volumes have in common. Both are records of the pool, which an engine gets with their first
//! container. Engines also hold objects of other frameworks, so the front labels its own.

use super::{Call, Failure};
use crate::engines::Reply;
use axum::http::StatusCode;
use docker_front_api::labels;
use jiff::{SignedDuration, Timestamp};
use proto_types::AgentId;
use regex::{Regex, RegexBuilder};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const REGEX_BYTES_MAX: usize = 64 << 10;

/// The body of an engine's answer, or the engine's error.
pub(super) fn success(reply: Reply) -> Result<Value, Failure> {
    if reply.status.is_success() { Ok(reply.body) } else { Err(Failure::new(reply.status, reply.message())) }
}

/// An engine's description of an object, unless the object is missing.
pub(super) async fn inspect(call: &Call, agent: &AgentId, path: &str) -> Result<Option<Value>, Failure> {
    let reply = call.term.engines.get(agent, path).await?;
    if reply.status == StatusCode::NOT_FOUND { Ok(None) } else { success(reply).map(Some) }
}

/// To Docker's clients, a 404 of `create` means that the image is missing.
pub(super) fn never_not_found(failure: Failure) -> Failure {
    if failure.status == StatusCode::NOT_FOUND { Failure::internal(failure.message) } else { failure }
}

/// The body that creates the caller's object at an engine.
pub(super) fn labelled(call: &Call, name: &str, body: &Value) -> Value {
    let mut body = body.clone();
    body["Name"] = name.into();
    mark_as_own(call, &mut body);
    body
}

/// Adds the labels that [`is_own`] looks for.
pub(super) fn mark_as_own(call: &Call, body: &mut Value) {
    body["Labels"] = object(&body["Labels"]);
    body["Labels"][labels::POOL] = call.term.view().pool().into();
    body["Labels"][labels::OWNER] = call.owner().as_str().into();
}

/// Whether the front has created this object of an engine for the caller.
pub(super) fn is_own(call: &Call, details: &Value) -> bool {
    let found = &details["Labels"];
    found[labels::POOL] == call.term.view().pool() && found[labels::OWNER] == call.owner().as_str()
}

pub(super) fn name_is_taken(call: &Call, kind: &str, name: &str, agent: &AgentId) -> Failure {
    let view = call.term.view();
    let agent = view.hostname(agent);
    Failure::conflict(format!("agent {agent} already has a {kind} {name} that is not yours; choose another name"))
}

/// Whether an engine lists the driver of a new network or volume. `kind` is `Network` or `Volume`.
pub(super) fn has_known_driver(call: &Call, kind: &str, body: &Value) -> bool {
    let Some(driver) = text(body, "Driver") else { return true };
    let view = call.term.view();
    let lists = view.engines().filter_map(|node| node.engine.info["Plugins"][kind].as_array());
    lists
        .flatten()
        .filter_map(Value::as_str)
        .any(|name| name.trim_end_matches(":latest") == driver.trim_end_matches(":latest"))
}

/// The client's labels, and the agent if there is one.
pub(super) fn shown_labels(call: &Call, body: &Value, agent: Option<&AgentId>) -> Value {
    let mut shown = object(&body["Labels"]);
    if let Some(agent) = agent {
        shown[labels::AGENT] = call.term.view().hostname(agent).into();
    }
    shown
}

/// The value if it is an object, or else an empty object.
pub(super) fn object(value: &Value) -> Value {
    if value.is_object() { value.clone() } else { json!({}) }
}

/// The text of a field, unless it is missing or empty.
pub(super) fn text<'a>(body: &'a Value, field: &str) -> Option<&'a str> {
    body[field].as_str().filter(|text| !text.is_empty())
}

/// Whether this has the form of the ids of containers, commands and anonymous volumes.
pub(crate) fn is_id(text: &str) -> bool {
    text.len() == 64 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// The pattern of a filter. None: it is invalid, or would take too much memory.
pub(super) fn pattern(value: &str) -> Option<Regex> {
    RegexBuilder::new(value).size_limit(REGEX_BYTES_MAX).build().ok()
}

pub(super) fn time(milliseconds: u64) -> String {
    Timestamp::from_millisecond(milliseconds.cast_signed()).unwrap_or_default().to_string()
}

/// An object as filters see it.
pub(super) struct Listed {
    pub(super) details: Value,
    pub(super) is_used: bool,
    pub(super) is_builtin: bool,
}

/// Applies the request's filters, which must be among the known ones.
pub(super) fn filter(call: &Call, known: &[&str], all: Vec<Listed>) -> Result<Vec<Value>, Failure> {
    select(&call.filters()?, known, all, Timestamp::now())
}

fn select(
    filters: &BTreeMap<String, Vec<String>>,
    known: &[&str],
    mut all: Vec<Listed>,
    now: Timestamp,
) -> Result<Vec<Value>, Failure> {
    for (key, values) in filters {
        if !known.contains(&key.as_str()) {
            return Err(Failure::invalid(format!("invalid filter '{key}'")));
        }
        let read = |value| test(key, value, now).ok_or_else(|| format!("invalid filter '{key}={value}'"));
        let tests = values.iter().map(String::as_str).map(read).collect::<Result<Vec<_>, _>>();
        let tests = tests.map_err(Failure::invalid)?;
        all.retain(|listed| match key.as_str() {
            "label" => tests.iter().all(|test| test(listed)),
            "label!" => !tests.iter().all(|test| test(listed)),
            _ => tests.iter().any(|test| test(listed)),
        });
    }
    Ok(all.into_iter().map(|listed| listed.details).collect())
}

type Test<'a> = Box<dyn Fn(&Listed) -> bool + 'a>;

fn test<'a>(key: &str, value: &'a str, now: Timestamp) -> Option<Test<'a>> {
    Some(match (key, value) {
        ("label" | "label!", _) => Box::new(move |listed| match value.split_once('=') {
            Some((name, value)) => listed.details["Labels"][name] == value,
            None => listed.details["Labels"].get(value).is_some(),
        }),
        ("name" | "id", _) => {
            let field = if key == "id" { "Id" } else { "Name" };
            let pattern = pattern(value);
            let fits = move |text: &str| pattern.as_ref().is_some_and(|pattern| pattern.is_match(text));
            Box::new(move |listed| text(&listed.details, field).is_some_and(|text| text == value || fits(text)))
        }
        ("driver", _) => Box::new(move |listed| listed.details["Driver"] == value),
        ("scope", _) => Box::new(move |listed| listed.details["Scope"] == value),
        ("type", "builtin" | "custom") => Box::new(move |listed| listed.is_builtin == (value == "builtin")),
        ("dangling", "true" | "1") => Box::new(|listed| !listed.is_used),
        ("dangling", "false" | "0") => Box::new(|listed| listed.is_used),
        ("all", "true" | "1" | "false" | "0") => Box::new(|_| true),
        ("until", _) => {
            let ago = || now.checked_sub(value.parse::<SignedDuration>().ok()?).ok();
            let seconds = || Timestamp::from_second(value.split('.').next()?.parse().ok()?).ok();
            let day = || format!("{value}T00:00Z").parse().or_else(|_| format!("{value}Z").parse()).ok();
            let until: Timestamp = value.parse().ok().or_else(ago).or_else(day).or_else(seconds)?;
            let created = |listed: &Listed| text(&listed.details, "Created")?.parse::<Timestamp>().ok();
            Box::new(move |listed| created(listed).is_some_and(|created| created <= until))
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(filters: Value) -> Result<String, String> {
        let listed = |name: &str, labels: Value, created, is_used| Listed {
            details: json!({"Name": name, "Labels": labels, "Created": time(created)}),
            is_used,
            is_builtin: false,
        };
        let all = vec![
            listed("web", json!({"a": "1", "b": ""}), 0, true),
            listed("web2", json!({"a": "2"}), 7_000_000, false),
        ];
        let known = ["name", "label", "label!", "dangling", "until"];
        let now = Timestamp::from_second(7200).unwrap();
        let found = select(&serde_json::from_value(filters).unwrap(), &known, all, now).map_err(|no| no.message)?;
        Ok(found.iter().filter_map(|one| text(one, "Name")).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn a_short_pattern_cannot_take_much_memory() {
        assert!(pattern("^/shop_(db|web)_[0-9]+$").is_some());
        assert!(pattern(r"\w{100}").is_none());
    }

    #[test]
    fn filters_select_as_those_of_an_engine() {
        for (filters, expected) in [
            (json!({"name": ["eb"]}), "web web2"),
            (json!({"name": ["^web$", "("]}), "web"),
            (json!({"label": ["a", "b"]}), "web"),
            (json!({"label": ["a=2"], "dangling": ["1"]}), "web2"),
            (json!({"label": ["a=2"], "dangling": ["false"]}), ""),
            (json!({"label!": ["b"]}), "web2"),
            (json!({"until": ["1h30m"]}), "web"),
            (json!({"until": ["7000.5"]}), "web web2"),
            (json!({"until": ["1970-01-01T01:00:00"]}), "web"),
            (json!({"until": ["1970-01-02"]}), "web web2"),
        ] {
            assert_eq!(names(filters.clone()).as_deref(), Ok(expected), "{filters}");
        }
    }

    /// Otherwise a misspelt filter would make `prune` remove everything.
    #[test]
    fn unknown_filters_are_refused() {
        assert_eq!(names(json!({"lable": ["a"]})), Err("invalid filter 'lable'".to_owned()));
        assert_eq!(names(json!({"until": ["soon"]})), Err("invalid filter 'until=soon'".to_owned()));
    }
}
