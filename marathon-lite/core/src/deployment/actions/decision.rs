//! The result of a decision: kills, launches, and whether the action is finished.

use crate::deployment::{Canary, Room};
use proto_types::TaskId;

/// What is to be done now for one app or pod in a deployment, seen from its instances alone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// Instances that get the goal to be stopped.
    pub kill: Kill,
    /// How many instances of the wanted version are to be launched beyond those that there are: what the launch queue
    /// shows as `count`. It is not added to what it said before.
    pub launch: u32,
    /// The same for the working release, during an upgrade.
    pub launch_old: u32,
    pub outcome: Outcome,
    /// How much work is left: instances that are not as they shall be. Less than ever before means progress.
    pub remaining: u32,
    /// How far the careful steps are, to be remembered.
    pub canary: Canary,
    /// Whether old instances may end before new ones are there.
    pub room: Room,
}

/// Which instances are to be killed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kill {
    These(Vec<TaskId>),
    /// So many, whichever the app's kill selection and constraints choose.
    Any(u32),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It is. What the decision says beside that is still to be done.
    Finished,
    /// It is not: what is waited for, in words with numbers.
    Waiting(String),
}

impl Decision {
    /// Nothing is to be done, now and later.
    #[must_use]
    pub fn finished() -> Self {
        Self {
            kill: Kill::These(Vec::new()),
            launch: 0,
            launch_old: 0,
            outcome: Outcome::Finished,
            remaining: 0,
            canary: Canary::default(),
            room: Room::Enough,
        }
    }

    /// The same for now, but nobody is killed yet.
    #[must_use]
    pub fn without_kills(self) -> Self {
        let kills = match &self.kill {
            Kill::These(these) => !these.is_empty(),
            Kill::Any(count) => *count > 0,
        };
        let outcome = if kills && self.is_finished() {
            Outcome::Waiting("waiting for the status of the existing instances".to_owned())
        } else {
            self.outcome
        };
        Self { kill: Kill::These(Vec::new()), outcome, room: Room::Enough, ..self }
    }

    /// The same, but the action stays open.
    #[must_use]
    pub fn unfinished(self, why: &str) -> Self {
        if self.is_finished() { Self { outcome: Outcome::Waiting(why.to_owned()), ..self } } else { self }
    }

    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.outcome == Outcome::Finished
    }
}
