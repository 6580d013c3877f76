//! Customers of the manual's web application. Each request needs a name, a stable address and the database.

use crate::{
    manual::web_application::HOST,
    operations::{
        cluster::{BALANCER, Cluster},
        pace,
    },
};
use anyhow::{Context, Result};
use harness::wait::WAIT_TIMEOUT;
use reqwest::{Certificate, Client};
use std::time::Instant;

pub(crate) struct Shop(Client);

impl Shop {
    pub(crate) fn of(cluster: &Cluster) -> Result<Self> {
        let root = Certificate::from_pem(&std::fs::read(cluster.pebble.root())?)?;
        let client =
            Client::builder().no_proxy().tls_certs_only([root]).resolve(HOST, format!("{BALANCER}:443").parse()?);
        Ok(Self(client.timeout(WAIT_TIMEOUT).build()?))
    }

    /// Fails if a request does while `operation` runs.
    pub(crate) async fn serves_during(&self, title: &str, operation: impl Future<Output = Result<()>>) -> Result<()> {
        let begun = Instant::now();
        let mut times = Vec::new();
        let visit = async {
            let mut pace = pace(500);
            loop {
                pace.tick().await;
                let sent = Instant::now();
                self.0.get(format!("https://{HOST}/")).send().await?.error_for_status()?;
                times.push(sent.elapsed().as_millis());
            }
        };
        let result: Result<()> = tokio::select! {
            operated = Box::pin(operation) => operated,
            failed = Box::pin(visit) => failed,
        };
        times.sort_unstable();
        let median = times.get(times.len() / 2).unwrap_or(&0);
        let longest = times.last().unwrap_or(&0);
        println!(
            "{:4} s  {title}: {} visits, median {median} ms, longest {longest} ms",
            begun.elapsed().as_secs(),
            times.len()
        );
        result.context(title.to_owned())
    }
}
