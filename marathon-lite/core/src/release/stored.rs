//! The stored form of [`Releases`], and its migration from earlier versions.
//!
//! Version 0.5 reads the fields that it knows, and drops the others when it writes the record again. It may also change
//! the app without writing the record. So a record only has a state if it names the app's current release.

use super::{
    Cause, Failure, Releases,
    machine::{State, Success, WATCHED_FOR},
    trial::Trial,
};
use crate::{
    app::Timestamp,
    stored::{Malformed, Read, Stored, bytes, moment, number, or_malformed, parse, text},
};
use serde_json::{Value, json};

const CAUSES: [(Cause, &str); 7] = [
    (Cause::Migration, "migration"),
    (Cause::MigrationUndone, "migrationUndone"),
    (Cause::CancelledEarly, "cancelledEarly"),
    (Cause::Cancelled, "cancelled"),
    (Cause::Outage, "outage"),
    (Cause::CrashLoop, "crashLoop"),
    (Cause::Run, "run"),
];

/// A stored record of any version.
#[derive(Debug, Clone, Default)]
pub(crate) struct Record {
    /// None: version 0.5 or an earlier one has written it.
    releases: Option<Releases>,
    last_good: Option<Timestamp>,
    accepted: Vec<Timestamp>,
    /// The release that has failed, and how.
    failure: Option<(Timestamp, Failure)>,
    /// The release that has passed its trial.
    stable: Option<Timestamp>,
    /// The predecessor of the last good release, and when that replaced it.
    previous: Option<(Timestamp, Timestamp)>,
    /// Whether only the last good release has started on the volumes since a deployment began.
    pub(crate) has_untouched_volumes: bool,
}

/// What earlier versions did not store with the releases, but with the deployments, instances and runs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Situation {
    pub(crate) newest: Timestamp,
    pub(crate) is_run_once: bool,
    /// Whether all runs of a run-once app have succeeded.
    pub(crate) has_completed: bool,
    /// Whether a deployment has yet to replace the instances.
    pub(crate) is_rolling_out: bool,
    /// Whether no instance of the newest release was launched yet, and it may have to wait for a migration.
    pub(crate) is_waiting: bool,
    pub(crate) instances_before: u32,
}

impl Releases {
    /// Version 0.5 needs `has_untouched_volumes` instead of the release on each volume.
    pub(crate) fn write(&self, has_untouched_volumes: bool) -> Vec<u8> {
        let failure = self.failure().map(|failure| {
            let cause = CAUSES.iter().find(|(cause, _)| *cause == failure.cause).map(|(_, name)| name);
            json!({
                "configVersion": self.newest.millis(), "at": failure.at.millis(), "reason": failure.reason,
                "cause": cause,
            })
        });
        let previous = self.predecessor.zip(self.working).map(|(predecessor, working)| {
            json!({
                "configVersion": predecessor.release.millis(), "replacedAt": working.at.millis(),
                "succeededAt": predecessor.at.millis(),
            })
        });
        let watched_until = if let State::Watched(until) = self.state { until } else { None };
        // Version 0.5 would take a failed run for a release that has a last good version.
        let is_run = self.failure().is_some_and(|failure| failure.cause == Cause::Run);
        bytes(&json!({
            "newest": self.newest.millis(),
            "state": self.state_name(),
            "lastGood": self.working().map(Timestamp::millis),
            "succeededAt": self.succeeded_at().map(Timestamp::millis),
            "accepted": self.history.iter().map(|release| release.millis()).collect::<Value>(),
            "previous": previous,
            (if is_run { "failedRun" } else { "failure" }): failure,
            "stable": (self.state == State::Replacing).then(|| self.newest.millis()),
            "watchedUntil": watched_until.map(Timestamp::millis),
            "instancesBefore": self.instances_before,
            "untouchedVolumes": has_untouched_volumes,
        }))
    }
}

impl Record {
    pub(crate) fn read(bytes: &[u8]) -> Read<Self> {
        let value = parse(bytes)?;
        let stored = Stored::of(&value)?;
        let previous = stored.get("previous").map(Stored::of).transpose()?;
        let replacement = |previous: Stored<'_>| -> Read<_> {
            Ok((previous.need("configVersion", moment)?, previous.need("replacedAt", moment)?))
        };
        let mut record = Self {
            releases: None,
            last_good: stored.may("lastGood", moment)?,
            accepted: stored.each("accepted", |value| or_malformed(value, moment))?,
            failure: stored.get("failure").or_else(|| stored.get("failedRun")).map(read_failure).transpose()?,
            stable: stored.may("stable", moment)?,
            previous: previous.map(replacement).transpose()?,
            has_untouched_volumes: stored.may("untouchedVolumes", Value::as_bool)?.unwrap_or(false),
        };
        if let Some(newest) = stored.may("newest", moment)? {
            let success = |stored: Stored<'_>, release| -> Read<_> {
                Ok(Success { release, at: stored.need("succeededAt", moment)? })
            };
            let predecessor = previous.zip(record.previous).map(|(stored, (release, _))| success(stored, release));
            record.releases = Some(Releases {
                newest,
                state: record.read_state(stored)?,
                working: record.last_good.map(|release| success(stored, release)).transpose()?,
                predecessor: predecessor.transpose()?,
                history: record.accepted.clone(),
                instances_before: stored.need("instancesBefore", number)?,
                obstacle: None,
            });
        }
        Ok(record)
    }

    fn read_state(&self, stored: Stored<'_>) -> Read<State> {
        Ok(match (stored.need("state", Value::as_str)?, &self.failure) {
            ("waiting", _) => State::Waiting,
            ("trial", _) => State::Trial(Trial::default()),
            ("replacing", _) => State::Replacing,
            ("watched", _) => State::Watched(stored.may("watchedUntil", moment)?),
            ("done", _) => State::Done,
            ("failed", Some((_, failure))) => State::Failed(failure.clone()),
            _ => return Err(Malformed::Invalid("its state is unknown")),
        })
    }

    /// Versions before 0.4 stored no record. These releases have worked, the latest last.
    pub(crate) fn of_history(accepted: Vec<Timestamp>) -> Self {
        Self { last_good: accepted.last().copied(), accepted, ..Self::default() }
    }

    pub(crate) fn with_failure(self, release: Timestamp, at: Timestamp, reason: String) -> Self {
        Self { failure: Some((release, Failure { cause: Cause::Cancelled, at, reason })), ..self }
    }

    /// The stored releases, if they have a state for this one.
    pub(crate) fn releases_of(&self, newest: Timestamp) -> Option<&Releases> {
        self.releases.as_ref().filter(|releases| releases.newest == newest)
    }

    /// The releases of an app that is being removed. Only a rollback of that removal reads them.
    pub(crate) fn of_removed_app(self) -> Releases {
        let working = self.last_good.map(|release| Success { release, at: release });
        let earlier = Releases { working, history: self.accepted, ..Releases::new(Timestamp::default()) };
        self.releases.unwrap_or(earlier)
    }

    pub(crate) fn migrate(&self, situation: Situation) -> Releases {
        // Earlier versions only stored when a service replaced its predecessor. The deployment's time stands for others.
        let replaced_at = self.previous.filter(|_| !situation.is_run_once).map(|(_, replaced_at)| replaced_at);
        let last_good = if situation.has_completed { Some(situation.newest) } else { self.last_good };
        let mut history = self.accepted.clone();
        history.extend(last_good.filter(|release| situation.has_completed && !self.accepted.contains(release)));
        Releases {
            newest: situation.newest,
            state: self.migrated_state(situation),
            working: last_good.map(|release| Success { release, at: replaced_at.unwrap_or(release) }),
            predecessor: self.previous.map(|(release, _)| Success { release, at: release }),
            history,
            instances_before: situation.instances_before,
            obstacle: None,
        }
    }

    fn migrated_state(&self, situation: Situation) -> State {
        let newest = Some(situation.newest);
        if let Some((_, failure)) = self.failure.as_ref().filter(|(release, _)| *release == situation.newest) {
            return State::Failed(failure.clone());
        }
        if situation.has_completed {
            return State::Done;
        }
        if self.last_good == newest && !situation.is_run_once {
            return match self.previous {
                _ if situation.is_rolling_out => State::Replacing,
                Some((_, replaced_at)) => State::Watched(Some(replaced_at.after(WATCHED_FOR))),
                None => State::Done,
            };
        }
        if situation.is_waiting {
            return State::Waiting;
        }
        let needs_trial = self.stable != newest && (situation.is_rolling_out || self.last_good.is_none());
        if needs_trial { State::Trial(Trial::default()) } else { State::Replacing }
    }
}

fn read_failure(value: &Value) -> Read<(Timestamp, Failure)> {
    let stored = Stored::of(value)?;
    let cause = stored.may("cause", |value| CAUSES.iter().find(|(_, name)| value == name).map(|(cause, _)| *cause))?;
    let failure = Failure {
        cause: cause.unwrap_or(Cause::Cancelled),
        at: stored.need("at", moment)?,
        reason: stored.need("reason", text)?,
    };
    Ok((stored.need("configVersion", moment)?, failure))
}
