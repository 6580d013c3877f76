//! What a job waits for.

use crate::JobId;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeSet, fmt, str::FromStr};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// All of it has begun, or will never.
    After,
    AfterAny,
    AfterOk,
    /// It is over, and not all of it succeeded.
    AfterNotOk,
    /// Of two arrays, the element of the same index succeeded.
    AfterCorr,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dependency {
    pub job: JobId,
    /// Only this element of its array. Default: the whole job.
    pub index: Option<u32>,
    pub condition: Condition,
    /// With `after`: the minutes that must have passed since its start.
    pub delay_minutes: u32,
}

impl Dependency {
    #[must_use]
    pub const fn on(job: JobId, condition: Condition) -> Self {
        Self { job, index: None, condition, delay_minutes: 0 }
    }

    /// Reads `12`, `12_3`, `12_*` or `12+5`.
    fn read(condition: Condition, text: &str) -> Option<Self> {
        let (text, delay) = text.split_once('+').filter(|_| condition == Condition::After).unwrap_or((text, "0"));
        let (job, index) = text.split_once('_').unwrap_or((text, "*"));
        let index = if index == "*" { None } else { Some(index.parse().ok()?) };
        Some(Self { job: job.parse().ok()?, index, condition, delay_minutes: delay.parse().ok()? })
    }

    /// The job or element that it names: `12` or `12_3`.
    pub fn target(&self) -> String {
        self.index.map_or_else(|| self.job.to_string(), |index| format!("{}_{index}", self.job))
    }
}

impl fmt::Display for Dependency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.condition.name(), self.target())?;
        if self.delay_minutes > 0 { write!(f, "+{}", self.delay_minutes) } else { Ok(()) }
    }
}

/// All that a job waits for, written as Slurm's users write it: `afterok:12:13,afterany:14` or `singleton`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Dependencies {
    /// Every one of these.
    pub jobs: Vec<Dependency>,
    /// All earlier jobs of the same user and name.
    pub singleton: bool,
    /// Whether one of `jobs` is enough. They are then separated by `?`.
    pub any: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a valid dependency; examples: afterok:12, afterany:12:13, afternotok:12, aftercorr:12, after:12 or \
     singleton"
)]
pub struct InvalidDependency(pub String);

impl Condition {
    const ALL: [Self; 5] = [Self::After, Self::AfterAny, Self::AfterOk, Self::AfterNotOk, Self::AfterCorr];

    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::After => "after",
            Self::AfterAny => "afterany",
            Self::AfterOk => "afterok",
            Self::AfterNotOk => "afternotok",
            Self::AfterCorr => "aftercorr",
        }
    }
}

impl Dependencies {
    /// The jobs that are named with `aftercorr`.
    pub fn aftercorr_jobs(&self) -> BTreeSet<JobId> {
        self.jobs.iter().filter(|one| one.condition == Condition::AfterCorr).map(|one| one.job).collect()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.jobs.is_empty() && !self.singleton
    }
}

impl FromStr for Dependencies {
    type Err = InvalidDependency;

    fn from_str(text: &str) -> Result<Self, InvalidDependency> {
        let mut dependencies = Self { any: text.contains('?'), ..Self::default() };
        for part in text.split(if dependencies.any { '?' } else { ',' }).map(str::trim).filter(|part| !part.is_empty())
        {
            let wrong = || InvalidDependency(part.to_owned());
            if part.eq_ignore_ascii_case("singleton") {
                dependencies.singleton = true;
                continue;
            }
            let (word, jobs) = part.split_once(':').unwrap_or((Condition::AfterAny.name(), part));
            let condition =
                Condition::ALL.into_iter().find(|one| one.name().eq_ignore_ascii_case(word)).ok_or_else(wrong)?;
            for job in jobs.split(':') {
                dependencies.jobs.push(Dependency::read(condition, job).ok_or_else(wrong)?);
            }
        }
        Ok(dependencies)
    }
}

string_conversions!(Dependencies);

impl fmt::Display for Dependencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let jobs = self.jobs.iter().map(ToString::to_string);
        let all: Vec<String> = jobs.chain(self.singleton.then(|| "singleton".to_owned())).collect();
        f.write_str(&all.join(if self.any { "?" } else { "," }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dependencies_are_read_as_they_are_written() {
        let read: Dependencies = "afterok:1:2, afterany:3,singleton".parse().unwrap();
        assert_eq!(read.to_string(), "afterok:1,afterok:2,afterany:3,singleton");
        let read: Dependencies = "after:1+5?afterok:2_3:4_*?7".parse().unwrap();
        assert_eq!(read.to_string(), "after:1+5?afterok:2_3?afterok:4?afterany:7");
        assert!("".parse::<Dependencies>().unwrap().is_empty());
        for wrong in ["afterok:1+5", "afterok", "afterok:", "afterok:x", "before:1", "afterok:1?afterok:2,after:3"] {
            assert!(wrong.parse::<Dependencies>().is_err(), "{wrong}");
        }
    }
}
