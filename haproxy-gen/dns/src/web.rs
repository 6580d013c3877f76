//! The HTTP API of Mesos-DNS.

use super::names::{Names, PublishedNames};
use axum::{
    Json, Router,
    extract::{Path, State},
    http::StatusCode,
    routing::get,
};
use haproxy_gen_core::source::App;
use haproxy_gen_dns_core::{Answer, Kind, Name, Record};
use proffer_server::{
    gate::{Need, Route, Table},
    web::Problem,
};
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc};

type Answered = Result<Json<Value>, Problem>;

#[derive(Clone)]
pub(crate) struct WebState {
    pub(crate) published: PublishedNames,
    /// The settings, by the names that Mesos-DNS has for them.
    pub(crate) config: Arc<Value>,
    pub(crate) framework: Arc<str>,
    pub(crate) serial_base: u32,
}

#[must_use]
pub fn routes() -> Table {
    let paths = [
        "/",
        "/v1/version",
        "/v1/config",
        "/v1/hosts/{host}",
        "/v1/hosts/{host}/ports",
        "/v1/services/{service}",
        "/v1/enumerate",
        "/v1/axfr",
    ];
    Table::new(&[&paths.map(|path| Route::new("GET", path, Need::View))[..], &web_console::ROUTES].concat())
}

pub(crate) fn router(state: WebState, metrics: Arc<Registry>) -> Router {
    let own = Router::new()
        .route("/v1/version", get(version))
        .route("/v1/config", get(|State(state): State<WebState>| async move { Json(Value::clone(&state.config)) }))
        .route("/v1/hosts/{host}", get(host))
        .route("/v1/hosts/{host}/ports", get(ports))
        .route("/v1/services/{service}", get(service))
        .route("/v1/enumerate", get(enumerate))
        .route("/v1/axfr", get(zone));
    own.with_state(state).merge(proffer_server::web::router(metrics))
}

async fn version() -> Json<Value> {
    Json(json!({"Service": "Proffer", "Version": env!("CARGO_PKG_VERSION"), "URL": ""}))
}

/// The addresses of a name; one without any if there are none.
async fn host(State(state): State<WebState>, Path(host): Path<String>) -> Answered {
    let names = state.published.read();
    let found = addresses(&names, &host).into_iter().map(|ip| json!({"host": dotted(&host), "ip": ip}));
    or_one(&names, &host, found.collect(), json!({"host": "", "ip": ""}))
}

/// The ports at which a name is reached; one entry without any if there are none. Mesos-DNS has this path, but no answer.
async fn ports(State(state): State<WebState>, Path(host): Path<String>) -> Answered {
    let names = state.published.read();
    let ports = Name::new(&plain(&host)).map(|name| names.zone.ports_of(&name)).unwrap_or_default();
    let found = ports.iter().map(|(ip, port)| json!({"host": dotted(&host), "ip": ip, "port": port.to_string()}));
    or_one(&names, &host, found.collect(), json!({"host": "", "ip": "", "port": ""}))
}

/// The ports of a service and where they are; one without any if there are none.
async fn service(State(state): State<WebState>, Path(service): Path<String>) -> Answered {
    let names = state.published.read();
    let mut found = Vec::new();
    for record in lookup(&names, &service, Kind::Srv) {
        let Record::Srv { port, target } = record else { continue };
        let host = dotted(&target.to_string());
        // Tools take ports for texts.
        let place = |ip| json!({"service": service, "host": host, "ip": ip, "port": port.to_string()});
        found.extend(addresses(&names, &host).into_iter().map(place));
    }
    or_one(&names, &service, found, json!({"service": "", "host": "", "ip": "", "port": ""}))
}

/// All names of tasks.
async fn enumerate(State(state): State<WebState>) -> Answered {
    let names = state.published.read();
    require_known(names.are_complete())?;
    let apps = names.snapshot.apps.iter().flat_map(|apps| apps.values());
    let tasks: Vec<Value> = apps.flat_map(|app| tasks(&names, app)).collect();
    let mut others: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for (task, records) in names.zone.discovered() {
        let records: Vec<Value> = records.iter().map(|(name, record)| written(name, record)).collect();
        others.entry(&task.framework).or_default().push(json!({"name": task.name, "id": task.id, "records": records}));
    }
    let frameworks = [(&*state.framework, tasks)].into_iter().chain(others);
    let frameworks: Vec<Value> = frameworks.map(|(name, tasks)| json!({"name": name, "tasks": tasks})).collect();
    Ok(Json(json!({"frameworks": frameworks})))
}

/// All records, as a name server's copy would have them.
async fn zone(State(state): State<WebState>) -> Answered {
    let names = state.published.read();
    require_known(names.are_complete())?;
    let mut records: BTreeMap<&str, BTreeMap<String, Vec<String>>> =
        ["As", "AAAAs", "SRVs"].map(|kind| (kind, BTreeMap::new())).into();
    for (name, record) in names.zone.iter().flat_map(|(name, found)| found.into_iter().map(move |one| (name, one))) {
        let (kind, text) = mesos_form(record);
        records.entry(kind).or_default().entry(format!("{name}.")).or_default().push(text);
    }
    let config = &state.config;
    Ok(Json(json!({
        "TTL": config["TTL"], "Serial": state.serial_base.wrapping_add(names.zone.serial()),
        "RefreshSeconds": config["RefreshSeconds"], "Mname": config["SOAMname"], "Rname": config["SOARname"],
        "Domain": config["Domain"], "Records": records,
    })))
}

fn tasks(names: &Names, app: &App) -> Vec<Value> {
    let name = app.id.segments().rev().collect::<Vec<_>>().join(".");
    let task = |task| {
        let records = names.zone.of_task(app, task);
        let records: Vec<Value> = records.iter().map(|(name, record)| written(name, record)).collect();
        json!({"name": name, "id": task.id.0, "records": records})
    };
    app.tasks.values().map(AsRef::as_ref).map(task).collect()
}

fn written(name: &Name, record: &Record) -> Value {
    let (kinds, host) = mesos_form(record);
    json!({"name": format!("{name}."), "host": host, "rtype": kinds.trim_end_matches('s')})
}

/// Mesos-DNS's word for records of this kind, and its text for this one.
fn mesos_form(record: &Record) -> (&'static str, String) {
    match record {
        Record::A(address) => ("As", address.to_string()),
        Record::Aaaa(address) => ("AAAAs", address.to_string()),
        Record::Srv { port, target } => ("SRVs", format!("{target}.:{port}")),
    }
}

fn addresses(names: &Names, name: &str) -> Vec<String> {
    lookup(names, name, Kind::Any).iter().filter_map(Record::ip).map(|address| address.to_string()).collect()
}

fn lookup(names: &Names, name: &str, kind: Kind) -> Vec<Record> {
    match Name::new(&plain(name)).map(|name| names.zone.lookup(&name, kind)) {
        Ok(Answer::Records(records)) => records,
        _ => Vec::new(),
    }
}

fn dotted(name: &str) -> String {
    format!("{}.", plain(name).trim_end_matches('.').to_ascii_lowercase())
}

/// The name without the wildcards that tools write into it.
fn plain(name: &str) -> String {
    name.replace(".*", "")
}

/// What was found under a name, or else the entry that says that it has nothing.
fn or_one(names: &Names, name: &str, found: Vec<Value>, none: Value) -> Answered {
    require_known(!found.is_empty() || Name::new(&plain(name)).ok().is_none_or(|name| names.knows(&name)))?;
    Ok(Json(Value::Array(if found.is_empty() { vec![none] } else { found })))
}

fn require_known(is_known: bool) -> Result<(), Problem> {
    let message = "the names are incomplete, because Marathon or the master has not answered yet; try again";
    is_known.then_some(()).ok_or_else(|| Problem {
        status: StatusCode::SERVICE_UNAVAILABLE,
        field: None,
        message: message.to_owned(),
    })
}
