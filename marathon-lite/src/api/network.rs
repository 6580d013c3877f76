//! `/v2/network`: apps and events for the proxies and resolvers of agents.
//!
//! Agents may read no definitions. So the answers keep only the fields that say where instances are, as DNS does.

use super::{
    Api, Term,
    apps::{info, stable_pods},
    events,
    request::{
        call::{Answered, Call, ok, ok_unless_known},
        errors::Failure,
        path::path_id,
    },
};
use axum::http::{Version, header};
use marathon_lite_core::{
    app::AppDefinition,
    events::{Event, Frame, LoggedEvent},
    group::STABLE_ADDRESSES_LABEL,
    instances::TaskInfo,
    scheduler::View,
};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    sync::{Arc, LazyLock},
};

/// The names of the fields that stay, at any depth.
const FIELDS: &str = "actions alive app appDefinition appId container containerPort eventType healthCheckResults host \
    hostPort id instanceId instances ipAddress ipAddresses mode name networks plan port portDefinitions portMappings ports \
    protocol readinessCheckResults ready servicePort slaveId startedAt state steps taskId taskStatus tasks timestamp \
    version";

static KEPT: LazyLock<BTreeSet<&str>> = LazyLock::new(|| FIELDS.split(' ').collect());

pub(super) async fn answer(api: &Api, term: &Arc<Term>, call: &Call, version: Version) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET, HEAD"));
    }
    let view = term.view();
    match &call.parts()[2..] {
        ["events"] => events::stream_for_agents(term, call, version),
        ["apps"] => {
            let known = call.headers.get(header::IF_NONE_MATCH).cloned();
            api.write(move || {
                let pods = view.root.pods().filter_map(|pod| stable_pods::as_app(pod, &view)).map(reduced_pod);
                let apps: Vec<Value> = view.root.apps().map(|one| app(one, &view)).chain(pods).collect();
                ok_unless_known(known.as_ref(), &json!({"apps": apps}))
            })
            .await
        }
        ["apps", path @ ..] => {
            let id = path_id(path)?;
            let pod = view.root.pod(&id).and_then(|pod| stable_pods::as_app(pod, &view)).map(reduced_pod);
            let found = pod.or_else(|| Some(app(view.root.app(&id)?, &view)));
            ok(&json!({"app": found.ok_or_else(|| Failure::no_app(&id))?}))
        }
        _ => Err(Failure::no_such_address()),
    }
}

fn app(app: &AppDefinition, view: &View) -> Value {
    let task = |instance| TaskInfo { instance, service_ports: &[], role: "" }.render();
    let mut shown = definition(app);
    shown["tasks"] = info::all(view.instances.get(&app.id)).map(task).collect::<Vec<_>>().into();
    shown["readinessCheckResults"] = view.readiness_results(app).into();
    reduce(&mut shown["tasks"]);
    reduce(&mut shown["readinessCheckResults"]);
    shown["releases"] = view.render_releases(&app.id, |spec| Some(definition(spec.app()?))).into();
    shown
}

fn definition(app: &AppDefinition) -> Value {
    let mut shown = Value::Object(app.render());
    reduce(&mut shown);
    shown["labels"] =
        app.labels.get(STABLE_ADDRESSES_LABEL).map_or(json!({}), |label| json!({STABLE_ADDRESSES_LABEL: label}));
    // Proxies rely on marathon-lite's results. Otherwise every agent would check every instance.
    shown["healthChecks"] = app.health_checks.iter().map(|_| json!({"protocol": "COMMAND"})).collect();
    shown["readinessChecks"] = app.readiness_checks.iter().take(1).map(|_| json!({})).collect();
    shown
}

/// Only the tasks of such a pod have further fields.
fn reduced_pod(mut pod: Value) -> Value {
    reduce(&mut pod["tasks"]);
    pod
}

/// The frame of an event for an agent.
pub(super) fn frame(logged: &LoggedEvent) -> Option<&str> {
    let reduced = || {
        let mut event: Value = serde_json::from_str(logged.frame.json()).ok()?;
        reduce(&mut event);
        Some(Frame::new(Some(logged.id), &Event { kind: logged.kind, json: event.to_string() }))
    };
    logged.for_agents.get_or_init(reduced).as_ref().map(Frame::as_str)
}

fn reduce(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| KEPT.contains(name.as_str()));
            fields.values_mut().for_each(reduce);
        }
        Value::Array(items) => items.iter_mut().for_each(reduce),
        _ => {}
    }
}
