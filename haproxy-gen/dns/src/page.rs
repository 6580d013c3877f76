//! The name server's page: its problems and state, and all names.

use super::names::{Names, PublishedNames};
use axum::{Router, extract::State, response::Response, routing::get};
use haproxy_gen::console::{self, Console};
use haproxy_gen_dns_core::{Name, Record};
use std::{collections::BTreeSet, net::SocketAddr};
use web_console::{Area, Body, Cell, Filter, List, PageRequest, Section};

/// The most addresses that are shown of one name. SRV records are long, so only one is shown.
const ADDRESSES_MAX: usize = 4;

#[derive(Clone)]
pub(crate) struct PageState {
    pub(crate) console: Console,
    pub(crate) published: PublishedNames,
    pub(crate) dns: SocketAddr,
}

pub(crate) fn router(parts: PageState) -> Router {
    let changes = |State(parts): State<PageState>| async move { parts.console.changes(parts.published.ticks()) };
    Router::new()
        .route("/", get(page))
        .route("/ui/changes", get(changes))
        .merge(web_console::router())
        .with_state(parts)
}

async fn page(State(parts): State<PageState>, request: PageRequest) -> Response {
    let frame = parts.console.frame(&request).await;
    let names = parts.published.read();
    let source = names.snapshot.findings();
    let facts = Body::facts([
        ("Marathon", console::source(source.away, source.apps)),
        ("DNS", Cell::code(parts.dns.to_string()).note("UDP and TCP")),
    ]);
    let note = if names.are_complete() { "" } else { "apps are missing until Marathon answers" };
    console::page("Name server", &names.problems, names.are_complete(), &frame.places)
        .section(Section::new("State", facts))
        .section(Section::new("Names", list(&names, &request)).note(note))
        .render(&frame, Area::Other, &request)
}

fn list(names: &Names, request: &PageRequest) -> Body {
    let passes = |filter: &Filter, (name, records): &(&Name, BTreeSet<&Record>)| {
        filter.admits(&[&name.to_string(), &kinds(records), &answers(records, usize::MAX)])
    };
    let row = |(name, records): (&Name, BTreeSet<&Record>)| {
        let shown = if has_address(&records) { ADDRESSES_MAX } else { 1 };
        let more = records.len().saturating_sub(shown);
        let note = if more > 0 { format!("and {more} more") } else { String::new() };
        vec![Cell::text(name.to_string()), Cell::text(kinds(&records)), Cell::code(answers(&records, shown)).note(note)]
    };
    let answered = names.zone.iter().filter(|(_, records)| !records.is_empty());
    let (hosts, services): (Vec<_>, Vec<_>) = answered.partition(|(_, records)| has_address(records));
    let list = List::new(request, &["Name", "Type", "Answer"], "There are no names.");
    list.of(hosts.into_iter().chain(services), passes, row)
}

fn has_address(records: &BTreeSet<&Record>) -> bool {
    records.iter().any(|record| record.ip().is_some())
}

fn kinds(records: &BTreeSet<&Record>) -> String {
    let kind = |record: &&Record| match record {
        Record::A(_) => "A",
        Record::Aaaa(_) => "AAAA",
        Record::Srv { .. } => "SRV",
    };
    Vec::from_iter(records.iter().map(kind).collect::<BTreeSet<_>>()).join(", ")
}

fn answers(records: &BTreeSet<&Record>, at_most: usize) -> String {
    let answer = |record: &&Record| match record {
        Record::A(address) => address.to_string(),
        Record::Aaaa(address) => address.to_string(),
        Record::Srv { port, target } => format!("{target}:{port}"),
    };
    records.iter().take(at_most).map(answer).collect::<Vec<_>>().join(", ")
}
