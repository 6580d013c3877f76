//! The list of secrets and configuration files. It never has their values.

use super::{PageContext, TABS};
use crate::{
    api::{Call, visible_secrets},
    leader::term::Term,
};
use axum::response::Response;
use marathon_lite_api::secrets::Entry;
use marathon_lite_core::{app::Timestamp, secrets::Kind};
use std::collections::BTreeSet;
use web_console::{Cell, Failure, Filter, List, Page, Section};

const COLUMNS: [&str; 6] = ["Path", "Kind", "Version", "Changed", "By", "Used by"];

pub(super) async fn page(context: &PageContext<'_>, term: &Term, call: &Call) -> Result<Response, Failure> {
    let mut entries = Vec::new();
    for (kind, word) in [(Kind::Secret, "secret"), (Kind::Config, "config")] {
        entries.extend(visible_secrets(term, call, kind).await?.into_iter().map(|entry| (word, entry)));
    }
    let passes = |filter: &Filter, (kind, entry): &(&str, Entry)| filter.admits(&[kind, &entry.path, &users(entry)]);
    let none = "There are no secrets. `proffer secret set PATH` stores one.";
    let list = List::new(context.page_request, &COLUMNS, none).of(entries, passes, |(kind, entry)| row(kind, &entry));
    let page = Page::new("Secrets").summary("values are never shown").tabs(&TABS, TABS[2].0);
    Ok(context.render(&page.section(Section::new("", list))))
}

/// The apps and pods that use any of its versions.
fn users(entry: &Entry) -> String {
    let users: BTreeSet<&str> = entry.users().collect();
    Vec::from_iter(users).join(", ")
}

fn row(kind: &str, entry: &Entry) -> Vec<Cell> {
    let current = entry.current();
    let created_at = current.and_then(|version| version.created_at.parse::<Timestamp>().ok());
    let created_by = current.and_then(|version| version.created_by.as_deref());
    vec![
        Cell::code(&entry.path),
        Cell::text(kind),
        Cell::number(entry.version),
        created_at.map_or_else(Cell::none, |time| Cell::time(time.millis())),
        Cell::text(created_by.unwrap_or_default()),
        Cell::sentence(users(entry)),
    ]
}
