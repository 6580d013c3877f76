//! The programs of the shop. A task's command says which one it is, so the evidence does not rely on marathon-lite.

use crate::cluster::Task;
use marathon_lite_core::{app::PathId, instances::app_of};
use proto_types::TaskId;
use std::fmt;

/// The value of the secret with which the web app crashes.
pub(super) const WRONG_PASSWORD: &str = "wrong";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Part {
    Database,
    Migration,
    Web,
    /// A second app, which takes the path `/api` from the web app.
    Api,
}

/// How a version of a program behaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Quality {
    Good,
    /// It fails at once.
    Crashing,
    /// It runs, but never passes a health check. A migration never ends.
    Hanging,
    /// It passes its trial, and then fails.
    CrashingLate,
    /// It fails before the program starts, as with a missing image.
    Unstartable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Program {
    pub(super) part: Part,
    /// Later code has a higher number.
    pub(super) version: u32,
    pub(super) quality: Quality,
}

/// The program of an app, with the values of its secret and its configuration file.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Release {
    pub(super) app: PathId,
    pub(super) program: Program,
    pub(super) password: String,
    pub(super) code: String,
}

impl Part {
    pub(super) const ALL: [Self; 4] = [Self::Database, Self::Migration, Self::Web, Self::Api];

    const fn name(self) -> &'static str {
        match self {
            Self::Database => "database",
            Self::Migration => "migration",
            Self::Web => "web",
            Self::Api => "api",
        }
    }
}

impl Quality {
    const ALL: [Self; 5] = [Self::Good, Self::Crashing, Self::Hanging, Self::CrashingLate, Self::Unstartable];

    /// The test's cluster never starts a command that contains `unstartable`.
    const fn name(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Crashing => "crashing",
            Self::Hanging => "hanging",
            Self::CrashingLate => "late",
            Self::Unstartable => "unstartable",
        }
    }
}

impl Program {
    pub(super) fn parse(command: &str) -> Self {
        let words: Vec<&str> = command.split_whitespace().collect();
        Self {
            part: Part::ALL.into_iter().find(|part| part.name() == words[0]).unwrap(),
            version: words[1].parse().unwrap(),
            quality: Quality::ALL.into_iter().find(|quality| quality.name() == words[2]).unwrap(),
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.part.name(), self.version, self.quality.name())
    }
}

impl fmt::Debug for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {}", self.program, self.password, self.code)
    }
}

impl Release {
    pub(super) fn of(id: &TaskId, task: &Task) -> Self {
        let password = task.environment.get("PASSWORD").cloned().unwrap_or_default();
        let code = task.environment.get("CODE").cloned().unwrap_or_default();
        Self { app: app_of(id).unwrap(), program: Program::parse(&task.command), password, code }
    }

    /// How it behaves with its password.
    pub(super) fn quality(&self) -> Quality {
        if self.program.part == Part::Web && self.password.starts_with(WRONG_PASSWORD) {
            Quality::Crashing
        } else {
            self.program.quality
        }
    }
}
