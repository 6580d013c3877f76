//! Reports the load of apps to marathon-lite, which scales them by it.

use super::{Source, api::Api, drained::BalancerIdentity};
use haproxy_gen_core::{
    load::Load,
    source::{AppId, Digest},
};
use proffer_server::shutdown::CancellationToken;
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, path::Path};
use tokio::sync::watch;

/// Takes the newest measurement. One that was not sent yet is replaced.
pub(crate) type LoadReports = watch::Sender<BTreeMap<AppId, Load>>;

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
    let (sender, loads) = watch::channel(BTreeMap::new());
    tokio::spawn(stop.run_until_cancelled_owned(keep_reporting(Api::new(source), name, loads)));
    sender
}

async fn keep_reporting(mut api: Api, name: String, mut loads: watch::Receiver<BTreeMap<AppId, Load>>) {
    let entry = |(app, load): (&AppId, &Load)| {
        (app.to_string(), json!({"requestsPerSecond": load.requests_per_second, "connections": load.connections}))
    };
    let mut is_failing = false;
    while loads.changed().await.is_ok() {
        let apps: Map<String, Value> = loads.borrow_and_update().iter().map(entry).collect();
        let sent = api.post_json("/v2/load", &json!({"balancer": name, "apps": apps})).await;
        if let Err(error) = &sent {
            if !is_failing {
                tracing::warn!(why = proffer_client::exit::chain(error), "cannot report the load of apps to Marathon");
            }
            api.next_instance();
        }
        is_failing = sent.is_err();
    }
}
