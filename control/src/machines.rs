//! The list of control machines, and which of their ZooKeeper servers should vote.

use crate::Error;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, net::IpAddr};

/// More voters would only slow down every write.
const VOTERS_MAX: usize = 5;

/// ZooKeeper puts a server's id into one byte of its session ids.
const ID_MAX: u32 = 254;

/// The control machines of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Machines {
    pub(crate) members: Vec<Machine>,
    /// The machines of `--ensemble` that have not joined yet.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) awaited: BTreeSet<IpAddr>,
    last_id: u32,
    /// Whether they run ZooKeeper.
    pub(crate) has_ensemble: bool,
    /// Whether the masters and frameworks are to stay stopped.
    pub(crate) is_paused: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Machine {
    /// The id of its ZooKeeper server. A server that lost its data must not vote under its old id.
    pub(crate) id: u32,
    /// Random. It tells a machine from an earlier one at the same address.
    pub(crate) key: String,
    pub(crate) address: IpAddr,
}

impl Machines {
    /// Adds a machine unless it is there, and returns its id.
    pub(crate) fn add(&mut self, key: &str, address: IpAddr) -> Result<u32, Error> {
        if let Some(known) = self.members.iter().find(|member| member.address == address) {
            let why = format!(
                "{address} is still a control machine of this cluster; first run `proffer control remove {address}` on \
                 another one, and then the command that it prints"
            );
            return if known.key == key { Ok(known.id) } else { Err(Error::Usage(why)) };
        }
        let mut ids = (self.last_id + 1..=ID_MAX).chain(1..=self.last_id);
        let id = ids.find(|id| self.members.iter().all(|member| member.id != *id));
        let id = id.ok_or_else(|| Error::Usage(format!("a cluster has at most {ID_MAX} control machines")))?;
        self.members.push(Machine { id, key: key.to_owned(), address });
        self.awaited.remove(&address);
        self.last_id = id;
        Ok(id)
    }

    pub(crate) fn with_ids<'a>(&'a self, ids: &'a BTreeSet<u32>) -> impl Iterator<Item = &'a Machine> {
        self.members.iter().filter(|member| ids.contains(&member.id))
    }
}

/// The voters after adding some of the serving servers. None: they stay as they are, because an even number survives no
/// more failures than the odd one below it, and needs one more server for a majority.
pub(crate) fn grown(voters: &BTreeSet<u32>, serving: &BTreeSet<u32>) -> Option<BTreeSet<u32>> {
    let candidates: Vec<u32> = serving.difference(voters).copied().collect();
    let possible = VOTERS_MAX.min(voters.len() + candidates.len());
    let added = possible.checked_sub(1 - possible % 2)?.checked_sub(voters.len()).filter(|added| *added > 0)?;
    Some(voters.iter().chain(&candidates[..added]).copied().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn voters_grow_only_to_an_odd_number_of_at_most_five() {
        let grow = |voters: &[u32], serving: &[u32]| {
            grown(&voters.iter().copied().collect(), &serving.iter().copied().collect()).map(Vec::from_iter)
        };
        assert_eq!(grow(&[1], &[1, 2]), None);
        assert_eq!(grow(&[1], &[1, 2, 3, 4]), Some(vec![1, 2, 3]));
        assert_eq!(grow(&[2, 3], &[2, 3]), None);
        assert_eq!(grow(&[2, 3], &[2, 3, 4]), Some(vec![2, 3, 4]));
        assert_eq!(grow(&[1, 2, 3], &[2, 3, 4]), None, "a dead voter stays until the operator removes it");
        assert_eq!(grow(&[1, 2, 3], &[1, 2, 3, 4, 5, 6, 7]), Some(vec![1, 2, 3, 4, 5]));
        assert_eq!(grow(&[], &[]), None);
    }

    #[test]
    fn a_new_machine_at_an_old_address_waits_for_the_removal_and_gets_a_new_id() {
        let (mut machines, address) = (Machines::default(), [10, 0, 0, 5].into());
        assert_eq!(machines.add("old", address).unwrap(), 1);
        assert_eq!(machines.add("old", address).unwrap(), 1);
        assert!(machines.add("new", address).unwrap_err().to_string().contains("proffer control remove 10.0.0.5"));
        machines.members.clear();
        assert_eq!(machines.add("new", address).unwrap(), 2);
    }
}
