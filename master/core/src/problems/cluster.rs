//! Reports problems of the masters themselves: frequent elections, unavailable ZooKeeper servers, and errors in storing
//! the cluster's history of events.

use super::after;
use proto_types::{
    Epoch,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{shell_word, span},
};
use std::{collections::BTreeSet, time::Duration};

/// Only the elections within this time count as recent.
pub const ELECTION_WINDOW: Duration = Duration::from_secs(10 * 60);

/// If the leader changes more often than this within [`ELECTION_WINDOW`], that is a problem.
const CHANGES_MAX: usize = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Election {
    pub time: Wall,
    pub epoch: Epoch,
    pub leader: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZooKeeperServer {
    /// `host:port`.
    pub address: String,
    /// The reason, if the server is unavailable.
    pub fault: Option<String>,
}

pub(super) fn leader_changes(elections: &[Election], now: Wall) -> Option<Problem> {
    // The election of epoch 1 does not count as a change, because a cluster's first leader replaces nobody.
    let is_change = |election: &&Election| election.epoch != Epoch(1) && now < after(election.time, ELECTION_WINDOW);
    let changes: Vec<&Election> = elections.iter().filter(is_change).collect();
    let since = changes.iter().map(|election| election.time).min().filter(|_| changes.len() > CHANGES_MAX)?;
    let leaders: BTreeSet<&str> = changes.iter().map(|election| election.leader.as_str()).collect();
    Some(Problem {
        kind: ProblemKind::LeaderChanges,
        severity: Severity::Warning,
        since,
        subjects: leaders.into_iter().map(|leader| Subject::new(SubjectKind::Server, leader)).collect(),
        title: "The leader changes often".to_owned(),
        reason: format!(
            "A master took over {} times in the last {}. No task starts while the leader changes. Unless you \
             restarted the masters, read their logs for crashes, pauses or a slow ZooKeeper.",
            changes.len(),
            span(ELECTION_WINDOW)
        ),
        remedy: "proffer history --kind leader_elected".to_owned(),
    })
}

pub(super) fn zookeeper(servers: &[ZooKeeperServer], now: Wall) -> impl Iterator<Item = Problem> {
    let serving = servers.iter().filter(|server| server.fault.is_none()).count();
    servers.iter().filter_map(move |ZooKeeperServer { address, fault }| {
        let (host, port) = address.rsplit_once(':')?;
        Some(Problem {
            kind: ProblemKind::Storage,
            severity: Severity::Warning,
            since: now,
            subjects: vec![Subject::new(SubjectKind::Server, address)],
            title: format!("ZooKeeper server {address} is unavailable"),
            reason: format!(
                "{address}: {}. {serving} of {} servers are available, and a master can only lead while a majority is.",
                fault.as_ref()?,
                servers.len()
            ),
            remedy: format!("echo srvr | nc {} {}", shell_word(host.trim_matches(['[', ']'])), shell_word(port)),
        })
    })
}

pub(super) fn history(error: &str, now: Wall) -> Problem {
    Problem {
        kind: ProblemKind::Storage,
        severity: Severity::Warning,
        since: now,
        subjects: Vec::new(),
        title: "The history is behind".to_owned(),
        reason: format!(
            "{}. If the leader's disk is full, make room. If you use --history, check it.",
            error.trim_end_matches('.')
        ),
        remedy: "df -h".to_owned(),
    }
}
