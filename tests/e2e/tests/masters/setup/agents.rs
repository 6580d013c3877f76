//! Agents with a firewall, or with a name that other machines do not know.

use super::Host;
use anyhow::Result;
use e2e::{
    process::{Process, machine::Network},
    require,
};
use tempfile::TempDir;

/// Denies incoming traffic by default, as ufw does.
const FIREWALL: &str = "nft 'table inet filter { chain input { type filter hook input priority 0; policy drop; \
                        iif lo accept; ct state established,related accept; }; }'";

struct Cluster {
    _server: Process,
    master: Host,
    network: Network,
    home: TempDir,
}

impl Cluster {
    async fn start() -> Result<Self> {
        require!(Program("haproxy"));
        let network = Network::enter()?;
        let home = harness::directory("machines")?;
        let master = Host::boot(network, 5, "", home.path()).await?;
        let server = master.start("master", "proffer master --listen 10.0.0.5:5050 --dir master")?;
        master.prints("proffer login 10.0.0.5:5050 <master/security/administrator.token", |_| true).await?;
        Ok(Self { _server: server, master, network, home })
    }

    /// Starts the agent `node11` after this shell line.
    async fn add_agent(&self, first: &str) -> Result<(Host, Process)> {
        let host = Host::boot(self.network, 11, "echo 10.0.0.11 node11 >>hosts", self.home.path()).await?;
        let join = self.master.join_flags("agent").await?;
        let agent =
            host.start("agent", &format!("{first}; proffer agent --network --isolation posix --dir agent {join}"))?;
        Ok((host, agent))
    }

    async fn status_shows(&self, text: &str) -> Result<()> {
        self.master.prints("proffer status --json || :", |status| status.contains(text)).await.map(drop)
    }

    async fn status_lacks(&self, text: &str) -> Result<()> {
        let lacks = |status: &str| status.contains("\"problems\"") && !status.contains(text);
        self.master.prints("proffer status --json || :", lacks).await.map(drop)
    }
}

#[harness::test]
async fn an_unknown_host_name_is_a_problem_until_the_master_finds_it() -> Result<()> {
    let cluster = Cluster::start().await?;
    let _agent = cluster.add_agent("true").await?;
    cluster.status_shows("Agent node11 has a host name that the master cannot resolve").await?;
    cluster.master.run("echo 10.0.0.11 node11 >>hosts").await?;
    cluster.status_lacks("cannot resolve").await
}

#[harness::test]
async fn a_firewall_that_blocks_containers_is_a_problem_until_it_has_the_named_rule() -> Result<()> {
    require!(Program("nft"));
    let cluster = Cluster::start().await?;
    let join = cluster.master.join_flags("service").await?;
    let _marathon =
        cluster.master.start("marathon", &format!("proffer marathon --listen 10.0.0.5:8080 --dir marathon {join}"))?;
    cluster.master.prints("proffer app list", |_| true).await?;
    cluster.master.run("proffer app add /db cmd=true instances=0 labels.VIP_0=/db:5432").await?;

    let bridge = "ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0";
    let (agent, _process) = cluster.add_agent(&format!("{bridge}; {FIREWALL}")).await?;
    let rule = "iifname docker0 ip daddr 198.18.0.0/16 accept";
    cluster.status_shows(rule).await?;
    cluster.status_shows("cannot look up any name").await?;
    agent.run("nft add rule inet filter input udp dport 53 accept").await?;
    cluster.status_shows("cannot reach stable addresses with port 5432").await?;
    agent.run(&format!("nft add rule inet filter input {rule}")).await?;
    cluster.status_lacks("has a firewall").await
}
