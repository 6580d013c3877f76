//! Detects the problems that a leading master can see by itself.
//!
//! A [`ProblemDetector`] follows the changes of agents, frameworks and tasks. It keeps only the agents and tasks that
//! may need attention, so its cost does not grow with the cluster. The text of a problem contains no elapsed times, so
//! a problem's value does not change just because time passes.

mod agents;
mod clocks;
mod cluster;
mod conditions;
mod demands;
mod machines;
mod outages;
mod schedulers;
mod servers;
mod setup;
mod tasks;
mod volumes;

pub use clocks::{Clock, clock_ahead_ms};
pub use cluster::{ELECTION_WINDOW, Election, ZooKeeperServer};
pub use machines::{Machines, agent_host};
pub use proto_types::server::ServerKey;
pub use servers::{ServerReport, StoredServers, TooManyServers, VIP_PROXY};
pub use setup::SetupProblem;
pub use volumes::volumes_at_stake;

use crate::effect::{AgentView, FrameworkView, TaskView};
use proto_types::{
    AgentId, FrameworkId, Now, TaskKey,
    problem::{Problem, ProblemKind},
    server::ServerChange,
    subject::Subject,
    time::Wall,
    wording::shell_word,
};
use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

pub const SUBJECTS_MAX: usize = 20;

/// If more machines than this have the same problem, the detector reports one problem for all of those machines.
const SINGLE_MAX: usize = 3;

/// A sentence lists at most this many names.
const NAMES_MAX: usize = 5;

/// The facts that the core cannot collect itself, because collecting them needs the network or the disk. The server
/// around the core passes them in.
#[derive(Debug, Clone, Default)]
pub struct Observations {
    /// Recent elections, including that of the present leader.
    pub elections: Vec<Election>,
    pub clocks: Vec<Clock>,
    /// The problems that agents report about their machines.
    pub setups: Vec<SetupProblem>,
    /// The ZooKeeper servers, if the cluster has any.
    pub zookeeper: Vec<ZooKeeperServer>,
    /// The health of the control machines, if the leader runs on one.
    pub control: Option<control_machines::Health>,
    pub machines: Option<Machines>,
    pub history_error: Option<String>,
    /// Problems with certificates and credentials.
    pub security: Vec<Problem>,
}

#[derive(Debug, Default)]
pub struct ProblemDetector {
    agents: agents::Agents,
    servers: servers::Servers,
    outages: outages::Outages,
    schedulers: schedulers::Schedulers,
    tasks: tasks::Tasks,
    /// The start time of each problem that `problems` returned last time. The key is the problem's kind, title and
    /// first subject.
    starts: BTreeMap<(ProblemKind, String, Option<Subject>), Wall>,
}

impl ProblemDetector {
    /// Creates the detector for a new term. `stored` has the servers that the registry lists.
    #[must_use]
    pub fn new(stored: StoredServers, now: Now) -> Self {
        Self { servers: servers::Servers::recover(stored, now), ..Self::default() }
    }

    pub fn note_task(&mut self, key: &TaskKey, new: Option<&Arc<TaskView>>, now: Now) {
        self.tasks.note(key, new, now);
        self.schedulers.note_task(key, new.map(Arc::as_ref), now);
    }

    pub fn note_agent(&mut self, id: &AgentId, old: Option<&AgentView>, new: Option<&Arc<AgentView>>, now: Now) {
        self.agents.note(id, old, new, now.wall);
    }

    pub fn note_framework(
        &mut self,
        id: &FrameworkId,
        old: Option<&FrameworkView>,
        new: Option<&Arc<FrameworkView>>,
        now: Now,
    ) {
        if let Some(new) = new.filter(|new| !new.removed && old.is_some_and(|old| old.connected != new.connected)) {
            self.servers.note_disconnection(id, (!new.connected).then_some(now));
        }
        self.schedulers.note_framework(id, new, now);
    }

    pub fn note_server(&mut self, key: ServerKey, report: ServerReport, now: Now) -> Result<(), TooManyServers> {
        self.servers.note(key, report, now)
    }

    /// Lists the known servers. Each item has the server's key, the time of the server's latest report, and the reason
    /// why the server counts as down, if it does.
    pub fn servers(&self) -> impl Iterator<Item = (&ServerKey, Wall, Option<&'static str>)> {
        self.servers.iter().map(|(key, server)| (key, server.last_seen(), server.down().map(|(why, _)| why)))
    }

    pub fn remove_server(&mut self, key: &ServerKey) {
        self.servers.remove(key);
    }

    /// Returns the changes to the list of servers that are not in the registry yet.
    #[must_use]
    pub fn unstored_servers(&self) -> Vec<ServerChange> {
        self.servers.unstored()
    }

    pub fn note_stored(&mut self, changes: Vec<ServerChange>) {
        self.servers.note_stored(changes);
    }

    /// Returns the current problems. While a problem lasts, it keeps the earliest start time that the
    /// detector has seen for it.
    pub fn problems(&mut self, observations: &Observations, now: Now) -> Vec<Problem> {
        self.servers.check_silence(now);
        let clocks: Vec<Clock> = observations.clocks.iter().cloned().chain(self.servers.clocks()).collect();
        let mut problems = self.agents.problems(now.wall);
        problems.extend(self.outages.problems(&self.servers, &self.schedulers, observations.control.as_ref(), now));
        problems.extend(self.dead_machines(observations, now.wall));
        problems.extend(self.schedulers.problems(now));
        problems.extend(demands::problems(&self.schedulers, now.wall));
        problems.extend(self.tasks.problems(&self.agents, &self.schedulers, now));
        problems.extend(clocks::problems(&clocks));
        problems.extend(setup::problems(&observations.setups, now.wall));
        problems.extend(cluster::leader_changes(&observations.elections, now.wall));
        problems.extend(observations.control.iter().flat_map(|health| health.problems(now.wall)));
        if observations.control.as_ref().is_none_or(|health| !health.machines.has_ensemble) {
            problems.extend(cluster::zookeeper(&observations.zookeeper, now.wall));
        }
        problems.extend(observations.history_error.as_ref().map(|error| cluster::history(error, now.wall)));
        problems.extend(observations.security.iter().cloned());
        let earlier = std::mem::take(&mut self.starts);
        for problem in &mut problems {
            let key = (problem.kind, problem.title.clone(), problem.subjects.first().cloned());
            problem.since = earlier.get(&key).map_or(problem.since, |since| problem.since.min(*since));
            self.starts.insert(key, problem.since);
        }
        problems
    }
}

/// Lists the first names and counts the rest, as in `a, b, c, d, e and 2 more`.
pub fn names<'a>(names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let more = names.len().saturating_sub(NAMES_MAX);
    let named = names.take(NAMES_MAX).collect::<Vec<_>>().join(", ");
    if more == 0 { named } else { format!("{named} and {more} more") }
}

/// Wraps `command` in `ssh`, unless `host` is a loopback address.
fn on_machine(host: &str, command: &str) -> String {
    let is_local = host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    if is_local { command.to_owned() } else { format!("ssh -- {} {command}", shell_word(host)) }
}

/// Groups the machines that have the same problem, with one group for each entry in the list of problems.
///
/// Up to `SINGLE_MAX` machines each get their own entry. If there are more, they all share one entry.
fn entries<T>(affected: &[T]) -> impl Iterator<Item = &[T]> {
    let per_entry = if affected.len() > SINGLE_MAX { affected.len() } else { 1 };
    affected.chunks(per_entry)
}

fn after(moment: Wall, duration: Duration) -> Wall {
    Wall(moment.0.saturating_add(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)))
}
