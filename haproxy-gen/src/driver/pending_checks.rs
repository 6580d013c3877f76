//! Runs the health checks of unfinished releases that HAProxy cannot run yet.

use futures::{StreamExt, future::ready, stream};
use haproxy_gen_core::model::PendingCheck;
use reqwest::{Client, Url, header::HOST, redirect::Policy};
use std::{collections::BTreeSet, time::Duration};
use tokio::{sync::watch, task::JoinSet, time::timeout};

const INTERVAL: Duration = Duration::from_secs(2);

/// A later answer would not hold the release back in time.
const TIMEOUT: Duration = Duration::from_secs(4);

const PARALLEL_MAX: usize = 64;

type Checks = BTreeSet<PendingCheck>;

/// The task that checks. It ends when this is dropped.
#[derive(Debug)]
pub(super) struct PendingChecks {
    wanted: watch::Sender<Checks>,
    pub(super) refused: watch::Receiver<Checks>,
    _task: JoinSet<()>,
}

impl PendingChecks {
    pub(super) fn start() -> Self {
        let (wanted, checks) = watch::channel(Checks::new());
        let (results, refused) = watch::channel(Checks::new());
        let mut task = JoinSet::new();
        task.spawn(keep_checking(checks, results));
        Self { wanted, refused, _task: task }
    }

    pub(super) fn set(&self, checks: Checks) {
        self.wanted.send_if_modified(|known| std::mem::replace(known, checks) != *known);
    }
}

async fn keep_checking(mut wanted: watch::Receiver<Checks>, results: watch::Sender<Checks>) {
    loop {
        let checks = wanted.borrow_and_update().clone();
        let answers = stream::iter(checks).map(refused).buffer_unordered(PARALLEL_MAX);
        results.send_replace(answers.filter_map(ready).collect().await);
        if let Ok(Err(_)) = timeout(INTERVAL, wanted.changed()).await {
            return;
        }
    }
}

/// Returns the check if the server answers it with an error. The probes find servers that cannot be reached.
async fn refused(check: PendingCheck) -> Option<PendingCheck> {
    let PendingCheck { address, path, host, tls } = &check;
    let client = Client::builder().redirect(Policy::none()).no_proxy().timeout(TIMEOUT);
    // HAProxy does not verify the certificates of servers either.
    let client = client.tls_danger_accept_invalid_certs(true);
    let (client, authority) = match host {
        Some(host) => (client.resolve(host, *address), format!("{host}:{}", address.port())),
        None => (client, address.to_string()),
    };
    let mut url = Url::parse(&format!("{}://{authority}{path}", if *tls { "https" } else { "http" })).ok()?;
    // A host name that is an IP address would lead the request away from the server.
    if url.domain().is_none() {
        url.set_ip_host(address.ip()).ok()?;
    }
    let request = client.build().ok()?.get(url).header(HOST, host.as_ref().unwrap_or(&authority));
    let status = request.send().await.ok()?.status();
    (status.is_client_error() || status.is_server_error()).then_some(check)
}
