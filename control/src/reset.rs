//! Continues a cluster from one control machine after most are lost.
//!
//! The command leaves a request in a file, and the supervisor carries it out while its roles are stopped. Each step can be
//! repeated.

use crate::{Cluster, Error, State, ensemble, own_address, removal, zookeeper};
use control_machines::Machines;
use coordination::zookeeper::NO_MAJORITY;
use proffer_client::{own_address::is_here, secrets};
use std::{
    fs,
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::sleep;

const POLL: Duration = Duration::from_millis(500);

/// An older request is dropped. Its operator may have repaired the other machines instead, which may be starting too.
const REQUEST_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// What a reset would do.
#[derive(Debug, Clone)]
pub struct Plan {
    /// This machine's address afterwards.
    pub address: IpAddr,
    pub left_out: Vec<IpAddr>,
}

/// Checks that a reset is needed and possible. None: it has been done, and at most [`finish`] is left.
pub async fn plan(state: &State, address: Option<IpAddr>) -> Result<Option<Plan>, Error> {
    let refuse = |why: &str| Err(Error::Usage(format!("{why}; nothing was changed")));
    if !state.runs_zookeeper() {
        return refuse("this cluster uses your own ZooKeeper, and then one control machine is enough");
    }
    if !state.is_member() || !zookeeper::has_data(state) {
        return refuse(
            "this machine does not have the cluster's current data; choose another one, or restore a backup",
        );
    }
    let address = own_address(address.or(Some(state.address).filter(|own| is_here(*own))), None)?;
    let others: Vec<_> = state.machines.members.iter().filter(|member| member.key != state.key).collect();
    if others.is_empty() && state.machines.resets > 0 && address == state.address {
        return Ok(None);
    }
    let answers = ensemble::ask_machines(state, &others).await;
    let answering = others.iter().zip(&answers).filter(|(other, answer)| {
        state.voters.contains(&other.id)
            && other.address != address
            && answer.as_ref().err().is_none_or(|why| why == NO_MAJORITY)
    });
    let is_voter = address == state.address && state.id.is_some_and(|id| state.voters.contains(&id));
    // This machine's own server takes some seconds to notice that it is alone.
    if 2 * (answering.count() + usize::from(is_voter)) > state.voters.len() || answers.iter().any(Result::is_ok) {
        return refuse(
            "a majority of the control machines answers, so the cluster needs no reset. If no master leads, check the \
             ports 2888 and 3888, and `journalctl -u proffer-control`. To take out a machine, use `proffer control remove`",
        );
    }
    Ok(Some(Plan { address, left_out: others.iter().map(|other| other.address).collect() }))
}

/// Asks this machine's supervisor for the reset. One that is stopped does it if it starts soon.
pub fn request(state: &State, plan: &Plan) -> Result<(), Error> {
    let path = file(&state.directory);
    secrets::write(&path, plan.address.to_string().as_bytes()).map_err(Error::of_file(path))
}

#[must_use]
pub fn is_requested(directory: &Path) -> bool {
    file(directory).exists()
}

/// Revokes the certificates of the machines that were left out, and lets the master forget their servers.
pub async fn finish(state: &State) -> Result<(), Error> {
    let mut cluster = Cluster::of(state)?;
    let session = ensemble::open(state).await?;
    for address in ensemble::update(&session, state, |_| Ok(())).await?.unrevoked {
        removal::forget_roles(&mut cluster, address).await?;
        let note = |machines: &mut Machines| {
            machines.unrevoked.remove(&address);
            Ok(())
        };
        ensemble::update(&session, state, note).await?;
    }
    session.close().await;
    Ok(())
}

pub(crate) async fn requested(directory: &Path) {
    while !is_requested(directory) {
        sleep(POLL).await;
    }
}

/// Carries out a request, if there is one. ZooKeeper must be stopped.
pub(crate) async fn apply(state: &mut State) -> Result<(), Error> {
    let path = file(&state.directory);
    let Ok(address) = fs::read_to_string(&path) else { return Ok(()) };
    let age = fs::metadata(&path).and_then(|file| file.modified()).ok().and_then(|time| time.elapsed().ok());
    // The other machines may be back.
    if !state.is_reset && age.is_none_or(|age| age < REQUEST_LIFETIME) {
        match plan(state, address.parse().ok()).await {
            Ok(Some(Plan { address, .. })) => {
                state.machines.reset(&state.key, address);
                state.address = address;
                state.voters = state.id.into_iter().collect();
                state.is_reset = true;
                // Once ZooKeeper's files change, the reset has to be finished.
                state.save()?;
            }
            Ok(None) => {}
            Err(error) => tracing::warn!("the reset is refused: {error}"),
        }
    }
    if state.is_reset {
        state.voters_version = zookeeper::vote_alone(state)?;
        state.save()?;
        tracing::warn!("the cluster continues from this machine alone");
    }
    fs::remove_file(&path).map_err(Error::of_file(path))
}

fn file(directory: &Path) -> PathBuf {
    directory.join("control/reset")
}
