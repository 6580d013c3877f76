//! Removes a control machine that will not return. Its entry goes last, so an interrupted removal can be repeated.

use crate::{Cluster, Error, State, ensemble, state::is_at};
use control_machines::{Machine, Machines};
use proffer_framework::operator::v1::{self, status_service_client::StatusServiceClient};
use std::{collections::BTreeSet, net::IpAddr};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removed {
    Member,
    /// `--ensemble` had only named it.
    Awaited,
    /// A restore or a reset had left it out, and the masters still listed its servers.
    Former,
}

/// Takes the machine out of the ensemble, revokes its certificates, and lets the masters forget its servers.
pub async fn remove(state: &State, address: IpAddr) -> Result<Removed, Error> {
    let session = ensemble::open(state).await?;
    let mut was_awaited = false;
    let mut was_former = false;
    let stop_waiting = |machines: &mut Machines| {
        machines.unrevoked.remove(&address);
        was_awaited = machines.awaited.remove(&address);
        was_former = machines.former.remove(&address);
        Ok(())
    };
    ensemble::update(&session, state, stop_waiting).await?;
    if was_awaited {
        session.close().await;
        return Ok(Removed::Awaited);
    }
    let (state, voters) = ensemble::current(&session, state).await?;
    let mut cluster = Cluster::of(&state)?;
    let status = cluster.status().await?;
    let servers = status.servers.iter().filter_map(|server| Some((server, server.announcement.as_ref()?)));
    let servers: Vec<_> = servers.filter(|(_, said)| is_at(&said.address, address)).collect();
    let leads = status.cluster.as_ref().is_some_and(|cluster| is_at(&cluster.leader, address));
    let stands_by = servers.iter().any(|(server, said)| said.role == "master" && server.down.is_empty());
    let Some(machine) = state.machines.members.iter().find(|member| member.address == address) else {
        let has_stopped =
            |(server, said): &(&v1::ServerRecord, &v1::Announcement)| said.role == "master" && !server.down.is_empty();
        if !was_former && !servers.iter().any(has_stopped) {
            return Err(Error::Usage(format!("{address} is no control machine; `proffer control list` shows them")));
        }
        return forget_roles(&mut cluster, address).await.map(|()| Removed::Former);
    };
    check_stopped(&state, machine, leads || stands_by).await?;
    if state.voters.contains(&machine.id) {
        let others = state.voters.iter().copied().filter(|id| *id != machine.id).collect();
        ensemble::replace_voters(&state, &voters, &others).await?;
    }
    forget_roles(&mut cluster, address).await?;
    forget(&state, machine).await.map(|()| Removed::Member)
}

/// Revokes the certificates of a machine's roles, and lets the masters forget its servers.
pub(crate) async fn forget_roles(cluster: &mut Cluster, address: IpAddr) -> Result<(), Error> {
    revoke(cluster, address).await?;
    let servers = cluster.status().await?.servers.into_iter().filter_map(|server| server.announcement);
    let addresses: BTreeSet<String> =
        servers.map(|said| said.address).filter(|server| is_at(server, address)).collect();
    for address in addresses {
        let request = || v1::RemoveServerRequest { address: address.clone(), machine: String::new() };
        cluster
            .operator
            .call(|channel| async move { StatusServiceClient::new(channel).remove_server(request()).await })
            .await?;
    }
    Ok(())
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
    let address = machine.address;
    let faults = ensemble::examine(state).await.faults;
    let ids = state.machines.members.iter().map(|member| member.id);
    let serving: Vec<u32> = ids.filter(|id| state.runs_zookeeper() && !faults.contains_key(id)).collect();
    if address != state.address && !has_master && !serving.contains(&machine.id) {
        return Ok(());
    }
    let other_voters = serving.iter().filter(|id| **id != machine.id && state.voters.contains(id)).count();
    Err(Error::Usage(match state.runs_zookeeper() && 2 * other_voters <= state.voters.len() {
        true => {
            format!("the cluster cannot work without {address}; first add control machines until three of them vote")
        }
        false => format!(
            "{address} still runs, or has only just stopped; stop it with `systemctl disable --now proffer-control`, and \
             wait until `proffer status` shows its master as down"
        ),
    }))
}

/// Revokes the certificates of the master and the services at this address. An agent there keeps its own.
async fn revoke(cluster: &mut Cluster, address: IpAddr) -> Result<(), Error> {
    let request = v1::GetAccessRequest { without_machines: false };
    let access = cluster.operator.access(|mut client| async move { client.get_access(request).await }).await?;
    let is_own = |machine: &&v1::MachineRecord| {
        machine.revoked.is_empty()
            && access::Kind::of(&machine.principal) != access::Kind::Agent
            && machine.hosts.contains(&address.to_string())
    };
    for machine in access.machines.iter().filter(is_own) {
        let request = || v1::WithdrawRequest { id: machine.principal.clone() };
        cluster.operator.access(|mut client| async move { client.withdraw(request()).await }).await?;
    }
    Ok(())
}
