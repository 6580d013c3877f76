//! Reads and changes the policy in Slurm's terms, for `scontrol`, `sacctmgr` and `proffer slurm import`.

pub(crate) mod limits;
pub(crate) mod partition;
pub(crate) mod reservation;
pub(crate) mod setting;

use crate::{BatchClient, Failure, Refusal};
use batch_api::policy::{Policy, PolicyChange, PolicyEffect, PolicyState};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;

/// How often a change is tried while others change the policy too. In each round, one of them succeeds.
const ATTEMPTS_MAX: usize = 50;

impl BatchClient {
    /// The current policy. That of an earlier release is empty.
    pub async fn policy(&self) -> Result<PolicyState, Refusal> {
        match self.ask_below("policy", Method::GET, &[], &[], None).await {
            Err(refusal) if refusal.lacks_route() => Ok(PolicyState { version: 0, policy: Policy::default() }),
            answer => answer,
        }
    }

    /// Replaces the policy, or only works out the effect of that.
    pub async fn put_policy(&self, change: &PolicyChange) -> Result<PolicyEffect, Refusal> {
        let body = serde_json::to_value(change).unwrap_or_default();
        match self.ask_below("policy", Method::PUT, &[], &[], Some(&body)).await {
            Err(refusal) if refusal.lacks_route() => {
                Err(Refusal::new(RefusalCode::UnknownRoute, "the batch framework has no policy; upgrade it"))
            }
            answer => answer,
        }
    }

    /// Edits the policy without losing a change that somebody else makes at the same time.
    pub(crate) async fn edit_policy<T>(&self, edit: impl Fn(&mut Policy) -> Result<T, Failure>) -> Result<T, Failure> {
        proffer_client::purpose::state("change policy");
        let mut current = self.policy().await?;
        for _ in 0..ATTEMPTS_MAX {
            let mut change = PolicyChange { version: Some(current.version), policy: current.policy, dry_run: false };
            let result = edit(&mut change.policy)?;
            match self.put_policy(&change).await {
                Ok(_) => return Ok(result),
                Err(refusal @ Refusal::Refused { code: RefusalCode::Conflict, .. }) => {
                    current = self.policy().await?;
                    // A request that had to be repeated conflicts with its own first copy.
                    if current.policy == change.policy {
                        return Ok(result);
                    }
                    if Some(current.version) == change.version {
                        return Err(refusal.into());
                    }
                }
                Err(refusal) => return Err(refusal.into()),
            }
        }
        Err(Failure::Other(format!("others changed the policy {ATTEMPTS_MAX} times meanwhile; try again")))
    }
}
