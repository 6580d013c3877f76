//! Measures the requests of apps, with their errors and response times.

use crate::{
    apply::{BackendSessions, Running},
    model::Model,
    source::{AppId, Apps},
};
use proto_types::time::Monotonic;
use std::{collections::BTreeMap, time::Duration};

/// marathon-lite shows this label on apps that scale automatically.
const AUTOSCALE_LABEL: &str = "PROFFER_AUTOSCALE";

/// The shortest time that a rate is measured over.
const PERIOD_MIN: Duration = Duration::from_millis(1500);

/// The traffic of one app in one period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    /// For a port in mode tcp, each new connection counts as a request.
    pub requests: u64,
    /// Requests in progress or in the queue, websockets and TCP connections.
    pub connections: u64,
    pub responses: u64,
    /// Responses with a status from 500 to 599.
    pub errors: u64,
    /// The response times of all responses together, estimated from HAProxy's moving average.
    pub response_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Period {
    pub length: Duration,
    pub apps: BTreeMap<AppId, Load>,
}

impl Period {
    /// The part that marathon-lite needs. Only autoscaling has to tell an idle app from a missing report.
    #[must_use]
    pub fn without_idle(mut self, apps: &Apps) -> Self {
        let is_scaled = |id: &AppId| apps.get(id).is_some_and(|app| app.labels.contains_key(AUTOSCALE_LABEL));
        self.apps.retain(|id, load| load.requests > 0 || load.responses > 0 || is_scaled(id));
        self
    }
}

#[derive(Debug, Default)]
pub struct LoadMeter {
    /// The worker that was read last, and the start of the current period.
    period: Option<(u32, Monotonic)>,
    /// That worker's counters, by backend.
    counted: BTreeMap<String, BackendSessions>,
    loads: BTreeMap<AppId, Load>,
}

impl LoadMeter {
    /// Takes a reading of HAProxy's counters. Returns true if [`Self::finish_period`] is due.
    pub fn note(&mut self, model: &Model, running: &Running, now: Monotonic) -> bool {
        let before = std::mem::replace(&mut self.counted, running.backend_sessions.clone());
        let Some((pid, start)) = self.period else {
            self.period = Some((running.pid, now));
            return false;
        };
        for service in model.services.values() {
            let Some(new) = self.counted.get(&service.name) else { continue };
            // A new worker counts from zero, and so does one whose counters were cleared.
            let old = before.get(&service.name).filter(|old| pid == running.pid && old.total <= new.total);
            let old = old.copied().unwrap_or_default();
            let load = self.loads.entry(service.app.clone()).or_default();
            let responses = new.responses.saturating_sub(old.responses);
            load.requests += new.total - old.total;
            load.responses += responses;
            load.errors += new.errors.saturating_sub(old.errors).min(responses);
            load.response_ms += responses * new.response_ms;
        }
        self.period = Some((running.pid, start));
        now.since(start) >= PERIOD_MIN
    }

    /// The load of each app since the previous call. `old_workers` has the sessions from before a reload, by backend.
    pub fn finish_period(&mut self, model: &Model, old_workers: &BTreeMap<String, u64>, now: Monotonic) -> Period {
        let start = self.period.as_mut().map_or(now, |(_, start)| std::mem::replace(start, now));
        let mut apps = std::mem::take(&mut self.loads);
        for service in model.services.values() {
            if let Some((load, sessions)) = apps.get_mut(&service.app).zip(self.counted.get(&service.name)) {
                load.connections += sessions.open + old_workers.get(&service.name).copied().unwrap_or(0);
            }
        }
        Period { length: now.since(start).max(PERIOD_MIN), apps }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        model::{Options, build},
        source::{AppCache, read_apps},
    };
    use serde_json::json;

    #[test]
    fn the_load_of_an_app_sums_its_ports_and_survives_a_reload() {
        let apps = json!({"apps": [
            {"id": "/web", "labels": {"PROFFER_AUTOSCALE": "{}"}, "portDefinitions": [{"port": 1}, {"port": 2}]},
            {"id": "/fixed", "portDefinitions": [{"port": 3}]},
        ]});
        let mut known = AppCache::default();
        known.merge(read_apps(apps.to_string().as_bytes()).expect("apps"));
        let model = build(known.apps(), &Options::default()).model;
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let note = |meter: &mut LoadMeter, pid, total: u64, seconds| {
            let counted = BackendSessions { total, open: 3, responses: total, errors: total / 10, response_ms: 7 };
            let backend_sessions = model.services.keys().map(|name| (name.clone(), counted)).collect();
            meter.note(&model, &Running { pid, backend_sessions, ..Running::default() }, at(seconds))
        };
        let finish = |meter: &mut LoadMeter, old_sessions, seconds| {
            let period = meter.finish_period(&model, &[("web_1".to_owned(), old_sessions)].into(), at(seconds));
            assert_eq!(period.length.as_secs(), 2);
            period.without_idle(known.apps()).apps.into_values().collect::<Vec<_>>()
        };
        let load = |requests: u64, connections| Load {
            requests,
            connections,
            responses: requests,
            errors: requests / 10,
            response_ms: requests * 7,
        };
        let mut meter = LoadMeter::default();
        assert!(!note(&mut meter, 7, 5_000, 10), "earlier requests have no known rate");
        assert!(note(&mut meter, 7, 5_020, 12));
        assert_eq!(finish(&mut meter, 0, 12), [load(20, 3), load(40, 6)]);

        assert!(!note(&mut meter, 7, 5_030, 13));
        assert!(note(&mut meter, 8, 6_000, 14));
        assert_eq!(finish(&mut meter, 100, 14), [load(6_010, 3), load(12_020, 106)]);

        assert!(note(&mut meter, 8, 6_000, 16));
        assert_eq!(finish(&mut meter, 0, 16), [load(0, 6)], "only the scaled app is reported while it is idle");
    }
}
