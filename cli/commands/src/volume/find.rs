//! Finds the volume that a user names.

use super::{
    docker,
    list::{Volume, is_on, with_apps},
};
use crate::{master_option::MasterOption, services::client::Marathon};
use anyhow::{Result, bail};
use clap::{Args, builder::NonEmptyStringValueParser};
use marathon_lite_api::volumes::AppVolume;
use proffer_framework::operator::v1;

/// A volume.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct Named {
    /// The volume: its name, the start of its name, or the id of an app with one volume.
    #[arg(value_name = "VOLUME", value_parser = NonEmptyStringValueParser::new())]
    pub(super) name: String,
    /// The volume's agent, by id or hostname. Only needed if several agents have such a volume.
    #[arg(long)]
    pub(super) agent: Option<String>,
}

impl Named {
    /// The volume. A full name needs no marathon-lite.
    pub(crate) async fn find(&self, master: &MasterOption) -> Result<v1::VolumeRecord> {
        let mut operator = master.operator();
        let records = operator.volumes().await?;
        let volumes = match records.iter().any(|record| record.id == self.name) {
            true => records.into_iter().map(|record| Volume { record, ..Volume::default() }).collect(),
            false => with_apps(records, &Marathon::of_cluster(&operator)).await,
        };
        match self.choose(self.without_former(volumes)) {
            Err(_) if docker::list(&operator).await.iter().any(|volume| volume.record.id == self.name) => bail!(
                "{0} is a volume of Docker, which this command cannot reach; mount it with `docker create -v {0}:/data`, \
                 and use `docker cp`",
                self.name
            ),
            chosen => Ok(chosen?.record),
        }
    }

    /// An app's id means the volumes that it has now, and not those that a move has left behind.
    fn without_former(&self, mut volumes: Vec<Volume>) -> Vec<Volume> {
        let is_usable = |volume: &Volume| volume.of_app.as_ref().is_some_and(AppVolume::is_usable);
        let is_meant = |volume: &Volume| {
            self.is_app_of(volume) && self.agent.as_ref().is_none_or(|agent| is_on(&volume.record, agent))
        };
        if volumes.iter().any(|volume| is_meant(volume) && is_usable(volume)) {
            volumes.retain(|volume| !self.is_app_of(volume) || is_usable(volume));
        }
        volumes
    }

    pub(super) fn choose(&self, mut volumes: Vec<Volume>) -> Result<Volume> {
        let name = self.name.as_str();
        let is_full_name = volumes.iter().any(|volume| volume.record.id == name);
        volumes.retain(|volume| match is_full_name {
            true => volume.record.id == name,
            false => volume.record.id.starts_with(name) || self.is_app_of(volume),
        });
        volumes.retain(|volume| self.agent.as_ref().is_none_or(|agent| is_on(&volume.record, agent)));
        if volumes.len() > 1 {
            let line = |Volume { record, .. }: &Volume| {
                format!("{} --agent {} (on {})", record.id, record.agent_id, record.hostname)
            };
            let lines: Vec<String> = volumes.iter().map(line).collect();
            bail!("{name} means {} volumes; name one of them:\n  {}", lines.len(), lines.join("\n  "));
        }
        let Some(volume) = volumes.pop() else {
            let place = self.agent.as_ref().map(|agent| format!(" on agent {agent}")).unwrap_or_default();
            bail!("there is no volume {name}{place} that you may see; `proffer volume list` shows the volumes");
        };
        Ok(volume)
    }

    pub(super) fn is_app_of(&self, volume: &Volume) -> bool {
        volume.app().strip_prefix('/') == Some(self.name.trim_matches('/'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn choose(name: &str, agent: Option<&str>) -> String {
        let volumes = [("data", "A1", ""), ("data", "A2", ""), ("data2", "A3", ""), ("shop_db.1.0", "A1", "/shop/db")];
        let volumes = volumes.map(|(id, agent, app)| {
            let id = id.to_owned();
            let agent_id = agent.to_owned();
            let app_id = app.to_owned();
            Volume { record: v1::VolumeRecord { id, agent_id, app_id, ..Default::default() }, ..Volume::default() }
        });
        let chosen = Named { name: name.to_owned(), agent: agent.map(str::to_owned) }.choose(volumes.into());
        chosen.map_or_else(|error| error.to_string(), |one| format!("{} {}", one.record.id, one.record.agent_id))
    }

    #[test]
    fn after_a_move_an_app_means_the_volume_that_it_has() {
        let volumes = || {
            Vec::from([("old", "detached"), ("new", "spare")].map(|(id, state)| Volume {
                record: v1::VolumeRecord { id: id.to_owned(), hostname: id.to_owned(), ..Default::default() },
                of_app: Some(AppVolume { app: "/db".to_owned(), state: state.to_owned(), ..AppVolume::default() }),
                of_docker: None,
            }))
        };
        for (agent, expected) in [(None, "new"), (Some("old"), "old")] {
            let named = Named { name: "/db".to_owned(), agent: agent.map(str::to_owned) };
            assert_eq!(named.choose(named.without_former(volumes())).unwrap().record.id, expected);
        }
        // `volume rm` destroys data, so it does not guess.
        assert!(Named { name: "/db".to_owned(), agent: None }.choose(volumes()).is_err());
    }

    #[test]
    fn a_name_means_one_volume_or_is_refused() {
        for name in ["shop_db.1.0", "shop_", "/shop/db", "shop/db"] {
            assert_eq!(choose(name, None), "shop_db.1.0 A1");
        }
        assert_eq!(choose("data", Some("A2")), "data A2");
        assert!(choose("data", None).starts_with("data means 2 volumes"));
        assert!(choose("dat", None).starts_with("dat means 3 volumes"));
        assert!(choose("data", Some("A3")).starts_with("there is no volume data on agent A3"));
        assert!(choose("/", None).starts_with("there is no volume"));
    }
}
