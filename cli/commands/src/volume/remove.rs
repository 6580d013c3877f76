//! `proffer volume rm`.

use super::{
    apps,
    confirm::Confirmation,
    docker,
    find::Named,
    list::{Volume, is_named_for_app, with_apps},
};
use crate::{
    admin::reservation_list::reservations,
    services::client::{Marathon, MarathonOption},
};
use anyhow::{Result, bail, ensure};
use clap::Args;
use marathon_lite_api::volumes::AppVolume;
use proffer_framework::operator::{Operator, v1};
use std::{process::ExitCode, time::Duration};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(300);

/// How long the command waits for the agent to remove the files.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(300);

/// What `volume rm` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    cluster: MarathonOption,
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    confirmation: Confirmation,
    /// Also destroy an app's volume that marathon-lite does not list, for example because it is down.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.cluster.operator()?;
    let marathon = options.cluster.client()?;
    let mut volumes = with_apps(operator.volumes().await?, &marathon).await;
    // A name that means a persistent volume must not become ambiguous through one of Docker.
    if !volumes.iter().any(|volume| volume.record.id == options.named.name || options.named.is_app_of(volume)) {
        volumes.extend(docker::list(&operator).await);
    }
    let volume = options.named.choose(volumes)?;
    check(&options, &volume)?;
    let record = &volume.record;
    let is_lost = record.state() == v1::VolumeState::Lost;
    options.confirmation.before_destroying(std::slice::from_ref(record))?;
    match (&volume.of_app, &volume.of_docker) {
        (Some(_), _) => apps::remove(&marathon, &record.id, &record.agent_id).await?,
        (None, Some(_)) => Box::pin(docker::remove(&operator, record)).await?,
        (None, None) => operator.remove_volume(&record.agent_id, &record.id).await?,
    }
    if is_lost {
        eprintln!("volume {} is forgotten; its agent is gone, so its files may still be on that machine", record.id);
    } else {
        wait(&mut operator, &marathon, record).await?;
        eprintln!("volume {} is removed with its data", record.id);
    }
    // marathon-lite releases an app's reservation with its last volume.
    if volume.of_app.is_none() && volume.of_docker.is_none() {
        say_what_stays(&mut operator, record).await;
    }
    Ok(ExitCode::SUCCESS)
}

/// The volume is removed, so the command does not fail for want of this hint.
async fn say_what_stays(operator: &mut Operator, volume: &v1::VolumeRecord) {
    let agent = &volume.agent_id;
    let id = &volume.reservation_id;
    let all = reservations(&operator.agents().await.unwrap_or_default());
    let Some(rest) = all.iter().find(|listed| listed.agent_id == *agent && listed.info.id == *id) else { return };
    let danger = if rest.info.volumes.is_empty() { "" } else { " and destroy its volumes" };
    let hint = format!(
        "reservation {id} still holds {}; to release it{danger}, run `proffer agent unreserve {agent} {id}`",
        rest.contents()
    );
    eprintln!("{}", proffer_client::printable::lines(&hint));
}

fn check(options: &Options, volume: &Volume) -> Result<()> {
    let record = &volume.record;
    let named = &options.named;
    let name = &record.id;
    // Otherwise a second `volume rm data` would destroy `data2`.
    ensure!(
        *name == named.name || named.is_app_of(volume) || options.confirmation.is_asked(),
        "{} is only the start of the name {name}; give the full name to destroy that volume",
        named.name
    );
    ensure!(
        options.force || volume.of_app.is_some() || !is_named_for_app(record),
        "an app may still need volume {name}, and marathon-lite does not list it; try again when its marathon-lite \
         answers, or add --force"
    );
    // marathon-lite refuses this too, but only after the user has been told that the data is destroyed.
    if let Some(AppVolume { app, .. }) = volume.of_app.as_ref().filter(|volume| volume.is_attached()) {
        bail!("{app} needs the volume; first scale it down, remove it, or run `proffer volume detach {name}`");
    }
    ensure!(!is_unreachable(record), "the agent of volume {name} is not connected; try again when it is back");
    Ok(())
}

fn is_unreachable(volume: &v1::VolumeRecord) -> bool {
    use v1::AgentState::{Disconnected, Recovered, Unreachable};
    matches!(volume.agent_state(), Disconnected | Recovered | Unreachable)
}

/// Waits until the data is gone.
async fn wait(operator: &mut Operator, marathon: &Marathon, volume: &v1::VolumeRecord) -> Result<()> {
    let name = &volume.id;
    let deadline = Instant::now() + REMOVAL_TIMEOUT;
    while Instant::now() < deadline {
        let listed = operator.volumes().await?;
        match listed.iter().find(|one| one.id == *name && one.agent_id == volume.agent_id) {
            Some(left) if matches!(left.agent_state(), v1::AgentState::Unreachable | v1::AgentState::Gone) => {
                bail!("the agent of volume {name} stopped answering before it had removed the data");
            }
            Some(_) => {}
            // The master does not show the volume to this user.
            None if volume.state() == v1::VolumeState::Unspecified => {
                if apps::list(marathon).await?.iter().all(|one| one.name != *name) {
                    return Ok(());
                }
            }
            None => return Ok(()),
        }
        sleep(POLL_INTERVAL).await;
    }
    bail!("the data of volume {name} is not removed yet; the agent keeps trying, and its log has the reason")
}
