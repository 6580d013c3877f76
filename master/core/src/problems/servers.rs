//! Servers that announce themselves, and the schedulers of frameworks: which of them are away.

use super::{Clock, on_machine};
use crate::effect::FrameworkView;
use proto_types::{
    FrameworkId, Now,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::{count, shell_word, span},
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A server that is silent for this long is down.
const SILENCE_MAX: Duration = Duration::from_secs(15);

/// A server that is silent for this long is forgotten: it may have been removed on purpose.
const MEMORY: Duration = Duration::from_secs(10 * 60);

/// A scheduler that restarts, or looks for a new leader, is back within this time.
const RETURN_PATIENCE: Duration = Duration::from_secs(10);

/// Frameworks with a shorter failover timeout, such as that of `proffer run`, are meant to end with their scheduler.
const FAILOVER_TIMEOUT_MIN: Duration = Duration::from_secs(60);

/// The largest difference between clocks that is no problem, in milliseconds.
const CLOCK_DIFFERENCE_MAX_MS: u64 = 2000;

/// The most servers in all, and the most of one sender.
const SERVERS_MAX: usize = 1024;
const SERVERS_OF_SENDER_MAX: usize = 32;

/// Identifies a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServerKey {
    /// Its subcommand, such as `marathon`.
    pub role: String,
    /// `host:port`.
    pub address: String,
    /// The principal that announces it. Nobody else can overwrite its announcements.
    pub principal: String,
    /// The IP address from which it announces itself. Servers on different machines may have the same loopback address.
    pub machine: String,
}

/// What a server says about itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerReport {
    /// The framework that it runs.
    pub framework: Option<FrameworkId>,
    /// Whether another instance leads.
    pub is_standby: bool,
    /// Its clock.
    pub clock: Wall,
}

/// A server is not noted, because too many are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the master lists at most {SERVERS_MAX} servers, and at most {SERVERS_OF_SENDER_MAX} per sender")]
pub struct TooManyServers;

#[derive(Debug, Default)]
pub(super) struct Servers {
    known: BTreeMap<ServerKey, Known>,
    /// Frameworks without a scheduler, and since when.
    away: BTreeMap<FrameworkId, (Arc<FrameworkView>, Now)>,
}

#[derive(Debug)]
struct Known {
    report: ServerReport,
    first_heard: Now,
    heard: Now,
    /// When its framework lost it, unless it has reported since.
    lost: Option<Wall>,
    /// How far its clock was ahead at the latest report, in milliseconds.
    ahead_ms: i64,
    /// The difference that two reports in a row have shown, and since when. A single report may have been delayed.
    wrong_clock: Option<(i64, Wall)>,
}

impl Known {
    fn leads(&self, framework: &FrameworkId) -> bool {
        !self.report.is_standby && self.report.framework.as_ref() == Some(framework)
    }

    /// Why it is down, and since when.
    fn down(&self, now: Now) -> Option<(&'static str, Wall)> {
        let is_silent = now.monotonic.since(self.heard.monotonic) >= SILENCE_MAX;
        let silent = is_silent.then_some(("It has stopped reporting to the leading master.", self.heard.wall));
        self.lost.map(|since| ("Its scheduler has lost the connection to the leading master.", since)).or(silent)
    }
}

impl Servers {
    pub(super) fn note(&mut self, key: ServerKey, report: ServerReport, now: Now) -> Result<(), TooManyServers> {
        let before = self.known.remove(&key);
        if before.is_none() {
            let is_sibling = |other: &&ServerKey| other.principal == key.principal && other.machine == key.machine;
            if self.known.len() >= SERVERS_MAX || self.known.keys().filter(is_sibling).count() >= SERVERS_OF_SENDER_MAX
            {
                return Err(TooManyServers);
            }
        }
        if let Some(framework) = report.framework.as_ref().filter(|_| !report.is_standby) {
            self.lose_leader(framework, now.wall);
        }
        let ahead_ms = report.clock.0.cast_signed().saturating_sub(now.wall.0.cast_signed());
        let wrong_clock = before.as_ref().and_then(|before| {
            let least = std::cmp::min_by_key(before.ahead_ms, ahead_ms, |ms| ms.unsigned_abs());
            let since = before.wrong_clock.map_or(before.heard.wall, |(_, since)| since);
            (least.unsigned_abs() > CLOCK_DIFFERENCE_MAX_MS).then_some((least, since))
        });
        let first_heard = before.map_or(now, |before| before.first_heard);
        self.known.insert(key, Known { report, first_heard, heard: now, lost: None, ahead_ms, wrong_clock });
        Ok(())
    }

    pub(super) fn note_framework(
        &mut self,
        id: &FrameworkId,
        old: Option<&FrameworkView>,
        new: Option<&Arc<FrameworkView>>,
        now: Now,
    ) {
        let since = self.away.remove(id).map_or(now, |(_, since)| since);
        let Some(view) = new.filter(|view| !view.connected && !view.removed) else { return };
        if old.is_some_and(|old| old.connected) {
            self.lose_leader(id, now.wall);
        }
        self.away.insert(id.clone(), (Arc::clone(view), since));
    }

    fn lose_leader(&mut self, framework: &FrameworkId, now: Wall) {
        for server in self.known.values_mut().filter(|server| server.leads(framework)) {
            server.lost.get_or_insert(now);
        }
    }

    /// Forgets servers that have been down for long, and those that a new server of the same role has replaced.
    pub(super) fn forget(&mut self, now: Now) {
        let mut newest = BTreeMap::new();
        for (key, server) in self.known.iter().filter(|(_, server)| server.down(now).is_none()) {
            let first_heard = newest.entry(key.role.clone()).or_default();
            *first_heard = server.first_heard.monotonic.max(*first_heard);
        }
        self.known.retain(|key, server| {
            let is_replaced = newest.get(&key.role).is_some_and(|newest| *newest > server.heard.monotonic);
            server.down(now).is_none() || !is_replaced && now.monotonic.since(server.heard.monotonic) < MEMORY
        });
    }

    pub(super) fn states(&self, now: Now) -> impl Iterator<Item = (&ServerKey, Wall, Option<&'static str>)> {
        self.known.iter().map(move |(key, server)| (key, server.heard.wall, server.down(now).map(|(why, _)| why)))
    }

    pub(super) fn clocks(&self, now: Now) -> impl Iterator<Item = Clock> {
        self.known.iter().filter(move |(_, server)| server.down(now).is_none()).filter_map(|(key, server)| {
            let (ahead_ms, since) = server.wrong_clock?;
            Some(Clock { subject: key.subject(), host: key.machine.clone(), ahead_ms, since })
        })
    }

    pub(super) fn problems(&self, now: Now) -> Vec<Problem> {
        let mut problems = Vec::new();
        let mut abandoned: BTreeMap<_, _> = self.away.iter().collect();
        for (key, server) in &self.known {
            let Some((why, since)) = server.down(now) else { continue };
            let framework = server.report.framework.as_ref().filter(|_| !server.report.is_standby);
            let framework = framework.and_then(|id| abandoned.remove_entry(id)).map(|(id, (view, _))| (id, &**view));
            problems.push(server_down(key, why, since, framework));
        }
        let is_missed = |view: &FrameworkView, since: &Now| {
            view.tasks > 0
                && view.info.failover_timeout >= FAILOVER_TIMEOUT_MIN
                && now.monotonic.since(since.monotonic) >= RETURN_PATIENCE
        };
        let missed = abandoned.into_iter().filter(|(_, (view, since))| is_missed(view, since));
        problems.extend(missed.map(|(id, (view, since))| scheduler_away(id, view, since.wall)));
        problems
    }
}

impl ServerKey {
    fn subject(&self) -> Subject {
        Subject::new(SubjectKind::Server, &self.address).named(&format!("{} at {}", self.role, self.address))
    }
}

fn server_down(key: &ServerKey, why: &str, since: Wall, framework: Option<(&FrameworkId, &FrameworkView)>) -> Problem {
    let mut subjects = vec![key.subject()];
    subjects.extend(framework.map(|(id, view)| Subject::new(SubjectKind::Framework, id).named(&view.info.name)));
    let consequence = match framework {
        Some((_, view)) if view.tasks > 0 => without_scheduler(view),
        _ => format!("If you removed it on purpose, this entry disappears after {}.", span(MEMORY)),
    };
    Problem {
        kind: ProblemKind::ServerDown,
        severity: if framework.is_some() { Severity::Critical } else { Severity::Warning },
        since,
        subjects,
        title: format!("The {} server at {} is down", key.role, key.address),
        reason: format!("{why} Start `proffer {}` there again. {consequence}", key.role),
        remedy: on_machine(&key.machine, "pgrep -a proffer"),
    }
}

fn scheduler_away(id: &FrameworkId, view: &FrameworkView, since: Wall) -> Problem {
    Problem {
        kind: ProblemKind::ServerDown,
        severity: Severity::Critical,
        since,
        subjects: vec![Subject::new(SubjectKind::Framework, id).named(&view.info.name)],
        title: format!("The scheduler of {} is away", view.info.name),
        reason: format!(
            "{} Start the scheduler again, or remove the framework with its tasks.",
            without_scheduler(view)
        ),
        remedy: format!("proffer teardown {}", shell_word(id.as_str())),
    }
}

fn without_scheduler(view: &FrameworkView) -> String {
    format!(
        "The framework has {}, and failed tasks are not replaced. After {} without a scheduler, the master kills its \
         tasks.",
        count(view.tasks.into(), "task"),
        span(view.info.failover_timeout)
    )
}
