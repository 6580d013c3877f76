//! The settings that an operator can give a role.

use super::WEIGHT_DEFAULT_MILLI;
use proto_types::{
    Role,
    registry::Fact,
    resources::{Limits, Quantities},
};
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Settings {
    pub(crate) weight_milli: u64,
    pub(crate) limit: Limits,
    pub(crate) guarantee: Quantities,
    pub(crate) reclaimable: Option<Duration>,
}

impl Settings {
    pub(crate) fn fact(self, role: &Role) -> Fact {
        let Self { weight_milli, limit, guarantee, reclaimable } = self;
        Fact::RoleUpdated { role: role.clone(), weight_milli, limit, guarantee, reclaimable }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            weight_milli: WEIGHT_DEFAULT_MILLI,
            limit: Limits::default(),
            guarantee: Quantities::default(),
            reclaimable: None,
        }
    }
}
