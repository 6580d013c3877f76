//! Every published example of Marathon's, and what becomes of it here: a table of files and outcomes.
//!
//! `UPDATE_GOLDEN=1 cargo test -p marathon-lite-core --test reading` writes the table anew.

use crate::published::{Kind, examples, kind};
use marathon_lite_core::{
    app::{self, AppDefinition, PathId, Purpose, Timestamp},
    capabilities::Capabilities,
    group::{self, GroupChange, Root},
    json::{self, Item, Refusal, Report},
    pods,
};
use serde_json::Value;
use std::{fs, path::Path};

fn capabilities() -> Capabilities {
    // The server that the examples were written for: its features are on, and it has a network for those who name none.
    Capabilities { persistent_volumes: true, default_network_name: Some("dcos".into()), ..Capabilities::default() }
}

fn refused(refusal: &Refusal) -> String {
    format!("{} {refusal}", refusal.status())
}

/// What is accepted must come back as it is from its own JSON, in which no field is unknown.
fn accepted(app: &AppDefinition) -> String {
    let shown = Value::Object(app.render());
    assert_eq!(app::restore(&shown, &capabilities()).as_ref(), Ok(app));
    let report = Report::strict();
    let _ = app::read(&Item::body(&shown, &report), &PathId::root(), None, Purpose::Definition, &capabilities());
    assert_eq!(report.finish(), Ok(()));
    format!("accepted {}", app.id)
}

fn one_app(body: &Value) -> String {
    app::define(body, &capabilities()).map_or_else(|refusal| refused(&refusal), |app| accepted(&app))
}

fn one_group(body: &Value) -> String {
    let before = Root::new(Timestamp::default());
    let version = Timestamp::from_millis(1);
    match group::change(body, &PathId::root(), &before, version, &capabilities()) {
        Ok(GroupChange::To { id, root }) => {
            let apps: Vec<String> = root.apps().map(|app| accepted(app)).collect();
            format!("accepted group {id} with {} apps", apps.len())
        }
        Ok(GroupChange::Back { .. }) => "goes back to a version".into(),
        Err(refusal) => refused(&refusal),
    }
}

fn one_pod(body: &Value) -> String {
    match pods::define(body, None, &capabilities()) {
        Ok(pod) => {
            let shown = Value::Object(pod.render());
            assert_eq!(pods::restore(&shown, &capabilities()).as_ref(), Ok(&pod));
            assert_eq!(pods::define_strictly(&shown, &capabilities()).map(|pod| pod.id), Ok(pod.id.clone()));
            format!("accepted pod {}", pod.id)
        }
        Err(refusal) => refused(&refusal),
    }
}

fn patches(body: &Value) -> String {
    let sleep = |id: &str| {
        let body = serde_json::json!({"id": id, "cmd": "sleep 1"});
        app::define(&body, &capabilities()).unwrap()
    };
    let existing = ["/foo", "/test/sleep60", "/test/sleep120"].map(sleep);
    let find = |id: &PathId| existing.iter().find(|app| app.id == *id);
    let list = if body.is_array() { body.clone() } else { Value::Array(vec![body.clone()]) };
    match app::changes(&list, find, true, &capabilities()) {
        Ok(changes) => format!("accepted {} changes", changes.len()),
        Err(refusal) => refused(&refusal),
    }
}

fn outcome(name: &str, text: &[u8]) -> String {
    let body = match json::parse(text) {
        Ok(body) => body,
        Err(refusal) => return refused(&refusal),
    };
    match kind(name, &body) {
        Kind::App => one_app(&body),
        Kind::Apps => patches(&body),
        Kind::Group => one_group(&body),
        Kind::Pod => one_pod(&body),
        Kind::Answer => "an answer of the server".into(),
        Kind::Schema => "a schema".into(),
    }
}

#[test]
fn every_published_example_is_accepted_or_refused_for_a_reason() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut table = String::new();
    for (name, text) in examples(&root.join("../../tests/fixtures/marathon")) {
        let line = format!("{name}\n    {}\n", outcome(&name, &text).replace("; /", "\n    /"));
        print!("{line}");
        table.push_str(&line);
    }
    let golden = root.join("tests/reading/fixtures.txt");
    if std::env::vars().any(|(name, _)| name == "UPDATE_GOLDEN") {
        fs::write(&golden, &table).unwrap();
    }
    assert_eq!(table, fs::read_to_string(&golden).unwrap_or_default());
}
