//! The console in a real Chromium.

mod crawl;
mod one_login;
mod screenshots;
mod work;

use anyhow::{Context, Result};
use e2e::{browser::Browser, cluster::Cluster, process::machine::Network};

/// Moves the test to a private network. Chromium aborts its requests whenever another test's container adds an interface.
fn isolate() -> Result<()> {
    harness::require!(Program("chromedriver"));
    Network::enter().map(drop)
}

/// The administrator's token.
fn administrator(cluster: &Cluster) -> Result<String> {
    Ok(cluster.auth.tokens().context("the cluster is secured")?.administrator.reveal())
}

/// Logs in at each of these servers. Errors of the login itself, such as its first 401, are dropped.
async fn log_in(browser: &Browser, servers: &[&str], token: &str) -> Result<()> {
    for server in servers {
        browser.log_in(server, token).await?;
    }
    browser.take_errors().await.map(drop)
}
