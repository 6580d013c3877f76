//! `proffer server`: listing and removing the servers that report to the masters.

use crate::{
    inspect::status,
    master_option::MasterOption,
    output::{self, Listed, Output},
};
use anyhow::{Context, Result};
use clap::Subcommand;
use proffer_framework::operator::v1::{self, status_service_client::StatusServiceClient};
use proffer_proto::convert::status::is_unknown_call;
use serde_json::Value;
use std::process::ExitCode;
use tonic::Response;

/// What `server` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// List the masters, framework instances, load balancers and DNS servers.
    List {
        #[command(flatten)]
        master: MasterOption,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Remove servers that will not return, so that `proffer status` no longer reports them as down.
    #[command(visible_alias = "rm")]
    Remove {
        /// Addresses, as `proffer server list` shows them.
        #[arg(value_name = "ADDRESS", required = true)]
        addresses: Vec<String>,
        /// Remove only the server on this machine, if several machines use the same address. Default: any machine.
        #[arg(long, value_name = "IP")]
        machine: Option<String>,
        #[command(flatten)]
        master: MasterOption,
    },
}

pub(crate) async fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::List { master, json } => {
            let status = status::fetch::status(&mut master.operator()).await?;
            let servers: Vec<_> = leader(&status).into_iter().chain(status.servers).collect();
            Output::new(json).list(&servers)?;
        }
        Action::Remove { addresses, machine, master } => {
            for address in addresses {
                let machine = machine.clone().unwrap_or_default();
                remove(&master, v1::RemoveServerRequest { address: without_scheme(&address).to_owned(), machine })
                    .await?;
            }
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// `proffer status` shows most servers by the address of their pages.
fn without_scheme(address: &str) -> &str {
    address.split_once("://").map_or(address, |(_, rest)| rest).trim().trim_end_matches('/')
}

fn leader(status: &v1::ClusterStatus) -> Option<v1::ServerRecord> {
    let v1::Cluster { leader: address, version, .. } = status.cluster.clone()?;
    let machine = proffer_client::hosts::host_of(&address).to_owned();
    let url = status.console_url.clone();
    let announcement =
        Some(v1::Announcement { role: "master".to_owned(), address, url, version, ..Default::default() });
    Some(v1::ServerRecord { announcement, heard_ms: proffer_client::datetime::now(), machine, ..Default::default() })
}

async fn remove(master: &MasterOption, request: v1::RemoveServerRequest) -> Result<()> {
    let mut operator = master.operator();
    let asked = operator.call(|channel| {
        let request = request.clone();
        async move {
            match StatusServiceClient::new(channel).remove_server(request).await {
                Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
                answer => answer.map(|response| response.map(Some)),
            }
        }
    });
    let removed =
        asked.await?.context("the leading master is older than 0.3, and forgets missing servers by itself")?;
    for server in removed.servers {
        let v1::Announcement { role, address, .. } = server.announcement.unwrap_or_default();
        let note = if server.down.is_empty() { "; if it is still running, it will be listed again" } else { "" };
        output::text(&format!("removed the {role} server at {address}{note}"))?;
    }
    Ok(())
}

impl Listed for v1::ServerRecord {
    const COLUMNS: &'static [&'static str] = &["role", "address", "machine", "state", "version", "last heard"];

    fn cells(&self) -> Vec<String> {
        let v1::Announcement { role, address, version, is_standby, .. } = self.announcement.clone().unwrap_or_default();
        let state = match (self.down.is_empty(), is_standby) {
            (false, _) => "down",
            (true, true) => "standby",
            (true, false) => "up",
        };
        vec![
            role,
            address,
            self.machine.clone(),
            state.to_owned(),
            version,
            proffer_client::datetime::show(self.heard_ms),
        ]
    }

    fn json(&self) -> Value {
        status::json::server(self).unwrap_or_default()
    }
}
