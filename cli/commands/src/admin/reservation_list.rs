//! `proffer agent reservations`.

use crate::{
    lookup::find_agents,
    master_option::MasterOption,
    output::{Listed, Output, resources},
};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::v1;
use serde_json::{Value, json};

/// What `agent reservations` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// List only the reservations of these agents, by id or hostname.
    #[arg(value_name = "AGENT")]
    agents: Vec<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug)]
pub(crate) struct Reservation {
    pub(crate) agent_id: String,
    pub(crate) hostname: String,
    /// Such as `user:ann`. None: the master is older than 0.6.
    pub(crate) owner: Option<String>,
    pub(crate) info: v1::ReservationInfo,
}

pub(crate) async fn run(options: Options) -> Result<()> {
    let mut operator = options.master.operator();
    let agents = match options.agents.is_empty() {
        true => operator.agents().await?,
        false => find_agents(&mut operator, &options.agents).await?,
    };
    Output::new(options.json).list(&reservations(&agents))?;
    Ok(())
}

pub(crate) fn reservations(agents: &[v1::AgentRecord]) -> Vec<Reservation> {
    let mut all = Vec::new();
    for agent in agents {
        for info in &agent.reservations {
            all.push(Reservation {
                agent_id: agent.id.clone(),
                hostname: agent.info.as_ref().map(|info| info.hostname.clone()).unwrap_or_default(),
                owner: agent.reservation_owners.get(&info.id).cloned(),
                info: info.clone(),
            });
        }
    }
    all
}

impl Reservation {
    /// Such as `cpus:1;mem:64 and volume data`.
    pub(crate) fn contents(&self) -> String {
        let mut parts = Vec::new();
        if !self.info.resources.is_empty() {
            parts.push(resources(&self.info.resources));
        }
        for volume in &self.info.volumes {
            parts.push(format!("volume {}", volume.id));
        }
        parts.join(" and ")
    }
}

impl Listed for Reservation {
    const COLUMNS: &'static [&'static str] = &["reservation", "agent", "role", "owner", "resources", "volumes"];

    fn cells(&self) -> Vec<String> {
        let info = &self.info;
        let volumes: Vec<String> = info.volumes.iter().map(|one| format!("{}:{}", one.id, one.size_mib)).collect();
        vec![
            info.id.clone(),
            self.hostname.clone(),
            info.role.clone(),
            self.owner.clone().unwrap_or_else(|| "-".to_owned()),
            resources(&info.resources),
            if volumes.is_empty() { "-".to_owned() } else { volumes.join(",") },
        ]
    }

    fn json(&self) -> Value {
        let mut value = proffer_proto::json::reservation(&self.info);
        value["agent_id"] = json!(self.agent_id);
        value["hostname"] = json!(self.hostname);
        value["owner"] = json!(self.owner);
        value
    }
}
