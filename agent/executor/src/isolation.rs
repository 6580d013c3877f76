//! What keeps tasks apart on this machine.

use crate::cgroup::{self, CGROUPS, Hierarchy};
use proffer_client::exit::chain;
use std::{fmt, path::Path, str::FromStr};

/// The environment variable by which an agent tells its executors what to use.
pub const ISOLATION: &str = "PROFFER_ISOLATION";

/// The environment variable by which an agent tells its executors the parent cgroup for containers.
pub const CONTAINER_CGROUP: &str = "PROFFER_CONTAINER_CGROUP";

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Choice {
    /// Cgroups where they may be made, else none.
    #[default]
    Auto,
    /// Sessions and process groups alone.
    Posix,
    /// Cgroups, or the agent does not start.
    Cgroups,
}

/// What is in force.
#[derive(Debug, Clone)]
pub enum Isolation {
    /// Sessions and process groups alone: nothing limits what a task uses.
    Posix,
    Cgroups(Hierarchy),
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0:?} is not an isolation mode; use auto, posix or cgroups")]
    Choice(String),
    #[error("cgroups cannot be used: {}; run the agent as root, or use --isolation posix", chain(.0))]
    Cgroups(cgroup::Error),
}

impl FromStr for Choice {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        match text {
            "auto" => Ok(Self::Auto),
            "posix" => Ok(Self::Posix),
            "cgroups" => Ok(Self::Cgroups),
            other => Err(Error::Choice(other.to_owned())),
        }
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Auto => "auto",
            Self::Posix => "posix",
            Self::Cgroups => "cgroups",
        })
    }
}

impl Isolation {
    pub fn detect(choice: Choice) -> Result<Self, Error> {
        let root = Path::new(CGROUPS);
        match (choice, choice == Choice::Posix) {
            (_, true) => Ok(Self::Posix),
            (_, false) => match Hierarchy::find(root) {
                Ok(hierarchy) => Ok(Self::Cgroups(hierarchy)),
                Err(why) if choice == Choice::Cgroups => Err(Error::Cgroups(why)),
                Err(why) => {
                    tracing::warn!(
                        why = chain(&why),
                        "tasks have no cpu and memory limits, because cgroups cannot be used"
                    );
                    Ok(Self::Posix)
                }
            },
        }
    }

    #[must_use]
    pub const fn hierarchy(&self) -> Option<&Hierarchy> {
        match self {
            Self::Posix => None,
            Self::Cgroups(hierarchy) => Some(hierarchy),
        }
    }

    /// What executors are told, so that they use what the agent announced.
    #[must_use]
    pub fn choice(&self) -> Choice {
        match self {
            Self::Posix => Choice::Posix,
            Self::Cgroups(_) => Choice::Cgroups,
        }
    }
}

impl fmt::Display for Isolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Posix => f.write_str("posix: sessions and process groups, without cpu or memory limits"),
            Self::Cgroups(hierarchy) => hierarchy.fmt(f),
        }
    }
}
