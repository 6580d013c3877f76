//! The kinds of faults, and their names in options and records.

use std::{collections::BTreeSet, fmt, str::FromStr};

macro_rules! kinds {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// The kinds of faults, as they are switched on.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum FaultKind {
            $($(#[$doc])* $variant,)*
        }

        impl FaultKind {
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }
        }
    };
}

kinds! {
    /// Messages are late, connections break, calls are lost and doubled.
    Network = "network",
    /// Masters die.
    Master = "master",
    /// Masters stall.
    Stall = "stall",
    /// Leaders are deposed without knowing it.
    Depose = "depose",
    /// Sessions end without a word.
    Session = "session",
    /// Masters are cut off from ZooKeeper, or from everybody else.
    Partition = "partition",
    /// ZooKeeper's servers die, and its answers are lost.
    Ensemble = "ensemble",
    /// Writes fail.
    Log = "log",
    /// Wall clocks jump.
    Clock = "clock",
    /// Agent processes die.
    Agent = "agent",
    /// Machines are started anew.
    Reboot = "reboot",
    /// Agents are cut off.
    Cut = "cut",
    /// Many agents are cut off at once.
    Mass = "mass",
    /// Executors die.
    Executor = "executor",
    /// Schedulers die and are replaced.
    Scheduler = "scheduler",
    /// Schedulers are cut off, and others take over meanwhile.
    Takeover = "takeover",
    /// Schedulers die for good.
    Lost = "lost",
    /// Disks are slow.
    Disk = "disk",
    /// Operators take agents out of use and back, and give some up.
    Operator = "operator",
    /// The leaders of frameworks with a store die or are replaced, also in the middle of a write.
    Failover = "failover",
    /// haproxy-gen crashes or loses its event stream, and HAProxy restarts.
    Balancer = "balancer",
    /// Operators drain agents without a deadline. The last two agents always stay in use.
    Drain = "drain",
    /// Agents restart with other addresses.
    Address = "address",
    /// The store of marathon-lite, the batch framework or the Docker front is restored from a backup.
    Restore = "restore",
    /// A single master's registry is restored together with all stores, unless other faults remove agents or frameworks.
    RegistryRestore = "registry-restore",
    /// Machines fail every launch for a while. Their running tasks stay.
    Launch = "launch",
    /// The schedulers of named frameworks crash, lose power, stall, are cut off and are updated.
    Standby = "standby",
    /// All masters and the batch framework are away for longer than the time limits of jobs.
    Outage = "outage",
}

impl FaultKind {
    /// The kinds that end no task by themselves.
    pub const GENTLE: [Self; 6] =
        [Self::Network, Self::Master, Self::Failover, Self::Balancer, Self::Drain, Self::Address];
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// The text names no kind of fault.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is no kind of fault; there are all, gentle, none, {names}", names = FaultKind::ALL.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(", "))]
pub struct UnknownFault(String);

impl FromStr for FaultKind {
    type Err = UnknownFault;

    fn from_str(text: &str) -> Result<Self, UnknownFault> {
        Self::ALL.iter().copied().find(|kind| kind.name() == text).ok_or_else(|| UnknownFault(text.to_owned()))
    }
}

/// Reads a list of kinds: `all`, `gentle`, `none`, or names with commas between.
pub fn parse_kinds(text: &str) -> Result<BTreeSet<FaultKind>, UnknownFault> {
    match text {
        "all" => Ok(FaultKind::ALL.iter().copied().collect()),
        "gentle" => Ok(FaultKind::GENTLE.into()),
        "none" | "" => Ok(BTreeSet::new()),
        names => names.split(',').map(str::parse).collect(),
    }
}

/// A list of kinds as [`parse_kinds`] reads it.
#[must_use]
pub fn print_kinds(kinds: &BTreeSet<FaultKind>) -> String {
    if kinds.len() == FaultKind::ALL.len() {
        return "all".to_owned();
    }
    if kinds.is_empty() {
        return "none".to_owned();
    }
    kinds.iter().map(|kind| kind.name()).collect::<Vec<_>>().join(",")
}
