//! Replaces the policy.

use crate::{Answer, Batch, Refused, store::Key};
use batch_api::policy::{InvalidPolicy, PolicyChange, PolicyState};
use std::sync::Arc;

impl Batch {
    pub(crate) fn apply_policy(&mut self, change: PolicyChange) -> Result<Answer, Refused> {
        let PolicyChange { version, policy, dry_run } = change;
        policy.check().map_err(|InvalidPolicy { field, message }| Refused::Invalid { field, message })?;
        // This also answers a request that is repeated because its answer was lost.
        if policy == *self.view.policy {
            return Ok(Answer::Done(0));
        }
        let current = self.view.policy_version;
        if let Some(edited) = version.filter(|edited| *edited != current) {
            let why =
                format!("version {edited} of the policy was edited, but version {current} is in force; try again");
            return Err(Refused::Conflict(why));
        }
        if dry_run {
            return Ok(Answer::Done(0));
        }
        let state = PolicyState { version: current + 1, policy };
        self.outbox.put(&Key::Policy, crate::store::json(&state));
        self.set_policy(state);
        self.on_policy_change();
        Ok(Answer::Done(1))
    }

    pub(crate) fn set_policy(&mut self, PolicyState { version, policy }: PolicyState) {
        self.view.policy_version = version;
        self.view.policy = Arc::new(policy);
    }
}
