//! `proffer agent reserve` and `unreserve`.

use crate::{
    lookup::{agent_name, find_agents},
    master_option::MasterOption,
    usage,
    volume::confirm::Confirmation,
};
use anyhow::{Context, Result};
use clap::Args;
use proffer_framework::{
    Resources,
    operator::{Operator, v1},
};
use proffer_proto::convert::resources_to_wire;

/// What `agent reserve` takes.
#[derive(Debug, Args)]
pub(crate) struct Reserve {
    #[command(flatten)]
    place: Place,
    /// Role that may use the resources, together with the roles below it.
    #[arg(long)]
    role: String,
    /// Resources to reserve, such as cpus:2;mem:1024. They replace the reservation's current resources.
    #[arg(long, value_name = "RESOURCES", default_value = "")]
    resources: String,
    /// Persistent volume, as ID:MIB. The reservation keeps its other volumes.
    #[arg(long = "volume", value_name = "ID:MIB", value_parser = volume)]
    volumes: Vec<v1::PersistentVolume>,
}

/// What `agent unreserve` takes.
#[derive(Debug, Args)]
pub(crate) struct Unreserve {
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// A reservation.
#[derive(Debug, Args)]
struct Place {
    #[command(flatten)]
    master: MasterOption,
    /// The agent, by id or hostname.
    agent: String,
    /// The id of the reservation, unique on its agent.
    reservation: String,
}

pub(crate) async fn reserve(options: Reserve) -> Result<()> {
    let resources: Resources = options.resources.parse().map_err(|error| usage(format!("--resources: {error}")))?;
    let Place { master, agent, reservation } = options.place;
    let mut operator = master.operator();
    let agent = find(&mut operator, agent).await?;
    // The master destroys the volumes that a request leaves out.
    let present = agent.reservations.iter().filter(|info| info.id == reservation).flat_map(|info| &info.volumes);
    let kept: Vec<_> = present.filter(|old| options.volumes.iter().all(|new| new.id != old.id)).cloned().collect();
    let info = v1::ReservationInfo {
        id: reservation.clone(),
        role: options.role,
        resources: resources_to_wire(&resources),
        volumes: [options.volumes, kept.clone()].concat(),
    };
    operator.reserve(&agent.id, info).await?;
    eprintln!("{reservation} is reserved on agent {}", agent_name(&agent));
    for volume in kept {
        eprintln!("it keeps its volume {}; `proffer volume rm` destroys a volume", volume.id);
    }
    Ok(())
}

pub(crate) async fn unreserve(options: Unreserve) -> Result<()> {
    let Place { master, agent, reservation } = options.place;
    let mut operator = master.operator();
    let agent = find(&mut operator, agent).await?;
    let mut volumes = operator.volumes().await?;
    volumes
        .retain(|volume| volume.is_available() && volume.agent_id == agent.id && volume.reservation_id == reservation);
    options.confirmation.before_destroying(&volumes)?;
    operator.unreserve(&agent.id, &reservation).await?;
    let name = agent_name(&agent);
    if agent.reservations.iter().any(|info| info.id == reservation) {
        eprintln!("{reservation} is no longer reserved on agent {name}");
    } else {
        eprintln!("agent {name} has no reservation {reservation}; nothing changed");
    }
    Ok(())
}

async fn find(operator: &mut Operator, agent: String) -> Result<v1::AgentRecord> {
    find_agents(operator, &[agent]).await?.pop().context("no agent was named")
}

fn volume(text: &str) -> Result<v1::PersistentVolume, String> {
    let (id, size) = text.rsplit_once(':').ok_or("write it as ID:MIB, such as data:1024")?;
    let size_mib = size.parse().map_err(|_| format!("{size:?} is not a number of MiB"))?;
    Ok(v1::PersistentVolume { id: id.to_owned(), size_mib })
}
