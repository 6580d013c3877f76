//! Measures the requests and connections of apps that marathon-lite scales by their load.

use crate::{
    apply::Running,
    model::Model,
    source::{AppId, Apps},
};
use proto_types::time::Monotonic;
use std::{collections::BTreeMap, time::Duration};

/// marathon-lite shows this label on apps that scale automatically.
const AUTOSCALE_LABEL: &str = "PROFFER_AUTOSCALE";

/// The shortest time that a rate is measured over.
const PERIOD_MIN: Duration = Duration::from_millis(1500);

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Load {
    /// For a port in mode tcp, each new connection counts as a request.
    pub requests_per_second: f64,
    /// Requests in progress or in the queue, websockets and TCP connections.
    pub connections: u64,
}

#[derive(Debug, Default)]
pub struct LoadMeter {
    /// The worker that was read last, and the start of the current period.
    period: Option<(u32, Monotonic)>,
    backends: BTreeMap<String, Counter>,
}

#[derive(Debug)]
struct Counter {
    app: AppId,
    /// HAProxy's total at the last reading.
    total: u64,
    in_period: u64,
    open: u64,
}

impl LoadMeter {
    /// Takes a reading of HAProxy's counters. Returns true if [`Self::finish_period`] has something to report.
    pub fn note(&mut self, apps: &Apps, model: &Model, running: &Running, now: Monotonic) -> bool {
        let (pid, start) = self.period.unwrap_or((running.pid, now));
        let before = std::mem::take(&mut self.backends);
        let start = if before.is_empty() { now } else { start };
        for service in model.services.values() {
            let is_scaled = apps.get(&service.app).is_some_and(|app| app.labels.contains_key(AUTOSCALE_LABEL));
            let Some(sessions) = running.backend_sessions.get(&service.name).filter(|_| is_scaled) else { continue };
            let in_period = before.get(&service.name).map_or(0, |last| {
                // A new worker counts from zero.
                let counted = if pid == running.pid { last.total } else { 0 };
                last.in_period + sessions.total.saturating_sub(counted)
            });
            let counter = Counter { app: service.app.clone(), total: sessions.total, in_period, open: sessions.open };
            self.backends.insert(service.name.clone(), counter);
        }
        self.period = Some((running.pid, start));
        !self.backends.is_empty() && now.0.saturating_sub(start.0) >= PERIOD_MIN
    }

    /// The load of each app since the previous call. `old_workers` has the sessions from before a reload, by backend.
    #[expect(clippy::cast_precision_loss, reason = "a period has far fewer than 2^52 requests")]
    pub fn finish_period(&mut self, old_workers: &BTreeMap<String, u64>, now: Monotonic) -> BTreeMap<AppId, Load> {
        let mut loads: BTreeMap<AppId, Load> = BTreeMap::new();
        let Some((_, start)) = &mut self.period else { return loads };
        let length = now.0.saturating_sub(std::mem::replace(start, now).0).max(PERIOD_MIN);
        for (name, counter) in &mut self.backends {
            let load = loads.entry(counter.app.clone()).or_default();
            load.requests_per_second += std::mem::take(&mut counter.in_period) as f64 / length.as_secs_f64();
            load.connections += counter.open + old_workers.get(name).copied().unwrap_or(0);
        }
        loads
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        apply::BackendSessions,
        model::{Options, build},
        source::{AppCache, read_apps},
    };
    use serde_json::json;

    #[test]
    fn the_load_of_a_scaled_app_sums_its_ports_and_survives_a_reload() {
        let apps = json!({"apps": [
            {"id": "/web", "labels": {"PROFFER_AUTOSCALE": "{}"}, "portDefinitions": [{"port": 1}, {"port": 2}]},
            {"id": "/fixed", "portDefinitions": [{"port": 3}]},
        ]});
        let mut known = AppCache::default();
        known.merge(read_apps(apps.to_string().as_bytes()).expect("apps"));
        let model = build(known.apps(), &Options::default()).model;
        let at = |seconds| Monotonic(Duration::from_secs(seconds));
        let note = |meter: &mut LoadMeter, pid, total, seconds| {
            let sessions = model.services.keys().map(|name| (name.clone(), BackendSessions { total, open: 3 }));
            let running = Running { pid, backend_sessions: sessions.collect(), ..Running::default() };
            meter.note(known.apps(), &model, &running, at(seconds))
        };
        let only_web = |requests_per_second, connections| {
            BTreeMap::from([(AppId::new("/web").expect("an id"), Load { requests_per_second, connections })])
        };
        let mut meter = LoadMeter::default();
        assert!(!note(&mut meter, 7, 5_000, 10), "earlier requests have no known rate");
        assert!(note(&mut meter, 7, 5_020, 12));
        assert_eq!(meter.finish_period(&BTreeMap::new(), at(12)), only_web(20.0, 6));

        assert!(!note(&mut meter, 7, 5_030, 13));
        assert!(note(&mut meter, 8, 30, 14));
        assert_eq!(meter.finish_period(&[("web_1".to_owned(), 100)].into(), at(14)), only_web(40.0, 106));

        assert!(note(&mut meter, 8, 30, 16));
        assert_eq!(meter.finish_period(&BTreeMap::new(), at(16)), only_web(0.0, 6));
    }
}
