//! A secured cluster with every role.

use super::{running::Running, services::Services};
use crate::{
    cluster::Cluster,
    roles::{balancer::Balancer, batch::Batch, dns::NameServer},
    wait::{WAIT_TIMEOUT, until},
};
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::process::Command;

/// The app that [`crash_loop`] describes.
pub const FAILING_APP: &str = "/shop/checkout";

/// The line that it prints before it fails.
pub const LAST_WORDS: &str = "cannot reach the database at db:5432";

/// A master, agents, marathon-lite, the batch framework, haproxy-gen and a name server. They end when this is dropped.
pub struct AllRoles {
    pub names: NameServer,
    /// haproxy-gen.
    pub balancer: Balancer,
    pub batch: Batch,
    /// The cluster and marathon-lite.
    pub services: Services,
}

impl AllRoles {
    /// Starts them with so many agents, and waits until all answer.
    pub async fn start(agents: usize) -> Result<Self> {
        harness::require!(Program("haproxy"));
        let services = Services::start(agents, |_| {}).await?;
        let cluster = &services.cluster;
        let marathon = &services.marathon.api.address;
        let names = NameServer::start(cluster.home(), cluster.binary(), &cluster.address, marathon)?;
        let batch = Batch::start(cluster).await?;
        let balancer = Balancer::start(cluster.home(), cluster.binary(), marathon).await?;
        let http = cluster.auth.http();
        until("the name server answers", async || http.get(&names.http, "/health").ok()?.send().await.ok()).await?;
        Ok(Self { names, balancer, batch, services })
    }

    /// Each server's role and the address of its HTTP port, the master first.
    pub async fn servers(&self) -> Result<Vec<(&'static str, String)>> {
        let Services { cluster, marathon, .. } = &self.services;
        let others = [
            ("master", &cluster.address),
            ("marathon", &marathon.api.address),
            ("batch", &self.batch.api.address),
            ("haproxy-gen", &self.balancer.own),
            ("dns", &self.names.http),
        ];
        let agents = cluster.list_agents().await?.into_iter().filter_map(|agent| Some(("agent", agent.info?.address)));
        Ok(others.into_iter().map(|(role, address)| (role, address.clone())).chain(agents).collect())
    }
}

/// Adds a user with the permission `view`, and returns the token.
pub async fn add_viewer(cluster: &Cluster, name: &str) -> Result<String> {
    let mut command = Command::new(cluster.binary());
    command.args(["user", "add", name, "--may", "view", "--quiet", "--master", &cluster.address]);
    let running = command.envs(cluster.auth.environment()).kill_on_drop(true).output();
    let ended = tokio::time::timeout(WAIT_TIMEOUT, running).await.context("proffer user add does not end")??;
    ensure!(ended.status.success(), "{ended:?}");
    Ok(String::from_utf8(ended.stdout)?.trim().to_owned())
}

/// An app whose instance prints [`LAST_WORDS`] and exits with 3. Its restarts soon become rare, so it costs little.
#[must_use]
pub fn crash_loop() -> Value {
    json!({"id": FAILING_APP, "cmd": format!("echo {LAST_WORDS} >&2; exit 3"), "cpus": 0.1, "mem": 16,
           "portDefinitions": [], "backoffSeconds": 1, "backoffFactor": 1.5, "maxLaunchDelaySeconds": 20})
}
