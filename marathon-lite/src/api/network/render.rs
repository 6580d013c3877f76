//! Writes apps and events with only the fields that say where instances are, as DNS does.

use crate::api::apps::{info, stable_pods};
use marathon_lite_core::{
    app::AppDefinition,
    events::{Event, Frame, LoggedEvent},
    group::STABLE_ADDRESSES_LABEL,
    instances::TaskInfo,
    run_spec::RunSpec,
    scheduler::View,
};
use serde_json::{Value, json};
use std::{collections::BTreeSet, sync::LazyLock};

/// The names of the fields that stay, at any depth.
const FIELDS: &str = "actions alive app appDefinition appId container containerPort eventType healthCheckResults host \
    hostPort id instanceId instances ipAddress ipAddresses mode name networks plan port portDefinitions portMappings ports \
    protocol readinessCheckResults ready servicePort slaveId startedAt state steps taskId taskStatus tasks timestamp \
    version";

static KEPT: LazyLock<BTreeSet<&str>> = LazyLock::new(|| FIELDS.split(' ').collect());

/// An app, or a pod in the form of an app. None: it is a pod without a stable address.
pub(super) fn run_spec(spec: &RunSpec, view: &View) -> Option<Value> {
    match spec {
        RunSpec::App(one) => Some(app(one, view)),
        RunSpec::Pod(pod) => stable_pods::as_app(pod, view).map(reduced_pod),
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
pub(crate) fn frame(logged: &LoggedEvent) -> Option<&str> {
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
