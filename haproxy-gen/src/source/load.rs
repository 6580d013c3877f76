//! Reports the load of apps to marathon-lite, which scales them by it, charts it and notices failing requests.
//! The same report has the objections to unfinished releases, and says which apps are not served.

use super::{
    Source,
    api::{Api, Error},
    drained::BalancerIdentity,
};
use haproxy_gen_core::{
    load::{Load, Period},
    model::{Objection, Objections},
    source::{AppId, Digest},
};
use proffer_server::shutdown::CancellationToken;
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, path::Path, time::Duration};
use tokio::sync::watch;

/// A real Marathon refuses every report, and marathon-lite records each refused one in its audit log.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct LoadReport {
    pub(crate) period: Period,
    pub(crate) objections: Objections,
    pub(crate) unserved: BTreeMap<AppId, String>,
}

/// Takes the newest measurement. One that was not sent yet is replaced.
pub(crate) type LoadReports = watch::Sender<LoadReport>;

/// Sends each measurement to the source until it is asked to stop.
pub(crate) fn report_load(
    source: &Source,
    identity: &BalancerIdentity,
    directory: &Path,
    stop: CancellationToken,
) -> LoadReports {
    // marathon-lite adds up the reports by name, so the name must be unique and stay the same after a restart.
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let name = format!("{}-{:016x}", host.trim(), Digest::of(&(&identity.balancer, directory)).number());
    let (sender, loads) = watch::channel(LoadReport::default());
    tokio::spawn(stop.run_until_cancelled_owned(keep_reporting(Api::new(source), name, loads)));
    sender
}

async fn keep_reporting(mut api: Api, name: String, mut reports: watch::Receiver<LoadReport>) {
    let mut is_failing = false;
    while reports.changed().await.is_ok() {
        let Some(report) = render(&name, &reports.borrow_and_update()) else { continue };
        let sent = api.post_json("/v2/load", &report).await;
        if let Err(error) = &sent {
            let refusal = if let Error::Refused { status, .. } = error { Some(status.as_u16()) } else { None };
            let is_unknown_route = matches!(refusal, Some(404 | 405));
            if !is_failing && !is_unknown_route {
                tracing::warn!(why = proffer_client::exit::chain(error), "cannot report the load of apps to Marathon");
            }
            if is_unknown_route || error.is_denial() {
                tokio::time::sleep(PAUSE_AFTER_REFUSAL).await;
            } else {
                api.next_instance();
            }
        }
        is_failing = sent.is_err();
    }
}

/// None: there is nothing to report.
fn render(name: &str, LoadReport { period, objections, unserved }: &LoadReport) -> Option<Value> {
    let entry = |(app, Objection { version, reason }): (&AppId, &Objection)| {
        (app.to_string(), json!({"version": version, "reason": reason}))
    };
    let apps = render_loads(period);
    let objections = objections.iter().map(entry).collect::<Map<_, _>>();
    let unserved: Map<_, _> = unserved.iter().map(|(app, why)| (app.to_string(), why.as_str().into())).collect();
    (!apps.is_empty() || !objections.is_empty() || !unserved.is_empty())
        .then(|| json!({"balancer": name, "apps": apps, "objections": objections, "unserved": unserved}))
}

fn render_loads(period: &Period) -> Map<String, Value> {
    let seconds = period.length.as_secs_f64();
    let entry = |(app, load): (&AppId, &Load)| {
        let numbers = json!({
            "requestsPerSecond": load.requests as f64 / seconds,
            "connections": load.connections,
            "seconds": seconds,
            "responses": load.responses,
            "errors": load.errors,
            "responseTimeMs": load.response_ms.checked_div(load.responses).unwrap_or(0),
        });
        (app.to_string(), numbers)
    };
    period.apps.iter().map(entry).collect()
}
