//! Tracks the roles for which the scheduler wants no offers.

use crate::{Session, UserCall};
use proto_types::Role;
use std::collections::BTreeSet;

impl Session {
    /// The roles that are suppressed after `pending`. These are the calls that the scheduler has made in the present
    /// batch, and that the session has not got yet.
    #[must_use]
    pub fn suppressed_roles(&self, pending: &[UserCall]) -> BTreeSet<Role> {
        let mut own = &self.config.framework.roles;
        let mut suppressed = self.config.wants.suppressed.clone();
        for call in pending {
            apply(call, own, &mut suppressed);
            match call {
                UserCall::SetRoles(roles) => own = roles,
                UserCall::UpdateFramework { framework, .. } => own = &framework.roles,
                _ => {}
            }
        }
        suppressed.into_iter().collect()
    }
}

/// Changes the suppressed roles as `call` does. `own` has the framework's roles before the call.
pub(crate) fn apply(call: &UserCall, own: &[Role], suppressed: &mut Vec<Role>) {
    match call {
        UserCall::Revive(roles) => {
            let revived: BTreeSet<&Role> = roles.iter().collect();
            suppressed.retain(|role| !revived.is_empty() && !revived.contains(role));
        }
        UserCall::Suppress(roles) => {
            let mut active: BTreeSet<&Role> = own.iter().collect();
            for role in suppressed.iter() {
                active.remove(role);
            }
            let added = if roles.is_empty() { own } else { roles };
            suppressed.extend(added.iter().filter(|role| active.remove(role)).cloned());
        }
        UserCall::SetRoles(roles) => {
            let kept: BTreeSet<&Role> = roles.iter().collect();
            suppressed.retain(|role| kept.contains(role));
        }
        UserCall::UpdateFramework { wants, .. } => suppressed.clone_from(&wants.suppressed),
        _ => {}
    }
}
