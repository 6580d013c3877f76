//! Names the volumes that a command puts at stake, and asks on a terminal whether to go on.

use super::docker;
use anyhow::{Context, Result, ensure};
use clap::Args;
use proffer_framework::operator::{Operator, v1};
use std::io::{self, IsTerminal};

/// Whether a command asks first.
#[derive(Debug, Args)]
pub(crate) struct Confirmation {
    /// Don't ask for confirmation. Default: ask on a terminal if the data of a volume is at stake.
    #[arg(long, short)]
    yes: bool,
}

impl Confirmation {
    pub(super) fn is_asked(&self) -> bool {
        !self.yes && io::stdin().is_terminal() && io::stderr().is_terminal()
    }

    pub(crate) fn before_destroying(&self, volumes: &[v1::VolumeRecord]) -> Result<()> {
        self.ask("This destroys the data of:", volumes, "It cannot be undone.")
    }

    pub(crate) async fn before_marking_gone(&self, operator: &mut Operator, agents: &[v1::AgentRecord]) -> Result<()> {
        let mut volumes = operator.volumes().await?;
        let of_docker = docker_volumes_on(operator, agents).await;
        let has_docker = !of_docker.is_empty();
        volumes.extend(of_docker);
        volumes.retain(|volume| {
            volume.state() != v1::VolumeState::Removing && agents.iter().any(|agent| agent.id == volume.agent_id)
        });
        let advice = "Their data does not move, and any app that uses one waits. While an agent is connected, \
                      `proffer volume export` copies the data.\n\
                      Later, it only returns if the agent starts with its work directory and --join-anew.";
        let of_docker =
            "\nContainers cannot use a lost Docker volume until you remove it. Fetch its data first with `docker cp`.";
        let advice = format!("{advice}{}", if has_docker { of_docker } else { "" });
        self.ask("These persistent volumes are lost with their agents:", &volumes, &advice)
    }

    fn ask(&self, heading: &str, volumes: &[v1::VolumeRecord], advice: &str) -> Result<()> {
        if volumes.is_empty() {
            return Ok(());
        }
        eprintln!("{heading}");
        for volume in volumes {
            let hostname = proffer_client::printable::lines(&volume.hostname);
            eprintln!("  volume {} on {hostname}, size {}", volume.id, volume.size_text());
        }
        eprintln!("{advice}");
        ask_to_continue(self.yes)
    }
}

pub(crate) async fn docker_volumes_on(operator: &Operator, agents: &[v1::AgentRecord]) -> Vec<v1::VolumeRecord> {
    let records = docker::list(operator).await.into_iter().map(|volume| volume.record);
    records.filter(|volume| agents.iter().any(|agent| agent.id == volume.agent_id)).collect()
}

/// Asks on a terminal, unless `--yes` has confirmed it.
pub fn ask_to_continue(is_confirmed: bool) -> Result<()> {
    if (Confirmation { yes: is_confirmed }).is_asked() {
        eprint!("Continue? [y/N] ");
        let mut answer = String::new();
        io::stdin().read_line(&mut answer).context("cannot read the answer")?;
        ensure!(["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()), "nothing was changed");
    }
    Ok(())
}
