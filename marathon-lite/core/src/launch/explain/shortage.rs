//! The resources or constraints that make an offer unusable, with numbers.

use crate::{
    app::{Constraint, Timestamp},
    launch::RejectReason,
    run_spec::RunSpec,
};
use proto_types::{ConditionKind, ResourceName, Scalar, resources::Ranges, wording::count};
use std::fmt::Write as _;

/// One thing that an offer lacks for one app.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shortage {
    /// It has nothing that the app may use.
    Role,
    /// A constraint does not hold.
    Constraint {
        /// Which of the app's constraints, from 0.
        index: usize,
        /// What the agent has there.
        found: Option<String>,
    },
    /// It would do, but another agent is better, and is waited for.
    BetterElsewhere,
    /// The app's data is elsewhere, and waited for.
    Reservation,
    /// Its agent goes into maintenance.
    Maintenance { from: Timestamp },
    /// A condition of its agent affects the app.
    Condition(ConditionKind),
    /// There is too little of something.
    Amount { name: ResourceName, needed: Scalar, free: Scalar },
    /// There are too few ports.
    Ports { needed: u64, free: u64 },
    /// A port that has to be this one is taken.
    PortTaken(u16),
    /// A port that has to be this one was never seen among the agent's ports.
    NoSuchPort {
        port: u16,
        /// The ports that were seen there, free or used.
        ports: Ranges,
    },
    /// Its agent has graphics processors, which the app does not use.
    Scarce,
}

impl Shortage {
    /// The reason, as Marathon names it.
    #[must_use]
    pub const fn reason(&self) -> RejectReason {
        match self {
            Self::Role => RejectReason::UnfulfilledRole,
            Self::Constraint { .. } | Self::BetterElsewhere => RejectReason::UnfulfilledConstraint,
            Self::Reservation => RejectReason::NoCorrespondingReservationFound,
            Self::Maintenance { .. } | Self::Condition(_) => RejectReason::AgentMaintenance,
            Self::Amount { name, .. } => match name {
                ResourceName::Mem => RejectReason::InsufficientMemory,
                ResourceName::Disk => RejectReason::InsufficientDisk,
                ResourceName::Gpus => RejectReason::InsufficientGpus,
                ResourceName::Cpus | ResourceName::Ports | ResourceName::Custom(_) => RejectReason::InsufficientCpus,
            },
            Self::Ports { .. } | Self::PortTaken(_) | Self::NoSuchPort { .. } => RejectReason::InsufficientPorts,
            Self::Scarce => RejectReason::DeclinedScarceResources,
        }
    }

    /// In words: `needs 4 cpus, 2 are free`.
    #[must_use]
    pub fn words(&self, spec: &RunSpec) -> String {
        match self {
            Self::Role => "has nothing for the accepted resource roles".to_owned(),
            Self::Constraint { index, found } => {
                let constraint = spec.constraints().get(*index).map_or_else(String::new, constraint_text);
                match found {
                    Some(found) => format!("constraint {constraint} is not met by '{found}'"),
                    None => format!("constraint {constraint} is not met: the agent has no such attribute"),
                }
            }
            Self::BetterElsewhere => {
                "fits, but the app waits for an agent that matches its constraints better".to_owned()
            }
            Self::Reservation => "fits, but the app's volume is on another agent or is still being created".to_owned(),
            Self::Maintenance { from } => format!("its agent goes into maintenance at {from}"),
            Self::Condition(kind) => format!("its agent {}", kind.title()),
            Self::Amount { name, needed, free } => {
                let is = if free.milli() == 1000 { "is" } else { "are" };
                format!("needs {}, {free} {is} free", amount(name, *needed))
            }
            Self::Ports { needed, free } => {
                let is = if *free == 1 { "is" } else { "are" };
                format!("needs {}, {free} {is} free", count(*needed, "port"))
            }
            Self::PortTaken(port) => format!("needs port {port}, which is not free"),
            Self::NoSuchPort { port, ports } => {
                format!("needs port {port}, which the agent does not offer; it offers {}", some_ports(ports))
            }
            Self::Scarce => "its agent has GPUs and is kept for apps that need GPUs".to_owned(),
        }
    }
}

/// `4 cpus`, `128 MiB of memory`.
pub(crate) fn amount(name: &ResourceName, amount: Scalar) -> String {
    match name {
        ResourceName::Mem => format!("{amount} MiB of memory"),
        ResourceName::Disk => format!("{amount} MiB of disk"),
        ResourceName::Cpus if amount.milli() == 1000 => "1 cpu".to_owned(),
        ResourceName::Gpus if amount.milli() == 1000 => "1 gpu".to_owned(),
        other => format!("{amount} {other}"),
    }
}

/// `2 cpus and 128 MiB of memory`.
pub(crate) fn describe_amounts<'a>(amounts: impl Iterator<Item = &'a (ResourceName, Scalar)>) -> String {
    amounts.map(|(name, value)| amount(name, *value)).collect::<Vec<_>>().join(" and ")
}

/// How many ranges of ports a text names.
const RANGES_MAX: usize = 3;

/// `31000-31099`, `80, 443, 31000-31099, ...`; `no ports`.
pub(crate) fn some_ports(ports: &Ranges) -> String {
    let range = |(first, last): (u64, u64)| {
        if first == last { first.to_string() } else { format!("{first}-{last}") }
    };
    let mut named: Vec<String> = ports.iter().take(RANGES_MAX).map(range).collect();
    if ports.iter().nth(RANGES_MAX).is_some() {
        named.push("...".to_owned());
    }
    if named.is_empty() { "no ports".to_owned() } else { named.join(", ") }
}

/// A constraint as users write it: `[rack, LIKE, a.*]`.
pub(crate) fn constraint_text(constraint: &Constraint) -> String {
    let mut text = format!("[{}, {}", constraint.field, constraint.operator.name());
    if let Some(value) = &constraint.value {
        let _ = write!(text, ", {value}");
    }
    text.push(']');
    text
}
