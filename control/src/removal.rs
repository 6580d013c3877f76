//! Removes a control machine that will not return. Its entry goes last, so an interrupted removal can be repeated.

use crate::{
    Cluster, Error, State, ensemble,
    machines::{Machine, Machines},
    state::is_at,
};
use proffer_framework::operator::v1::{self, status_service_client::StatusServiceClient};
use std::net::IpAddr;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removed {
    Member,
    /// `--ensemble` had only named it.
    Awaited,
}

/// Takes the machine out of the ensemble, revokes its certificates, and lets the masters forget its servers.
pub async fn remove(state: &State, address: IpAddr) -> Result<Removed, Error> {
    let session = ensemble::open(state).await?;
    let mut was_awaited = false;
    let stop_waiting = |machines: &mut Machines| {
        was_awaited = machines.awaited.remove(&address);
        Ok(())
    };
    ensemble::update(&session, state, stop_waiting).await?;
    if was_awaited {
        session.close().await;
        return Ok(Removed::Awaited);
    }
    let (state, voters) = ensemble::current(&session, state).await?;
    let Some(machine) = state.machines.members.iter().find(|member| member.address == address) else {
        return Err(Error::Usage(format!("{address} is no control machine; `proffer control list` shows them")));
    };
    let mut cluster = Cluster::of(&state)?;
    let status = cluster.status().await?;
    let servers = status.servers.iter().filter_map(|server| Some((server, server.announcement.as_ref()?)));
    let servers: Vec<_> = servers.filter(|(_, said)| is_at(&said.address, address)).collect();
    let leads = status.cluster.as_ref().is_some_and(|cluster| is_at(&cluster.leader, address));
    let stands_by = servers.iter().any(|(server, said)| said.role == "master" && server.down.is_empty());
    check_stopped(&state, machine, leads || stands_by).await?;
    if state.voters.contains(&machine.id) {
        let others = state.voters.iter().copied().filter(|id| *id != machine.id).collect();
        ensemble::replace_voters(&state, &voters, &others).await?;
    }
    revoke(&mut cluster, address).await?;
    let mut addresses: Vec<&String> = servers.iter().map(|(_, said)| &said.address).collect();
    addresses.sort();
    addresses.dedup();
    for address in addresses {
        let request = || v1::RemoveServerRequest { address: address.clone(), machine: String::new() };
        cluster
            .operator
            .call(|channel| async move { StatusServiceClient::new(channel).remove_server(request()).await })
            .await?;
    }
    forget(&state, machine).await.map(|()| Removed::Member)
}

/// It opens its own session, because a change of the voters may have ended an earlier one.
async fn forget(state: &State, machine: &Machine) -> Result<(), Error> {
    let session = ensemble::open(state).await?;
    let change = |machines: &mut Machines| {
        machines.members.retain(|member| member.key != machine.key);
        Ok(())
    };
    ensemble::update(&session, state, change).await?;
    session.close().await;
    Ok(())
}

/// A machine that runs would make itself a voter again.
async fn check_stopped(state: &State, machine: &Machine, has_master: bool) -> Result<(), Error> {
    let (address, (faults, _)) = (machine.address, ensemble::examine(state).await);
    let serving =
        state.machines.members.iter().zip(faults).filter(|(_, fault)| state.runs_zookeeper() && fault.is_none());
    let serving: Vec<u32> = serving.map(|(member, _)| member.id).collect();
    if address != state.address && !has_master && !serving.contains(&machine.id) {
        return Ok(());
    }
    let other_voters = serving.iter().filter(|id| **id != machine.id && state.voters.contains(id)).count();
    Err(Error::Usage(match state.runs_zookeeper() && 2 * other_voters <= state.voters.len() {
        true => {
            format!("the cluster cannot work without {address}; first add control machines until three of them vote")
        }
        false => format!(
            "{address} still runs; stop it with `systemctl disable --now proffer-control`, and wait until `proffer status` \
             shows its master as down"
        ),
    }))
}

/// Revokes the certificates of the master and the services at this address. An agent there keeps its own.
async fn revoke(cluster: &mut Cluster, address: IpAddr) -> Result<(), Error> {
    let request = v1::GetAccessRequest { without_machines: false };
    let access = cluster.operator.access(|mut client| async move { client.get_access(request).await }).await?;
    let is_own = |machine: &&v1::MachineRecord| {
        machine.revoked.is_empty()
            && !machine.principal.starts_with("agent:")
            && machine.hosts.contains(&address.to_string())
    };
    for machine in access.machines.iter().filter(is_own) {
        let request = || v1::WithdrawRequest { id: machine.principal.clone() };
        cluster.operator.access(|mut client| async move { client.withdraw(request()).await }).await?;
    }
    Ok(())
}
