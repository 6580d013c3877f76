//! Reports agents that are unreachable, have machine faults (conditions), have volumes without a reservation, or have
//! been draining for too long.

use super::{SINGLE_MAX, SUBJECTS_MAX, after, conditions, names, volumes, volumes_at_stake};
use crate::effect::{AgentState, AgentView};
use proto_types::{
    AgentId,
    agent::AdminState,
    problem::{Problem, ProblemKind, Severity},
    subject::Subject,
    time::Wall,
    wording::{count, shell_word, span},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A restarting agent normally reconnects within this time.
const RESTART_TIMEOUT: Duration = Duration::from_secs(10);

/// An agent counts as silent when a ping is due and the previous ping is still unanswered. The detector reports the
/// agent if the silence lasts this long.
///
/// Even a busy agent answers within this time.
const PING_TIMEOUT: Duration = Duration::from_secs(3);

/// Agents find a new leader within this time.
const RETURN_TIMEOUT: Duration = Duration::from_secs(30);

/// Tasks that are killed at a drain's deadline end within this time.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// A drain without a deadline counts as overdue after this time. If the drain's `max_grace` is longer, the drain counts
/// as overdue after `max_grace`.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The agents that have a problem, or that will have a problem if their state lasts.
#[derive(Debug, Default)]
pub(super) struct Agents {
    watched: BTreeMap<AgentId, Watched>,
    /// For each hostname in lower case, the number of agents that have it. Proffer's commands refuse a hostname that
    /// several agents share.
    hostnames: BTreeMap<String, usize>,
}

#[derive(Debug)]
struct Watched {
    view: Arc<AgentView>,
    away_since: Option<Wall>,
    draining_since: Option<Wall>,
}

struct AffectedAgent<'a> {
    id: &'a AgentId,
    view: &'a AgentView,
    since: Wall,
}

impl Agents {
    pub(super) fn note(&mut self, id: &AgentId, old: Option<&AgentView>, new: Option<&Arc<AgentView>>, now: Wall) {
        let new = new.filter(|view| view.state != AgentState::Gone);
        let old = old.filter(|view| view.state != AgentState::Gone);
        self.rename(old.map(|view| &*view.info.hostname), new.map(|view| &*view.info.hostname));
        let before = self.watched.remove(id);
        let Some(view) = new else { return };
        let before = before.as_ref();
        let is_connected = view.state == AgentState::Connected;
        // A drained agent is expected to be switched off.
        let is_away = !is_connected && !matches!(view.duty, AdminState::Drained(_));
        let away_since = is_away.then(|| before.and_then(|old| old.away_since).unwrap_or(view.since));
        let is_draining = matches!(view.duty, AdminState::Draining(_));
        let draining_since = is_draining.then(|| before.and_then(|old| old.draining_since).unwrap_or(now));
        let since = away_since.or(draining_since).or(view.silent_since).or(unreserved_since(view));
        if since.is_some() || !view.conditions.is_empty() {
            self.watched.insert(id.clone(), Watched { view: Arc::clone(view), away_since, draining_since });
        }
    }

    fn rename(&mut self, old: Option<&str>, new: Option<&str>) {
        if old == new {
            return;
        }
        if let Some((hostname, agents)) = old.and_then(|old| self.hostnames.remove_entry(&old.to_ascii_lowercase()))
            && agents > 1
        {
            self.hostnames.insert(hostname, agents - 1);
        }
        if let Some(new) = new {
            *self.hostnames.entry(new.to_ascii_lowercase()).or_default() += 1;
        }
    }

    pub(super) fn is_away(&self, id: &AgentId) -> bool {
        self.watched.get(id).is_some_and(|agent| agent.away_since.is_some())
    }

    /// Lists the agents that count as unreachable, each with the time when the agent stopped answering.
    pub(super) fn unreachable(&self, now: Wall) -> impl Iterator<Item = (&AgentId, &AgentView, Wall)> {
        self.watched.iter().filter_map(move |(id, agent)| Some((id, &*agent.view, agent.unreachable_since(now)?)))
    }

    pub(super) fn problems(&self, now: Wall) -> Vec<Problem> {
        let mut problems = Vec::new();
        let away = self.affected(|agent| agent.unreachable_since(now));
        problems.extend(self.describe(&away, unreachable, &MANY_UNREACHABLE));
        let overdue = self.affected(|agent| agent.overdue_since(now));
        problems.extend(self.describe(&overdue, drain_overdue, &MANY_OVERDUE));
        let unreserved = self.affected(|agent| unreserved_since(&agent.view));
        problems.extend(self.describe(&unreserved, unreserved_volumes, &MANY_UNRESERVED));
        let with_conditions = self.watched.iter().filter(|(_, agent)| !agent.view.conditions.is_empty());
        let named = with_conditions.map(|(id, agent)| (id, &*agent.view, self.name_in_commands(id, &agent.view)));
        problems.extend(conditions::problems(named, now));
        problems
    }

    /// Lists the agents for which `since` returns the start of a problem.
    fn affected(&self, since: impl Fn(&Watched) -> Option<Wall>) -> Vec<AffectedAgent<'_>> {
        let mut affected = Vec::new();
        for (id, agent) in &self.watched {
            if let Some(since) = since(agent) {
                affected.push(AffectedAgent { id, view: &agent.view, since });
            }
        }
        affected
    }

    /// Returns one problem for each affected agent. If more than `SINGLE_MAX` agents are affected, returns one problem
    /// for all of them.
    fn describe(
        &self,
        cases: &[AffectedAgent<'_>],
        of_agent: fn(&AffectedAgent<'_>, &str) -> Problem,
        of_group: &GroupWording,
    ) -> Vec<Problem> {
        if cases.len() > SINGLE_MAX {
            return vec![of_group.problem(cases)];
        }
        cases.iter().map(|case| of_agent(case, &self.name_in_commands(case.id, case.view))).collect()
    }

    /// Returns the name to use for the agent in a suggested command. This is the hostname if Proffer's commands would
    /// accept it, and otherwise the agent's id.
    fn name_in_commands(&self, id: &AgentId, view: &AgentView) -> String {
        let hostname = view.info.hostname.as_str();
        let is_unambiguous = hostname.starts_with(|first: char| first.is_ascii_alphanumeric())
            && self.hostnames.get(&hostname.to_ascii_lowercase()) == Some(&1);
        shell_word(if is_unambiguous { hostname } else { id.as_str() }).into_owned()
    }
}

impl Watched {
    fn unreachable_since(&self, now: Wall) -> Option<Wall> {
        let silent_since = self.view.silent_since.filter(|_| self.view.tasks > 0);
        if let Some(since) = silent_since.filter(|since| after(*since, PING_TIMEOUT) <= now) {
            return Some(since);
        }
        let timeout = match self.view.state {
            AgentState::Disconnected => RESTART_TIMEOUT,
            AgentState::Recovered => RETURN_TIMEOUT,
            _ => return self.away_since,
        };
        self.away_since.filter(|since| after(*since, timeout) <= now)
    }

    fn overdue_since(&self, now: Wall) -> Option<Wall> {
        let began = self.draining_since?;
        let drain = self.view.duty.drain()?;
        // A drain that lets jobs finish and has no deadline is never overdue, because jobs may run for any
        // length of time.
        if drain.let_jobs_finish && drain.deadline.is_none() {
            return None;
        }
        let due = drain.deadline.unwrap_or_else(|| after(began, drain_timeout(&self.view)));
        (after(due, KILL_TIMEOUT) <= now).then_some(due)
    }
}

fn unreserved_since(view: &AgentView) -> Option<Wall> {
    (view.state == AgentState::Connected && !view.volume_details.unreserved.is_empty()).then_some(view.since)
}

fn drain_timeout(view: &AgentView) -> Duration {
    view.duty.drain().and_then(|drain| drain.max_grace).unwrap_or_default().max(DRAIN_TIMEOUT)
}

impl AffectedAgent<'_> {
    fn subject(&self) -> Subject {
        Subject::agent(self.id, &self.view.info.hostname)
    }

    fn tasks(&self) -> String {
        count(self.view.tasks.into(), "task")
    }

    fn problem(&self, kind: ProblemKind, state: &str, reason: String, remedy: String) -> Problem {
        let severity = severity(kind, self.view.tasks.into());
        let title = format!("Agent {} {state}", self.view.info.hostname);
        Problem { kind, severity, since: self.since, subjects: vec![self.subject()], title, reason, remedy }
    }
}

fn severity(kind: ProblemKind, tasks: u64) -> Severity {
    if tasks > 0 && !matches!(kind, ProblemKind::DrainOverdue | ProblemKind::Volume) {
        Severity::Critical
    } else {
        Severity::Warning
    }
}

fn unreachable(case: &AffectedAgent<'_>, agent: &str) -> Problem {
    let (cause, tasks) = match (case.view.state, case.view.tasks) {
        (AgentState::Recovered, _) => {
            ("It has not returned since the leader changed", "Its tasks are unknown".to_owned())
        }
        (_, 0) if case.view.may_hold_unknown_tasks() => ("It does not answer", "Its tasks are unknown".to_owned()),
        (_, 0) => ("It does not answer", "No task is known to run there".to_owned()),
        _ => ("It does not answer", format!("{} ran there and may still be running", case.tasks())),
    };
    let reason = format!("{cause}. {tasks}. Start the agent again, or mark it as gone if its machine will not return.");
    let (reason, remedy) = with_remedy_for_absence(case, agent, reason);
    case.problem(ProblemKind::AgentUnreachable, "is unreachable", reason, remedy)
}

/// Returns the reason and the remedy for the problem of an unreachable agent.
///
/// The remedy is normally `proffer agent gone`. If the agent has persistent volumes, the remedy lists the volumes
/// instead, and the reason warns that their data does not move.
fn with_remedy_for_absence(case: &AffectedAgent<'_>, agent: &str, reason: String) -> (String, String) {
    let gone = format!("proffer agent gone {agent}");
    let Some(at_stake) = volumes_at_stake([case.view]) else { return (reason, gone) };
    let reason = format!(
        "{reason} {at_stake} `{gone}` does not move the data. It only returns with the agent's work directory."
    );
    (reason, format!("proffer volume list --agent {agent}"))
}

fn unreserved_volumes(case: &AffectedAgent<'_>, agent: &str) -> Problem {
    let (reason, remedy) = volumes::unreserved(case.view, agent);
    case.problem(ProblemKind::Volume, "has volumes without a reservation", reason, remedy)
}

fn drain_overdue(case: &AffectedAgent<'_>, agent: &str) -> Problem {
    let drain = case.view.duty.drain().unwrap_or_default();
    let tasks = case.tasks();
    let (reason, remedy) = if case.view.state != AgentState::Connected {
        let reason = format!("The drain cannot stop {tasks}, because the agent does not answer.");
        with_remedy_for_absence(case, agent, reason)
    } else if drain.deadline.is_some() {
        (format!("The deadline has passed, and the agent still has {tasks}."), format!("proffer why {agent}"))
    } else {
        let timeout = span(drain_timeout(case.view));
        let reason = format!(
            "It still has {tasks} after more than {timeout}, and the drain has no deadline. Their framework may be \
             down, or their replacements may not be healthy. Set a deadline to kill the remaining tasks."
        );
        let mark_gone = if drain.mark_gone { " --mark-gone" } else { "" };
        (reason, format!("proffer agent drain {agent} --deadline 1m{mark_gone}"))
    };
    case.problem(ProblemKind::DrainOverdue, "has been draining for too long", reason, remedy)
}

struct GroupWording {
    kind: ProblemKind,
    state: &'static str,
    advice: &'static str,
    remedy: &'static str,
}

const MANY_UNREACHABLE: GroupWording = GroupWording {
    kind: ProblemKind::AgentUnreachable,
    state: "are unreachable",
    advice: "Check whether a shared network or power supply has failed.",
    remedy: "proffer agents",
};

const MANY_OVERDUE: GroupWording = GroupWording {
    kind: ProblemKind::DrainOverdue,
    state: "have been draining for too long",
    advice: "A drain with --deadline kills remaining tasks.",
    remedy: "proffer agents",
};

const MANY_UNRESERVED: GroupWording = GroupWording {
    kind: ProblemKind::Volume,
    state: "have volumes without a reservation",
    advice: "The data stays until you reserve the volumes again, attach them to apps, or remove them.",
    remedy: "proffer volume list",
};

impl GroupWording {
    fn problem(&self, cases: &[AffectedAgent<'_>]) -> Problem {
        let tasks = cases.iter().map(|case| u64::from(case.view.tasks)).sum();
        let hostnames = names(cases.iter().map(|case| case.view.info.hostname.as_str()));
        let away = cases.iter().map(|case| case.view).filter(|view| view.is_away());
        let at_stake = volumes_at_stake(away).map(|sentence| format!(" {sentence}")).unwrap_or_default();
        Problem {
            kind: self.kind,
            severity: severity(self.kind, tasks),
            since: cases.iter().map(|case| case.since).min().unwrap_or_default(),
            subjects: cases.iter().take(SUBJECTS_MAX).map(AffectedAgent::subject).collect(),
            title: format!("{} agents {}", cases.len(), self.state),
            reason: format!("{hostnames} have {} in total.{at_stake} {}", count(tasks, "task"), self.advice),
            remedy: self.remedy.to_owned(),
        }
    }
}
