//! Users who send requests, hold a long connection and watch `proffer status` during the whole run.

use crate::operations::{pace, record::Record};
use anyhow::{Context, Result, ensure};
use e2e::site::Shell;
use futures::StreamExt;
use proffer_client::datetime::now;
use reqwest::{Client, tls::TlsInfo};
use serde_json::Value;
use std::{cell::RefCell, path::Path, time::Duration};
use tokio_stream::wrappers::IntervalStream;

/// How long a visitor waits for an answer, or for the next line of a stream.
const TIMEOUT: Duration = Duration::from_secs(10);

const PLAIN: &str = "http://web.test/";
const SECURE: &str = "https://web.test/";

/// Visitors of the load balancer's sites.
pub(crate) struct Visitors {
    /// Opens a connection for each request, and so always meets the present certificate and configuration.
    client: Client,
}

impl Visitors {
    pub(crate) fn of(balancer: &str) -> Result<Self> {
        proffer_client::tls::install_provider();
        let mut client = Client::builder().no_proxy().connect_timeout(TIMEOUT).read_timeout(TIMEOUT);
        for host in ["web.test", "stream.test", "extra.test"] {
            client = client.resolve(host, format!("{balancer}:0").parse()?);
        }
        // The test compares the certificate itself.
        let client = client.tls_danger_accept_invalid_certs(true).tls_info(true);
        Ok(Self { client: client.pool_max_idle_per_host(0).build()? })
    }

    /// The id of the task that answers.
    pub(crate) async fn get(&self, url: &str) -> Result<String> {
        Ok(self.client.get(url).send().await?.error_for_status()?.text().await?.trim().to_owned())
    }

    /// Fails unless the site answers with this certificate.
    pub(crate) async fn expect_certificate(&self, expected: &[u8]) -> Result<()> {
        let answer = self.client.get(SECURE).send().await?.error_for_status()?;
        let shown = answer.extensions().get::<TlsInfo>().and_then(TlsInfo::peer_certificate);
        ensure!(shown == Some(expected), "the site shows another certificate");
        Ok(())
    }

    /// Sends ten requests per second, with and without TLS.
    pub(crate) async fn send_requests(&self, record: &RefCell<Record>) {
        let urls = IntervalStream::new(pace(100)).enumerate().map(|(count, _)| [PLAIN, SECURE][count % 2]);
        let visit = async |url| {
            let sent = now();
            let answer = self.get(url).await;
            let mut record = record.borrow_mut();
            record.requests += 1;
            match answer {
                Ok(task) => drop(record.answers.insert(task, sent)),
                Err(error) => record.failures.push((sent..now(), format!("{error:#}"))),
            }
        };
        urls.for_each_concurrent(None, visit).await;
    }

    /// Holds a connection, and opens a new one when it ends. Stopped instances leave a file in `stopped`.
    pub(crate) async fn hold_connection(&self, record: &RefCell<Record>, stopped: &Path) {
        let mut pace = pace(500);
        loop {
            pace.tick().await;
            let mut task = String::new();
            let mut heard = now();
            let read = async {
                let mut answer = self.client.get("http://stream.test/stream").send().await?.error_for_status()?;
                while let Some(data) = answer.chunk().await? {
                    heard = now();
                    if !task.contains('\n') {
                        task.push_str(&String::from_utf8_lossy(&data));
                    }
                }
                anyhow::Ok(())
            };
            let end = read.await;
            if !task.lines().next().is_some_and(|task| stopped.join(task).exists()) {
                record.borrow_mut().cuts.push((heard..now(), format!("{task:?}: {end:?}")));
            }
        }
    }
}

/// The problems that `proffer status` lists. The warning about frequent leader changes is left out: the suite causes
/// them all the time, and the warning would hide a missing problem.
pub(crate) async fn problems(user: &Shell) -> Result<Vec<Value>> {
    let ran = user.attempt("proffer status --json").await?;
    let status: Value = serde_json::from_str(&ran.output).with_context(|| format!("proffer status: {ran:?}"))?;
    let problems = status["problems"].as_array().context("the status has no list of problems")?;
    let consequences = problems.iter().filter_map(|problem| problem["consequences"].as_array()).flatten();
    Ok(problems.iter().chain(consequences).filter(|problem| problem["kind"] != "leader_changes").cloned().collect())
}

pub(crate) async fn watch_status(user: &Shell, record: &RefCell<Record>) {
    let mut pace = pace(2_000);
    loop {
        pace.tick().await;
        let asked = now();
        // A warning about something else, such as a ZooKeeper server on the same machine, does not explain an outage.
        let explains = |problem: &Value| problem["severity"] == "critical" || problem["kind"] == "traffic";
        if problems(user).await.is_ok_and(|problems| !problems.iter().any(explains)) {
            record.borrow_mut().all_clear.push(asked..now());
        }
    }
}
