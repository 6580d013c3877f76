//! The answer of `/v1/caller`: how the framework has identified a client.

use access::{Identity, Kind};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Whom the framework takes a client for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", tag = "caller")]
pub enum CallerIdentity {
    /// It needs no credential.
    Unchecked,
    /// It needs a credential, and has shown no valid one.
    #[serde(rename = "stranger")]
    Unauthenticated,
    /// It has shown the credential of a task.
    Task,
    /// It has shown another credential.
    Known {
        /// The owner of the jobs that it submits.
        owner: String,
        /// The Unix user of its jobs that name none.
        unix_user: Option<String>,
        /// Whether it may change the jobs of all users.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        all_jobs: bool,
    },
}

impl From<&Identity> for CallerIdentity {
    fn from(identity: &Identity) -> Self {
        match identity.kind {
            Kind::Anonymous if identity.is_unchecked() => Self::Unchecked,
            Kind::Anonymous => Self::Unauthenticated,
            Kind::Task => Self::Task,
            _ => Self::Known {
                owner: owner(identity).to_owned(),
                unix_user: identity.unix_user.clone(),
                all_jobs: identity.may(&access::Permission::AllJobs),
            },
        }
    }
}

/// The owner of jobs whose submitter names no user.
pub const ANONYMOUS: &str = "anonymous";

/// The owner of the jobs that a principal submits. Only users go without their kind, so no service has a user's jobs.
#[must_use]
pub fn owner(identity: &Identity) -> &str {
    if identity.kind == Kind::User { identity.id() } else { identity.principal.as_str() }
}
