//! The list of control machines.

use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

/// ZooKeeper puts a server's id into one byte of its session ids.
const ID_MAX: u32 = 254;

/// The control machines of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Machines {
    pub members: Vec<Machine>,
    /// The machines of `--ensemble` that have not joined yet.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub awaited: BTreeSet<IpAddr>,
    last_id: u32,
    /// Whether the machines run ZooKeeper.
    pub has_ensemble: bool,
    /// Whether the masters and frameworks are to stay stopped.
    pub is_paused: bool,
    /// How often the cluster has continued from a single machine.
    pub resets: u32,
    /// The machines that a reset has left out. They may return with their old data.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub former: BTreeSet<IpAddr>,
    /// The former machines whose certificates are not revoked yet. Once they are, other servers may take these
    /// addresses.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub unrevoked: BTreeSet<IpAddr>,
}

/// Why a machine cannot be added.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    #[error(
        "{0} is still a control machine of this cluster; first run `proffer control remove {0}` on another one, and then \
         the command that it prints"
    )]
    Listed(IpAddr),
    #[error("a cluster has at most {ID_MAX} control machines")]
    TooMany,
}

/// The results of a machine's checks of itself and the others.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    pub memory_mib: u64,
    /// The ids of the machines that this one has checked, each with the ports that it cannot reach there.
    pub closed_ports: BTreeMap<u32, BTreeSet<u16>>,
    /// When its newest backup was made, in milliseconds since 1970.
    pub backup_ms: Option<u64>,
    /// The reason, if the machine has made no backup for two backup intervals.
    pub backup_failure: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    /// The id of its ZooKeeper server. A server that lost its data must not vote under its old id.
    pub id: u32,
    /// A random text that tells this machine from an earlier one at the same address.
    pub key: String,
    pub address: IpAddr,
    /// The machine's latest report. A new machine has none yet, and one of release 0.4 never reports.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub report: Option<Report>,
    /// Whether it was stopped, because it ran an outdated copy of the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outdated: bool,
}

impl Machines {
    /// Adds a machine unless it is already listed, and returns its id.
    pub fn add(&mut self, key: &str, address: IpAddr) -> Result<u32, Refused> {
        if let Some(known) = self.members.iter().find(|member| member.address == address || member.key == key) {
            let is_same = known.key == key && known.address == address;
            return if is_same { Ok(known.id) } else { Err(Refused::Listed(known.address)) };
        }
        let mut ids = (self.last_id + 1..=ID_MAX).chain(1..=self.last_id);
        let id = ids.find(|id| self.members.iter().all(|member| member.id != *id));
        let id = id.ok_or(Refused::TooMany)?;
        self.members.push(Machine { id, key: key.to_owned(), address, report: None, is_outdated: false });
        self.awaited.remove(&address);
        self.former.remove(&address);
        self.unrevoked.remove(&address);
        self.last_id = id;
        Ok(id)
    }

    /// Removes all machines but the one with this key, which gets this address.
    pub fn reset(&mut self, key: &str, address: IpAddr) {
        let others = self.members.extract_if(.., |member| member.key != key);
        self.unrevoked.extend(others.map(|member| member.address));
        self.unrevoked.remove(&address);
        self.former.extend(&self.unrevoked);
        self.former.remove(&address);
        for survivor in &mut self.members {
            survivor.address = address;
            survivor.is_outdated = false;
        }
        self.resets += 1;
    }

    /// Whether the machine with this key may stop the server at `address`, whose list of machines is `theirs`.
    ///
    /// It may not if a reset has left that server out, and the server's list no longer has this machine. The operator
    /// has then abandoned the reset, and continues with the other machines.
    #[must_use]
    pub fn may_stop(&self, key: &str, address: IpAddr, theirs: &Self) -> bool {
        !self.former.contains(&address) || theirs.members.iter().any(|member| member.key == key)
    }

    /// Returns the memory of the smallest machine that has reported. It is the limit, because each ZooKeeper server
    /// holds all data.
    #[must_use]
    pub fn least_memory_mib(&self) -> Option<u64> {
        self.members.iter().filter_map(|member| Some(member.report.as_ref()?.memory_mib)).min()
    }

    pub fn with_ids<'a>(&'a self, ids: &'a BTreeSet<u32>) -> impl Iterator<Item = &'a Machine> {
        self.members.iter().filter(|member| ids.contains(&member.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_reset_does_not_stop_the_machines_that_have_removed_it() {
        let mut theirs = Machines::default();
        let [first, second] = [5, 6].map(|last| IpAddr::from([10, 0, 0, last]));
        theirs.add("first", first).and(theirs.add("second", second)).unwrap();
        let mut reset = theirs.clone();
        reset.reset("second", second);
        assert!(reset.may_stop("second", first, &theirs));
        theirs.members.pop();
        assert!(!reset.may_stop("second", first, &theirs));
    }

    #[test]
    fn a_second_reset_does_not_revoke_the_certificates_at_addresses_that_the_first_has_freed() {
        let mut machines = Machines::default();
        let [first, second, third] = [5, 6, 7].map(|last| [10, 0, 0, last].into());
        machines.add("first", first).and(machines.add("second", second)).unwrap();
        machines.reset("first", first);
        assert_eq!(std::mem::take(&mut machines.unrevoked), [second].into());
        machines.add("third", third).unwrap();
        machines.reset("first", first);
        assert_eq!((machines.unrevoked, machines.former), ([third].into(), [second, third].into()));
    }

    #[test]
    fn a_new_machine_at_an_old_address_waits_for_the_removal_and_gets_a_new_id() {
        let mut machines = Machines::default();
        let address = [10, 0, 0, 5].into();
        assert_eq!(machines.add("old", address).unwrap(), 1);
        assert_eq!(machines.add("old", address).unwrap(), 1);
        assert!(machines.add("new", address).unwrap_err().to_string().contains("proffer control remove 10.0.0.5"));
        machines.members.clear();
        assert_eq!(machines.add("new", address).unwrap(), 2);
    }
}
