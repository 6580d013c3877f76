//! Finds the faults of the control machines, and how many more of them may fail.

use crate::{Machine, Machines};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

/// The control machines as one of them sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    pub machines: Machines,
    pub voters: BTreeSet<u32>,
    /// The ids of the machines whose ZooKeeper server does not serve this cluster, each with the reason.
    pub faults: BTreeMap<u32, String>,
    /// The address of the machine that has made the checks.
    pub seen_from: Option<IpAddr>,
}

impl Health {
    /// Returns how many more machines may fail in the worst case, or `None` if the machines run no ZooKeeper.
    #[must_use]
    pub fn survived_losses(&self) -> Option<usize> {
        let working: Vec<&Machine> = self.machines.with_ids(&self.voters).filter(|voter| self.works(voter)).collect();
        // A group is a set of working voters, with one bit for each. There are at most five voters.
        let groups = 0..1_u32 << working.len().min(8);
        let majority = self.voters.len() / 2 + 1;
        let members =
            |group: u32| (0..).zip(&working).filter(move |(bit, _)| group >> bit & 1 == 1).map(|(_, voter)| *voter);
        let is_linked = |group: u32| members(group).all(|from| members(group).all(|to| reaches(from, to)));
        let quorums: Vec<u32> =
            groups.clone().filter(|group| members(*group).count() == majority && is_linked(*group)).collect();
        // The loss of a group is fatal if it takes a voter from every quorum.
        let fatal = groups.filter(|lost| quorums.iter().all(|quorum| quorum & lost != 0));
        let fewest = fatal.map(|lost| members(lost).count()).min().unwrap_or(0);
        self.machines.has_ensemble.then(|| fewest.saturating_sub(1))
    }

    /// Whether this machine and every other working one have checked each other's ports.
    #[must_use]
    pub fn is_checked(&self, machine: &Machine) -> bool {
        let mut others = self.working().filter(|other| other.id != machine.id);
        !self.machines.has_ensemble
            || machine.report.is_some()
                && others.all(|other| has_checked(other, machine) && has_checked(machine, other))
    }

    /// Describes the fault of a machine's ZooKeeper server or ports. The text continues a sentence about the machine.
    #[must_use]
    pub fn fault_of(&self, machine: &Machine) -> Option<String> {
        let outdated = machine.is_outdated.then(|| "ran an outdated copy of the cluster, and was stopped".to_owned());
        outdated.or_else(|| self.faults.get(&machine.id).cloned()).or_else(|| self.closed_ports(machine))
    }

    /// Whether the ZooKeeper server at this `host:port` belongs to a control machine, and does not serve this cluster.
    #[must_use]
    pub fn has_fault_at(&self, server: &str) -> bool {
        let address = server.parse::<SocketAddr>().ok().map(|server| server.ip());
        self.machines.members.iter().any(|member| Some(member.address) == address && !self.works(member))
    }

    /// When the newest backup on a working machine was made, in milliseconds since 1970.
    #[must_use]
    pub fn backup_ms(&self) -> Option<u64> {
        self.working().filter_map(|member| member.report.as_ref()?.backup_ms).max()
    }

    pub(crate) fn works(&self, machine: &Machine) -> bool {
        !machine.is_outdated && !self.faults.contains_key(&machine.id)
    }

    pub(crate) fn working(&self) -> impl Iterator<Item = &Machine> {
        // Without an ensemble, the machines don't check each other.
        let is_known = |member: &&Machine| self.machines.has_ensemble || self.seen_from == Some(member.address);
        self.machines.members.iter().filter(is_known).filter(|member| self.works(member))
    }

    fn closed_ports(&self, machine: &Machine) -> Option<String> {
        let mut addresses = Vec::new();
        let mut ports = BTreeSet::new();
        for other in self.working() {
            if let Some(report) = &other.report
                && let Some(closed) = report.closed_ports.get(&machine.id)
                && !closed.is_empty()
            {
                addresses.push(other.address.to_string());
                ports.extend(closed.iter().map(u16::to_string));
            }
        }
        let ports = Vec::from_iter(ports).join(" and ");
        (!ports.is_empty()).then(|| format!("cannot be reached at port {ports} from {}", addresses.join(" and ")))
    }
}

/// A machine of release 0.4 sends no report, so its links count as checked and open.
fn has_checked(from: &Machine, to: &Machine) -> bool {
    from.report.as_ref().is_none_or(|report| report.closed_ports.contains_key(&to.id))
}

fn reaches(from: &Machine, to: &Machine) -> bool {
    let is_open = |report: &crate::Report| report.closed_ports.get(&to.id).is_some_and(BTreeSet::is_empty);
    from.id == to.id || from.report.as_ref().is_none_or(is_open)
}
