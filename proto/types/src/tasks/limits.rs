//! How much CPU and memory a task may use above the resources that it requests.

use crate::{ResourceName, Scalar, TaskInfo, old_forms};
use std::{fmt, str::FromStr};

/// The label that earlier releases used for [`TaskInfo::limits`]. Its value looks like `cpus:2;mem:unlimited`.
pub const LIMITS: &str = "proffer.limits";

/// The most that a task may use of one resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Limit {
    /// This many cpus, or this many MiB of memory.
    Amount(Scalar),
    /// The task may use as much of the resource as is idle on the machine.
    Unlimited,
}

/// The most CPU and memory that a task may use. Offers and quotas ignore these limits, and count only the resources
/// that the task requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ResourceLimits {
    /// The limit on cpus. With `None`, the task may use all idle cpus.
    pub cpus: Option<Limit>,
    /// The limit on memory. With `None`, the task may use only the `mem` that it requests.
    pub mem: Option<Limit>,
}

/// Why a task's limits are invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidLimits {
    /// The text is malformed.
    #[error("{0:?} is not of the form cpus:2;mem:unlimited, with amounts above 0")]
    Malformed(String),
    /// A limit is lower than the amount that the task requests, or the memory limit is below 1 MiB.
    #[error("the limit of {name} is {limit}, but the task needs {least}; raise the limit")]
    TooLow {
        /// The resource's name, `cpus` or `mem`.
        name: &'static str,
        /// The limit.
        limit: Scalar,
        /// The lowest valid limit.
        least: Scalar,
    },
}

impl Limit {
    /// The limit's amount, or `None` if it is unlimited.
    #[must_use]
    pub const fn amount(self) -> Option<Scalar> {
        match self {
            Self::Amount(amount) => Some(amount),
            Self::Unlimited => None,
        }
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Amount(amount) => amount.fmt(f),
            Self::Unlimited => f.pad("unlimited"),
        }
    }
}

impl ResourceLimits {
    /// Limits for cpus and for memory.
    #[must_use]
    pub const fn new(cpus: Option<Limit>, mem: Option<Limit>) -> Self {
        Self { cpus, mem }
    }

    /// Whether neither limit is set.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.cpus.is_none() && self.mem.is_none()
    }

    /// Checks that the limits are not below the cpus and memory that a task requests.
    ///
    /// # Errors
    /// A limit is too low.
    pub fn check(&self, cpus: Scalar, mem: Scalar) -> Result<(), InvalidLimits> {
        let lowest =
            [("cpus", self.cpus, cpus.max(Scalar::from_milli(1))), ("mem", self.mem, mem.max(Scalar::from_units(1)))];
        for (name, limit, least) in lowest {
            if let Some(limit) = limit.and_then(Limit::amount).filter(|limit| *limit < least) {
                return Err(InvalidLimits::TooLow { name, limit, least });
            }
        }
        Ok(())
    }
}

impl FromStr for ResourceLimits {
    type Err = InvalidLimits;

    fn from_str(text: &str) -> Result<Self, InvalidLimits> {
        let malformed = || InvalidLimits::Malformed(text.to_owned());
        let mut limits = Self::default();
        for part in text.to_ascii_lowercase().split(';').filter(|part| !part.trim().is_empty()) {
            let (name, value) = part.split_once(':').ok_or_else(malformed)?;
            let limit = match value.trim() {
                "unlimited" => Limit::Unlimited,
                amount => {
                    Limit::Amount(amount.parse().ok().filter(|amount| *amount > Scalar::ZERO).ok_or_else(malformed)?)
                }
            };
            match name.trim() {
                "cpus" if limits.cpus.is_none() => limits.cpus = Some(limit),
                "mem" if limits.mem.is_none() => limits.mem = Some(limit),
                _ => return Err(malformed()),
            }
        }
        Ok(limits)
    }
}

impl fmt::Display for ResourceLimits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.cpus, self.mem) {
            (Some(cpus), Some(mem)) => write!(f, "cpus:{cpus};mem:{mem}"),
            (Some(cpus), None) => write!(f, "cpus:{cpus}"),
            (None, Some(mem)) => write!(f, "mem:{mem}"),
            (None, None) => Ok(()),
        }
    }
}

impl TaskInfo {
    /// The task's CPU and memory limits, which may be higher than the resources that the task requests.
    ///
    /// # Errors
    /// The task's label [`LIMITS`] is malformed, or a limit is below the task's resources.
    pub fn limits(&self) -> Result<ResourceLimits, InvalidLimits> {
        let limits =
            if self.options.limits.is_empty() { old_forms::limits(&self.labels)? } else { self.options.limits };
        limits.check(self.resources.scalar(&ResourceName::Cpus), self.resources.scalar(&ResourceName::Mem))?;
        Ok(limits)
    }

    /// Sets [`Self::limits`].
    pub fn set_limits(&mut self, limits: ResourceLimits) {
        self.options.limits = limits;
    }

    /// The most cpus that the task may use, or `None` if the task may use all idle cpus. Invalid limits are ignored.
    #[must_use]
    pub fn cpu_limit(&self) -> Option<Scalar> {
        self.limits().ok()?.cpus?.amount()
    }

    /// The most memory that the task may use in MiB, or `None` for unlimited. The default is the `mem` that the task
    /// requests.
    #[must_use]
    pub fn memory_limit(&self) -> Option<Scalar> {
        let requested = Limit::Amount(self.resources.scalar(&ResourceName::Mem));
        self.limits().unwrap_or_default().mem.unwrap_or(requested).amount().filter(|amount| *amount > Scalar::ZERO)
    }

    /// Whether the task's memory limit is higher than its requested memory. Such tasks are killed first if the machine
    /// runs out of memory.
    #[must_use]
    pub fn may_exceed_memory(&self) -> bool {
        let limit = self.limits().unwrap_or_default().mem;
        limit.is_some_and(|limit| limit != Limit::Amount(self.resources.scalar(&ResourceName::Mem)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{KillPolicy, TaskId, task::Command};
    use proptest::prelude::*;

    fn task(limits: &str) -> TaskInfo {
        let mut labels = [(LIMITS.to_owned(), limits.to_owned())].into();
        let options = old_forms::take(&mut labels, &mut [].into());
        TaskInfo {
            id: TaskId::new("t").unwrap(),
            name: String::new(),
            resources: "cpus:0.5;mem:64".parse().unwrap(),
            command: Command::default(),
            container: None,
            health_check: None,
            kill_policy: KillPolicy::default(),
            max_completion_time: None,
            labels,
            data: Vec::new(),
            discovery: None,
            options,
        }
    }

    #[test]
    fn limits_replace_the_request_unless_they_are_invalid() {
        let cases = [
            ("", None, Some(64), false),
            ("cpus:2", Some(2), Some(64), false),
            ("mem:64", None, Some(64), false),
            (" MEM: 256; cpus:unlimited;", None, Some(256), true),
            ("cpus:1;mem:unlimited", Some(1), None, true),
            ("cpus:1;mem:32", None, Some(64), false),
        ];
        for (text, cpus, mem, may_exceed) in cases {
            let task = task(text);
            let [cpus, mem] = [cpus, mem].map(|units| units.map(Scalar::from_units));
            assert_eq!((task.cpu_limit(), task.memory_limit(), task.may_exceed_memory()), (cpus, mem, may_exceed));
        }
    }

    #[test]
    fn invalid_limits_are_explained() {
        let low = task("cpus:0.25").limits().unwrap_err().to_string();
        assert_eq!(low, "the limit of cpus is 0.25, but the task needs 0.5; raise the limit");
        for text in ["cpus", "cpus:0", "cpus:-1", "disk:5", "mem:100;mem:200", "mem:much"] {
            assert_eq!(task(text).limits(), Err(InvalidLimits::Malformed(text.to_owned())));
        }
    }

    #[test]
    fn agents_that_would_ignore_limits_get_no_such_task() {
        assert_eq!([4, 5].map(|format| task("mem:128").unreadable(format, false).is_some()), [true, false]);
    }

    proptest! {
        #[test]
        fn limits_round_trip_through_text(text in "((cpus|mem|.):(unlimited|[0-9.]{0,6}|.);?){0,3}") {
            if let Ok(limits) = text.parse::<ResourceLimits>() {
                prop_assert_eq!(limits.to_string().parse::<ResourceLimits>(), Ok(limits));
            }
        }
    }
}
