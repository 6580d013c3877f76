//! A secured cluster on loopback, with each role once.

use crate::security::client::Client;
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, address},
    ports::{Ports, own_port},
    process::Process,
    wait::until,
};
use harness::hosts;
use proffer_server::gate::{Route, Table};
use std::collections::BTreeMap;

/// A role that listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Master,
    Agent,
    Marathon,
    Batch,
    HaproxyGen,
    Dns,
    Docker,
}

impl Role {
    /// In the order in which they start. The Docker front is left out, because most of its pages need an engine.
    pub(crate) const ALL: [Self; 6] =
        [Self::Master, Self::Agent, Self::Marathon, Self::Batch, Self::HaproxyGen, Self::Dns];

    /// Its command, which is also the name of its directory.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Master => "master",
            Self::Agent => "agent",
            Self::Marathon => "marathon",
            Self::Batch => "batch",
            Self::HaproxyGen => "haproxy-gen",
            Self::Dns => "dns",
            Self::Docker => "docker",
        }
    }

    pub(crate) fn routes(self) -> Vec<Route> {
        let Table { routes, .. } = match self {
            Self::Master => master::routes(),
            Self::Agent => agent::routes(),
            Self::Marathon => marathon_lite::routes(),
            Self::Batch => batch::routes(),
            Self::HaproxyGen => haproxy_gen::routes(),
            Self::Dns => haproxy_gen_dns::routes(),
            Self::Docker => docker_front::routes(),
        };
        routes
    }

    /// The paths that can be read without naming an object, and whose answers end.
    pub(crate) fn pages(self) -> impl Iterator<Item = &'static str> {
        let is_page = |route: &Route| route.method == "GET" && !route.is_stream && !route.path.contains(['{', '*']);
        self.routes().into_iter().filter(is_page).map(|route| route.path)
    }

    /// The command that prints a token with which it can join.
    pub(crate) fn token_command(self) -> &'static str {
        match self {
            Self::Master => "token create master --quiet",
            Self::Agent => "token create agent --quiet",
            Self::Marathon | Self::Batch | Self::Docker => "token create service --quiet",
            Self::HaproxyGen | Self::Dns => "token create service --may view --quiet",
        }
    }

    /// A page that is only there when it does its work.
    fn sign_of_life(self) -> &'static str {
        match self {
            Self::Master | Self::Agent | Self::Dns => "/health",
            Self::HaproxyGen => "/_haproxy_health_check",
            Self::Marathon => "/v2/apps",
            Self::Batch => "/v1/nodes",
            Self::Docker => "/ui",
        }
    }
}

/// The cluster. It ends when this is dropped.
pub(crate) struct Cluster {
    /// The last one that was started comes first, so that it ends first.
    processes: Vec<Process>,
    addresses: BTreeMap<Role, String>,
    /// The administrator's, and then those with which the roles joined.
    pub(crate) tokens: Vec<String>,
    pub(crate) administrator: Client,
    pub(crate) site: ManualCluster,
    ports: Ports,
}

impl Cluster {
    /// Starts a master and these other roles, each with its further flags, and waits until all work.
    pub(crate) async fn start(site: ManualCluster, others: &[Role], flags: impl Fn(Role) -> String) -> Result<Self> {
        if others.contains(&Role::HaproxyGen) {
            harness::require!(Program("haproxy"));
        }
        let master = site.found(&flags(Role::Master)).await?;
        let token = std::fs::read_to_string(site.home().join("master/security/administrator.token"))?;
        let mut cluster = Self {
            processes: vec![master],
            addresses: [(Role::Master, site.masters.clone())].into(),
            administrator: Client::of_token(&token)?,
            tokens: vec![token.trim().to_owned()],
            site,
            ports: Ports::claim()?,
        };
        for role in others {
            cluster.join(*role, &flags(*role)).await?;
        }
        for (role, process) in others.iter().zip(cluster.processes.iter().rev().skip(1)) {
            let page = cluster.at(*role, role.sign_of_life());
            let works = until(&page, async || cluster.administrator.get(&page).await.ok());
            works.await.with_context(|| process.printed())?;
        }
        Ok(cluster)
    }

    async fn join(&mut self, role: Role, flags: &str) -> Result<()> {
        let port = own_port()?;
        let listen = format!("127.0.0.1:{port}");
        let token = self.site.run(role.token_command()).await?;
        let own = match role {
            Role::Agent => format!(
                "--listen {listen} --hostname {} --resources cpus:32;mem:32768;ports:[{}-{}] --stop-tasks \
                 --docker-socket no-engine",
                hosts::name(1),
                self.ports.all().start,
                self.ports.all().end - 1,
            ),
            Role::Master | Role::Marathon | Role::Batch | Role::Docker => format!("--listen {listen}"),
            Role::HaproxyGen => format!(
                "--listen {listen} --marathon {} --bind 127.0.0.1 --http-port 0 --https-port 0 --appid-port 0 \
                 --stop-haproxy",
                self.address(Role::Marathon)
            ),
            Role::Dns => format!(
                "--listen {} --http-port {port} --marathon {} --forward none",
                address()?,
                self.address(Role::Marathon)
            ),
        };
        let process = self.site.start(role.name(), &format!("{} --join {token} {own} {flags}", role.name()))?;
        self.processes.insert(0, process);
        self.addresses.insert(role, listen);
        self.tokens.push(token);
        Ok(())
    }

    pub(crate) fn address(&self, role: Role) -> &str {
        &self.addresses[&role]
    }

    /// The address of a path, as [`Client`] takes it.
    pub(crate) fn at(&self, role: Role, path: &str) -> String {
        format!("{}{path}", self.address(role))
    }

    /// Adds a user, and returns their token.
    pub(crate) async fn add_user(&self, name: &str, flags: &str) -> Result<String> {
        self.site.run(&format!("user add {name} {flags} --quiet")).await
    }

    /// The output of a command that succeeds with this token.
    pub(crate) async fn run_as(&self, token: &str, line: &str) -> Result<String> {
        let ran = self.site.run_as(token, line).await?;
        anyhow::ensure!(ran.code == Some(0), "{line}: {ran:?}");
        Ok(ran.output)
    }
}
