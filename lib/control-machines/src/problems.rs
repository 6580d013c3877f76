//! Writes the entries of `proffer status` about control machines. Each machine gets at most one.

use crate::{Health, Machine, PORTS};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
};
use std::net::{IpAddr, SocketAddr};

impl Health {
    #[must_use]
    pub fn problems(&self, now: Wall) -> Vec<Problem> {
        let own = self.machines.members.iter().filter_map(|machine| self.problem_of(machine, now));
        own.chain(self.only_two_voters(now)).collect()
    }

    /// Returns the command that removes the machine at `address`. It runs on another working machine, if there is one.
    #[must_use]
    pub fn removal(&self, address: &str) -> Option<String> {
        let other = self.working().find(|other| address.parse::<IpAddr>() != Ok(other.address))?;
        Some(format!("ssh -- {} proffer control remove {address}", other.address))
    }

    fn problem_of(&self, machine: &Machine, now: Wall) -> Option<Problem> {
        let address = machine.address;
        let [clients, following, election] = PORTS;
        let log = format!("ssh -- {address} journalctl -u proffer-control");
        let (title, reason, remedy) = match self.fault_of(machine) {
            Some(_) if machine.is_outdated => (
                format!("Control machine {address} ran a second copy of the cluster"),
                "Its disk is from before the other machines joined, so they have stopped it. Changes that it has accepted \
                 meanwhile are lost. Remove it, and run the printed command there."
                    .to_owned(),
                self.removal(&address.to_string()).unwrap_or(log),
            ),
            Some(fault) if self.works(machine) => (
                format!("Control machine {address} has closed ports"),
                format!(
                    "It {fault}. It can then neither help to elect ZooKeeper's leader, nor become it. Open the ports \
                     {clients}, {following} and {election} in the firewalls between all control machines."
                ),
                format!("nc -z -v -w 3 {address} {clients} {election}"),
            ),
            Some(fault) => (
                format!("ZooKeeper on control machine {address} is unavailable"),
                format!("{address}: {fault}. Without a majority of the voters, no master can lead."),
                log,
            ),
            None => (
                format!("Control machine {address} makes no backups"),
                format!("{}.", machine.report.as_ref()?.backup_failure.as_ref()?),
                log,
            ),
        };
        let subjects = vec![Subject::new(SubjectKind::Server, SocketAddr::new(address, PORTS[0]).to_string())];
        Some(Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since: now,
            subjects,
            title,
            reason,
            remedy,
        })
    }

    fn only_two_voters(&self, now: Wall) -> Option<Problem> {
        let voters = self.voters.len();
        (self.machines.has_ensemble && voters == 2).then(|| Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since: now,
            subjects: Vec::new(),
            title: "Only two control machines vote".to_owned(),
            reason: "The cluster needs both, so it stops if either is lost. Add a third one.".to_owned(),
            remedy: "proffer token create control".to_owned(),
        })
    }
}
