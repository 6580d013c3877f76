//! `/metrics` as JSON, in the form and with the names of Marathon's metrics.

use crate::api::Api;
use marathon_lite_core::scheduler::View;
use serde_json::{Map, Value, json};

/// The version of the form.
const FORM: &str = "4.0.0";

/// Everything that is measured. `lines` are the metrics in Prometheus's form; they keep their names beside Marathon's.
pub(crate) fn metrics(api: &Api, lines: &str) -> Value {
    let lines = lines.lines().filter(|line| !line.starts_with('#'));
    let own = |line: &str| {
        let (name, value) = line.rsplit_once(' ')?;
        Some((name.to_owned(), value.parse::<f64>().ok()?))
    };
    let mut gauges: Map<String, Value> = lines.filter_map(own).map(|(name, value)| (name, gauge(value))).collect();
    let mut put = |name: &str, value: f64| gauges.insert(format!("marathon.{name}"), gauge(value));
    put("uptime.gauge.seconds", api.counts.started.elapsed().as_secs_f64());
    if let Some(term) = api.leadership.term() {
        put("leadership.duration.gauge.seconds", term.begun().elapsed().as_secs_f64());
        for (name, count) in counts(&term.view()) {
            put(name, count as f64);
        }
    }
    json!({"version": FORM, "gauges": gauges, "counters": {}, "histograms": {}, "meters": {}, "timers": {}})
}

fn gauge(value: f64) -> Value {
    json!({"value": value})
}

/// How much there is of what the leader knows.
fn counts(view: &View) -> [(&'static str, usize); 7] {
    let instances = || view.instances.values().flat_map(|instances| instances.values());
    [
        ("apps.active.gauge", view.root.apps_len()),
        ("pods.active.gauge", view.root.pods().count()),
        ("groups.active.gauge", view.root.groups().count()),
        ("deployments.active.gauge", view.deployments.len()),
        ("instances.running.gauge", instances().filter(|one| one.runs()).count()),
        ("instances.staged.gauge", instances().filter(|one| one.condition.is_starting()).count()),
        ("instances.inflight-kills.gauge", instances().filter(|one| one.is_going()).count()),
    ]
}
