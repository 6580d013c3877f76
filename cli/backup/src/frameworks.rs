//! Finds the instances of marathon-lite and the batch framework through the master, and sends them requests.

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use framework_durable::backup::{RELEASE_PATH, Released};
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::Servers,
};
use proffer_framework::operator::{Operator, v1};
use proto_types::server::FRAMEWORK_ROLES;
use reqwest::{Method, StatusCode};
use std::collections::BTreeSet;

/// A registered framework that has stored state.
pub struct Framework {
    pub name: String,
    pub(super) role: &'static str,
    servers: Servers,
}

/// All such frameworks, also those that are down.
pub async fn find(operator: &mut Operator) -> Result<Vec<Framework>> {
    let servers: Vec<_> =
        operator.status().await?.servers.into_iter().filter_map(|server| server.announcement).collect();
    let role_of = |info: &v1::FrameworkInfo| {
        let server = servers.iter().find(|one| one.framework_id == info.id || one.framework_name == info.name);
        let role = server.map_or(&info.name, |server| &server.role);
        FRAMEWORK_ROLES.into_iter().find(|known| known == role)
    };
    let records =
        operator.frameworks().await?.into_iter().filter(|one| !one.removed && access::may_redirect(&one.principal));
    let infos = records.filter_map(|record| record.info);
    let named: BTreeSet<_> = infos.filter_map(|info| role_of(&info).map(|role| (info.name, role))).collect();
    let framework = |(name, role): (String, &'static str)| {
        let wanted = Wanted { role, name: name.clone(), ..Wanted::default() };
        let servers = Servers::of(Instances::new(wanted, Some(operator.discovery().clone())));
        Framework { name, role, servers: servers.on_wait(|why| eprintln!("proffer: waiting for a framework: {why}")) }
    };
    Ok(named.into_iter().map(framework).collect())
}

impl Framework {
    /// Lets it go on after a restore.
    pub async fn release(&self) -> Result<Released> {
        Ok(serde_json::from_slice(&self.ask(&Method::POST, RELEASE_PATH).await?)?)
    }

    /// The body of its answer. It waits for a restart or a failover.
    pub(super) async fn ask(&self, method: &Method, path: &str) -> Result<Bytes> {
        self.ask_if_known(method, path, None).await?.context("it runs a release without backups; upgrade it")
    }

    /// The same with a query. None: its release lacks the route.
    pub(super) async fn ask_if_known(&self, method: &Method, path: &str, query: Option<&str>) -> Result<Option<Bytes>> {
        let route = |server: &ApiAddress| {
            let mut url = server.url().clone();
            url.set_path(path);
            url.set_query(query);
            url
        };
        let answer = self.servers.ask_idempotent(method, route, None).await?;
        match answer.status {
            StatusCode::OK => Ok(Some(answer.body)),
            StatusCode::NOT_FOUND => Ok(None),
            status => bail!("{}", answer.json()["message"].as_str().unwrap_or(status.as_str())),
        }
    }
}
