//! The types of records and queries.

use super::Name;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    A,
    Aaaa,
    Srv,
    Any,
    /// Something that no name here has.
    Other,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Record {
    A(Ipv4Addr),
    Aaaa(Ipv6Addr),
    /// A port; all have the priority 0 and the weight 1.
    Srv {
        port: u16,
        /// The name that has its address.
        target: Name,
    },
}

impl Record {
    pub(crate) fn address(address: IpAddr) -> Self {
        match address {
            IpAddr::V4(address) => Self::A(address),
            IpAddr::V6(address) => Self::Aaaa(address),
        }
    }

    #[must_use]
    pub fn ip(&self) -> Option<IpAddr> {
        match self {
            Self::A(address) => Some((*address).into()),
            Self::Aaaa(address) => Some((*address).into()),
            Self::Srv { .. } => None,
        }
    }

    #[must_use]
    pub fn is(&self, kind: Kind) -> bool {
        matches!(
            (self, kind),
            (_, Kind::Any) | (Self::A(_), Kind::A) | (Self::Aaaa(_), Kind::Aaaa) | (Self::Srv { .. }, Kind::Srv)
        )
    }
}
