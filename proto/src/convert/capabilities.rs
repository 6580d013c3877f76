//! Converts lists of capabilities.

use crate::v1;
use proto_types::capabilities::{Capabilities, Capability};

/// Ignores the capabilities of later releases.
pub(crate) fn from_wire(wire: &[i32]) -> Capabilities {
    Capability::ALL.iter().copied().filter(|capability| wire.contains(&number(*capability))).collect()
}

pub(crate) fn to_wire(capabilities: Capabilities) -> Vec<i32> {
    capabilities.iter().map(number).collect()
}

fn number(capability: Capability) -> i32 {
    i32::from(match capability {
        Capability::TaskControl => v1::Capability::TaskControl,
        Capability::Demands => v1::Capability::Demands,
        Capability::VolumeTransfers => v1::Capability::VolumeTransfers,
        Capability::UnixIds => v1::Capability::UnixIds,
        Capability::SwitchesUsers => v1::Capability::SwitchesUsers,
        Capability::PrivateTmp => v1::Capability::PrivateTmp,
        Capability::UserLookups => v1::Capability::UserLookups,
        Capability::ExecutorShutdown => v1::Capability::ExecutorShutdown,
        Capability::Logins => v1::Capability::Logins,
        Capability::NamedFrameworks => v1::Capability::NamedFrameworks,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_capabilities_arrive_and_others_are_ignored() {
        for own in [Capabilities::default(), Capabilities::MASTER, Capabilities::AGENT, Capabilities::EXECUTOR] {
            assert_eq!(from_wire(&[to_wire(own), vec![0, -1, 999]].concat()), own);
        }
    }
}
