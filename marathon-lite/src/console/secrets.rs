//! The list of secrets and configuration files. It never has their values.

use super::{PageContext, TABS};
use crate::{
    api::{Call, visible_secrets},
    leader::term::Term,
};
use axum::response::Response;
use marathon_lite_core::{app::Timestamp, secrets::Kind};
use serde_json::Value;
use std::collections::BTreeSet;
use web_console::{Cell, Failure, Filter, List, Page, Section};

const COLUMNS: [&str; 6] = ["Path", "Kind", "Version", "Changed", "By", "Used by"];

pub(super) async fn page(context: &PageContext<'_>, term: &Term, call: &Call) -> Result<Response, Failure> {
    let mut entries = Vec::new();
    for (kind, word) in [(Kind::Secret, "secret"), (Kind::Config, "config")] {
        entries.extend(visible_secrets(term, call, kind).await?.into_iter().map(|entry| (word, entry)));
    }
    let passes =
        |filter: &Filter, (kind, entry): &(&str, Value)| filter.admits(&[kind, text(&entry["path"]), &users(entry)]);
    let none = "There are no secrets. `proffer secret set PATH` stores one.";
    let list = List::new(context.page_request, &COLUMNS, none).of(entries, passes, |(kind, entry)| row(kind, &entry));
    let page = Page::new("Secrets").summary("values are never shown").tabs(&TABS, TABS[2].0);
    Ok(context.render(&page.section(Section::new("", list))))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn versions(entry: &Value) -> impl Iterator<Item = &Value> {
    entry["versions"].as_array().into_iter().flatten()
}

/// The apps and pods that use any of its versions.
fn users(entry: &Value) -> String {
    let all: BTreeSet<&str> =
        versions(entry).filter_map(|version| version["usedBy"].as_array()).flatten().map(text).collect();
    Vec::from_iter(all).join(", ")
}

fn row(kind: &str, entry: &Value) -> Vec<Cell> {
    let current = versions(entry).find(|version| version["version"] == entry["version"]).unwrap_or(&Value::Null);
    vec![
        Cell::code(text(&entry["path"])),
        Cell::text(kind),
        Cell::number(&entry["version"]),
        text(&current["createdAt"])
            .parse::<Timestamp>()
            .map_or_else(|_| Cell::none(), |time| Cell::time(time.millis())),
        Cell::text(text(&current["createdBy"])),
        Cell::sentence(users(entry)),
    ]
}
