//! Definitions for earlier releases name the default roles of those. On a new cluster, they mean the framework's role.

use crate::app::PathId;
use std::collections::BTreeSet;

/// The role that `proffer up` used.
const MARATHON: &str = "marathon";

pub(crate) fn is_alias(role: &str) -> bool {
    role == "*" || role == MARATHON
}

/// The alias among `acceptedResourceRoles` for which agents can have reservations. An app that also takes unreserved
/// resources stays in the framework's role, so that its limit and guarantee apply.
pub(crate) fn reserved_alias(accepted: &BTreeSet<String>) -> Option<&String> {
    accepted.get(MARATHON).filter(|_| !accepted.contains("*"))
}

/// The parts of an app or pod that decide its role.
pub(crate) struct RoleFields<'a> {
    pub(crate) id: &'a PathId,
    pub(crate) role: Option<&'a str>,
    pub(crate) accepted: &'a BTreeSet<String>,
    pub(crate) is_resident: bool,
}

impl<'a> RoleFields<'a> {
    /// The role in which its tasks run. `own` is the framework's.
    pub(crate) fn resolve(&self, own: &'a str, has_aliases: bool) -> &'a str {
        let named = self.role.unwrap_or(own);
        if !has_aliases || (named != own && !is_alias(named)) {
            named
        } else if self.is_resident {
            own
        } else if self.role.is_some() && self.role == self.id.top_level_group() {
            named
        } else {
            // The master only offers a reservation in its own role.
            reserved_alias(self.accepted).map_or(own, String::as_str)
        }
    }
}
