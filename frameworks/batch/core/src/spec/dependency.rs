//! What a job waits for.

use crate::JobId;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, str::FromStr};

/// What must have become of another job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// All of it has begun, or will never.
    Begun,
    /// It is over.
    Over,
    /// All of it succeeded.
    Succeeded,
    /// It is over, and not all of it succeeded.
    Failed,
    /// Of two arrays, the element of the same index succeeded.
    Corresponding,
}

/// One job that another waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dependency {
    /// Which job.
    pub job: JobId,
    /// What must have become of it.
    pub condition: Condition,
}

/// All that a job waits for, written as Slurm's users write it: `afterok:12:13,afterany:14` or `singleton`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Dependencies {
    /// Every one of these.
    pub jobs: Vec<Dependency>,
    /// All earlier jobs of the same user and name.
    pub singleton: bool,
}

/// Why a text is no dependency.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is no dependency; write such as afterok:12, afterany:12:13, afternotok:12, aftercorr:12, after:12 or singleton"
)]
pub struct InvalidDependency(pub String);

impl Condition {
    const ALL: [Self; 5] = [Self::Begun, Self::Over, Self::Succeeded, Self::Failed, Self::Corresponding];

    /// The word for it.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Begun => "after",
            Self::Over => "afterany",
            Self::Succeeded => "afterok",
            Self::Failed => "afternotok",
            Self::Corresponding => "aftercorr",
        }
    }
}

impl Dependencies {
    /// The jobs that are named with `aftercorr`.
    pub(crate) fn counterparts(&self) -> BTreeSet<JobId> {
        self.jobs.iter().filter(|one| one.condition == Condition::Corresponding).map(|one| one.job).collect()
    }

    /// Whether nothing is waited for.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty() && !self.singleton
    }
}

impl FromStr for Dependencies {
    type Err = InvalidDependency;

    fn from_str(text: &str) -> Result<Self, InvalidDependency> {
        let mut dependencies = Self::default();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let wrong = || InvalidDependency(part.to_owned());
            if part == "singleton" {
                dependencies.singleton = true;
                continue;
            }
            let (word, jobs) = part.split_once(':').ok_or_else(wrong)?;
            let condition = Condition::ALL.into_iter().find(|one| one.name() == word).ok_or_else(wrong)?;
            for job in jobs.split(':') {
                let job = job.parse().map_err(|_| wrong())?;
                dependencies.jobs.push(Dependency { condition, job });
            }
        }
        Ok(dependencies)
    }
}

impl TryFrom<String> for Dependencies {
    type Error = InvalidDependency;

    fn try_from(text: String) -> Result<Self, InvalidDependency> {
        text.parse()
    }
}

impl From<Dependencies> for String {
    fn from(dependencies: Dependencies) -> Self {
        dependencies.to_string()
    }
}

impl fmt::Display for Dependencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let jobs = self.jobs.iter().map(|one| format!("{}:{}", one.condition.name(), one.job));
        let all: Vec<String> = jobs.chain(self.singleton.then(|| "singleton".to_owned())).collect();
        f.write_str(&all.join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_read_as_they_are_written() {
        let read: Dependencies = "afterok:1:2, afterany:3,singleton".parse().unwrap();
        assert_eq!(read.to_string(), "afterok:1,afterok:2,afterany:3,singleton");
        assert!("".parse::<Dependencies>().unwrap().is_empty());
        for wrong in ["1", "afterok", "afterok:", "afterok:x", "before:1", "afterok:1?afterok:2"] {
            assert!(wrong.parse::<Dependencies>().is_err(), "{wrong}");
        }
    }
}
