//! `proffer volume list`. The master knows which volumes exist, and marathon-lite knows their apps.
//! The Docker front adds its own volumes.

use super::{apps, docker};
use crate::{
    lookup::find_agents,
    output::{Listed, Output},
    services::client::{Marathon, MarathonOption},
};
use anyhow::Result;
use clap::Args;
use docker_front_api::cluster::ListedVolume;
use marathon_lite_api::volumes::AppVolume;
use proffer_framework::operator::v1;
use serde_json::{Value, json};
use std::{process::ExitCode, time::Duration};
use tokio::time::timeout;

/// The list is needed most during an outage, so it does not wait for a failover of marathon-lite.
const MARATHON_TIMEOUT: Duration = Duration::from_secs(5);

/// What `volume list` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    cluster: MarathonOption,
    /// List only the volumes of this agent, by id or hostname.
    #[arg(long)]
    agent: Option<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Default)]
pub(super) struct Volume {
    /// It has no state if only marathon-lite lists the volume.
    pub(super) record: v1::VolumeRecord,
    pub(super) of_app: Option<AppVolume>,
    pub(super) of_docker: Option<ListedVolume>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.cluster.operator()?;
    let mut volumes = with_apps(operator.volumes().await?, &options.cluster.client()?).await;
    volumes.extend(docker::list(&operator).await);
    if let Some(agent) = options.agent {
        volumes.retain(|volume| is_on(&volume.record, &agent));
        if volumes.is_empty() {
            // A mistyped name must not look like an agent without data.
            find_agents(&mut operator, &[agent]).await?;
        }
    }
    Output::new(options.json).list(&volumes)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) fn is_on(volume: &v1::VolumeRecord, agent: &str) -> bool {
    volume.agent_id == agent || volume.hostname.eq_ignore_ascii_case(agent)
}

/// Whether a volume is named as marathon-lite does it: its reservation, a dot and a number.
pub(super) fn is_named_for_app(volume: &v1::VolumeRecord) -> bool {
    volume.id.rsplit_once('.').is_some_and(|(start, end)| start == volume.reservation_id && end.parse::<u32>().is_ok())
}

/// Adds marathon-lite's volumes to the master's, or warns that they are missing.
pub(super) async fn with_apps(records: Vec<v1::VolumeRecord>, marathon: &Marathon) -> Vec<Volume> {
    let why = match timeout(MARATHON_TIMEOUT, Box::pin(apps::list(marathon))).await {
        Ok(Ok(of_apps)) => return join(records, of_apps),
        Ok(Err(refusal)) => refusal.to_string(),
        Err(_) => "marathon-lite does not answer".to_owned(),
    };
    // The master lists nothing for a user who may only deploy.
    if records.is_empty() || records.iter().any(is_named_for_app) {
        eprintln!("proffer: the apps of volumes are unknown: {}", proffer_client::printable::lines(&why));
    }
    join(records, Vec::new())
}

fn join(mut records: Vec<v1::VolumeRecord>, of_apps: Vec<AppVolume>) -> Vec<Volume> {
    records.sort_by(|one, other| one.id.cmp(&other.id));
    let listed = records.len();
    let mut volumes: Vec<Volume> = records.into_iter().map(|record| Volume { record, ..Volume::default() }).collect();
    for of_app in of_apps {
        let first = volumes[..listed].partition_point(|volume| volume.record.id < of_app.name);
        // marathon-lite may not know the agent's new id yet.
        let same_name = volumes[first..listed].iter_mut().take_while(|volume| volume.record.id == of_app.name);
        match same_name.max_by_key(|volume| volume.record.agent_id == of_app.agent_id) {
            Some(volume) => volume.of_app = Some(of_app),
            None => volumes.push(Volume { record: record_of(&of_app), of_app: Some(of_app), of_docker: None }),
        }
    }
    volumes.sort_by(|one, other| one.record.id.cmp(&other.record.id));
    volumes
}

fn record_of(volume: &AppVolume) -> v1::VolumeRecord {
    v1::VolumeRecord {
        id: volume.name.clone(),
        agent_id: volume.agent_id.clone(),
        hostname: volume.host.clone(),
        reservation_id: volume.reservation.clone(),
        size_mib: volume.size_mib,
        ..v1::VolumeRecord::default()
    }
}

impl Volume {
    /// Its present or last app. Empty: none is known.
    pub(super) fn app(&self) -> &str {
        self.of_app.as_ref().map_or(&self.record.app_id, |volume| &volume.app)
    }

    /// marathon-lite's state is more exact, unless the master knows of a problem.
    fn app_state(&self) -> Option<&AppVolume> {
        let is_fine = self.record.is_available() || self.record.state() == v1::VolumeState::Unspecified;
        self.of_app.as_ref().filter(|_| is_fine)
    }
}

impl Listed for Volume {
    const COLUMNS: &'static [&'static str] = &["NAME", "AGENT", "#SIZE", "APP", "ROLE", "STATE"];

    fn cells(&self) -> Vec<String> {
        let record = &self.record;
        let state = self.app_state().map_or_else(|| record.state_name().to_owned(), apps::state_text);
        let user = self.of_docker.as_ref().map_or_else(|| self.app().to_owned(), docker_user);
        let [app, role] = [user.as_str(), record.role.as_str()].map(|text| known(text).unwrap_or("-").to_owned());
        vec![record.id.clone(), record.hostname.clone(), record.size_text().replace(' ', ""), app, role, state]
    }

    fn json(&self) -> Value {
        let record = &self.record;
        json!({
            "name": record.id,
            "agent_id": record.agent_id,
            "hostname": record.hostname,
            "size_mib": (record.size_mib > 0).then_some(record.size_mib),
            "app": known(self.app()),
            "path": self.of_app.as_ref().and_then(|volume| known(&volume.path)),
            "reservation": known(&record.reservation_id),
            "role": known(&record.role),
            "state": self.app_state().map_or(record.state_name(), |volume| volume.state.as_str()),
            "expires_in_seconds": self.of_app.as_ref().and_then(|volume| volume.expires_in_seconds),
            "docker": self.of_docker.as_ref().map(|volume| {
                json!({"owner": volume.owner, "project": known(&volume.project), "copy_of": known(&volume.copy_of)})
            }),
        })
    }
}

/// Such as `docker:ann/shop`.
fn docker_user(volume: &ListedVolume) -> String {
    let owner = access::Owner::user(&volume.owner).unwrap_or(&volume.owner);
    format!("docker:{owner}/{}", volume.project).trim_end_matches('/').to_owned()
}

fn known(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
