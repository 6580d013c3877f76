//! Services of real clusters as others find and reach them.

mod acme;
mod deployments;
mod names;
mod protocols;
mod responses;
mod scaling;
mod secrets;
mod stable_addresses;

use anyhow::Result;
use e2e::{roles::balancer::Balancer, wait::until};

/// Waits until HAProxy routes a new host name and has no older worker. The status lists an app before its reload.
async fn is_routed(balancer: &Balancer, host: &str) -> Result<()> {
    let client = reqwest::Client::builder().no_proxy().pool_max_idle_per_host(0).build()?;
    let url = format!("http://127.0.0.1:{}/", balancer.http);
    until(&format!("HAProxy routes {host}"), || async {
        let status = client.get(url.as_str()).header("host", host).send().await.ok()?.status();
        (status != 503 && balancer.workers().await.ok()?.len() == 1).then_some(())
    })
    .await
}
