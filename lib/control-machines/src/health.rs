//! What is wrong with the control machines, and how many more may fail.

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
    /// By a machine's id, why its ZooKeeper server does not serve this cluster.
    pub faults: BTreeMap<u32, String>,
    /// The address of the machine that has made the checks.
    pub seen_from: Option<IpAddr>,
}

impl Health {
    /// How many further machines may be lost, whichever they are. None: they run no ZooKeeper.
    #[must_use]
    pub fn survived_losses(&self) -> Option<usize> {
        let working: Vec<&Machine> = self.machines.with_ids(&self.voters).filter(|voter| self.works(voter)).collect();
        // A bit for each working voter. There are at most five.
        let groups = 0..1_u32 << working.len().min(8);
        let majority = self.voters.len() / 2 + 1;
        let members =
            |group: u32| (0..).zip(&working).filter(move |(bit, _)| group >> bit & 1 == 1).map(|(_, voter)| *voter);
        let is_linked = |group: u32| members(group).all(|one| members(group).all(|other| reaches(one, other)));
        let quorums: Vec<u32> =
            groups.clone().filter(|group| members(*group).count() == majority && is_linked(*group)).collect();
        let fatal = groups.filter(|lost| quorums.iter().all(|quorum| quorum & lost != 0));
        let fewest = fatal.map(|lost| members(lost).count()).min().unwrap_or(0);
        self.machines.has_ensemble.then(|| fewest.saturating_sub(1))
    }

    /// Whether all working machines have checked this one's ports, and it theirs.
    #[must_use]
    pub fn is_checked(&self, machine: &Machine) -> bool {
        let mut others = self.working().filter(|other| other.id != machine.id);
        !self.machines.has_ensemble
            || machine.report.is_some()
                && others.all(|other| has_checked(other, machine) && has_checked(machine, other))
    }

    /// What is wrong with a machine's ZooKeeper server or ports, as the end of a sentence.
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
        let closed = |other: &Machine| other.report.as_ref()?.closed_ports.get(&machine.id).cloned();
        let found =
            self.working().filter_map(|other| Some((other.address, closed(other).filter(|all| !all.is_empty())?)));
        let (addresses, ports): (Vec<_>, Vec<_>) = found.map(|(address, ports)| (address.to_string(), ports)).unzip();
        let ports: BTreeSet<String> = ports.into_iter().flatten().map(|port| port.to_string()).collect();
        let ports = Vec::from_iter(ports).join(" and ");
        (!ports.is_empty()).then(|| format!("cannot be reached at port {ports} from {}", addresses.join(" and ")))
    }
}

/// Release 0.4 checks nothing, and then its links count as open.
fn has_checked(from: &Machine, to: &Machine) -> bool {
    from.report.as_ref().is_none_or(|report| report.closed_ports.contains_key(&to.id))
}

fn reaches(from: &Machine, to: &Machine) -> bool {
    let is_open = |report: &crate::Report| report.closed_ports.get(&to.id).is_some_and(BTreeSet::is_empty);
    from.id == to.id || from.report.as_ref().is_none_or(is_open)
}
