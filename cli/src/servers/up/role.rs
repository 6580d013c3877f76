//! The processes of a cluster.

use std::fmt;

/// A process of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A server of the ensemble that elects masters, by its number from 0.
    ZooKeeper(usize),
    /// A master, likewise.
    Master(usize),
    /// An agent, likewise.
    Agent(usize),
    Marathon,
    Batch,
    /// The Docker front.
    Docker,
    /// haproxy-gen, with HAProxy below it.
    HaproxyGen,
    /// The haproxy-gen for stable addresses. The agents share it, because they share the machine.
    VipProxy,
    Dns,
}

impl Role {
    /// The same role on a control machine, if it has stored state.
    pub(super) const fn with_state(self) -> Option<control::Role> {
        match self {
            Self::Master(_) => Some(control::Role::Master),
            Self::Marathon => Some(control::Role::Marathon),
            Self::Batch => Some(control::Role::Batch),
            Self::Docker => Some(control::Role::Docker),
            _ => None,
        }
    }

    /// Whether the cluster is of use without it.
    pub(super) fn is_extra(self) -> bool {
        matches!(self, Self::Docker | Self::HaproxyGen | Self::VipProxy | Self::Dns)
    }
}

/// Its name, which its log and its directory have too.
impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ZooKeeper(index) => write!(f, "zookeeper{}", index + 1),
            Self::Master(0) => f.write_str("master"),
            Self::Master(index) => write!(f, "master{}", index + 1),
            Self::Agent(index) => write!(f, "agent{}", index + 1),
            Self::Marathon => f.write_str("marathon"),
            Self::Batch => f.write_str("batch"),
            Self::Docker => f.write_str("docker"),
            Self::HaproxyGen => f.write_str("haproxy-gen"),
            Self::VipProxy => f.write_str("vip-proxy"),
            Self::Dns => f.write_str("dns"),
        }
    }
}
