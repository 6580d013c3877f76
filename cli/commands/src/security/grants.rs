//! The flags that grant permissions to a user or a service.

use crate::usage;
use access::{Permission, Permissions};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::v1;

/// What a user or a service may do.
#[derive(Debug, Args)]
pub(crate) struct Grants {
    /// Permissions, separated by commas: view, operate, framework:ROLE, deploy:/PATH, jobs, jobs:all, docker,
    /// run-as:USER, privileged, tls-keys; or the sets viewer, developer, operator and administrator.
    #[arg(long, value_name = "PERMISSIONS")]
    may: Vec<Permissions>,
    /// Allow frameworks in this role and the roles below it. The same as --may framework:ROLE.
    #[arg(long, value_name = "ROLE", value_delimiter = ',')]
    role: Vec<String>,
    /// Unix user for tasks that don't specify one. Default: the user's own Unix id, or nobody if the cluster has none.
    #[arg(long, value_name = "USER")]
    unix_user: Option<String>,
    /// Maximum calls per second to each server. 0: unlimited. Default for users: 2000.
    #[arg(long, value_name = "COUNT")]
    calls: Option<u64>,
    /// Maximum number of frameworks. 0: unlimited. Default for users: 100.
    #[arg(long, value_name = "COUNT")]
    frameworks: Option<u64>,
    /// Maximum number of open streams to each server. 0: unlimited. Default for users: 256.
    #[arg(long, value_name = "COUNT")]
    streams: Option<u64>,
    /// Maximum request bytes per second to each server. 0: unlimited. Default for users: 67108864.
    #[arg(long, value_name = "COUNT")]
    bytes: Option<u64>,
}

/// All of several lists.
pub(super) fn joined(lists: &[Permissions]) -> Permissions {
    lists.iter().flat_map(Permissions::iter).cloned().collect()
}

impl Grants {
    /// What is sent to the master.
    pub(super) fn change(&self) -> Result<v1::AccountChange> {
        let of_role = |role: &String| {
            if Permissions::named(role).is_some() {
                return Err(usage(format!(
                    "--role takes a framework's role; write --may {role} for the set of permissions, or --may \
                     framework:{role} for a role with that name"
                )));
            }
            format!("framework:{role}").parse::<Permission>().map_err(|error| usage(format!("--role: {error}")))
        };
        let roles = self.role.iter().map(of_role).collect::<Result<Permissions>>()?;
        let Self { calls, frameworks, streams, bytes, .. } = *self;
        Ok(v1::AccountChange {
            granted: joined(&self.may).with(&roles).to_string(),
            denied: String::new(),
            unix_user: self.unix_user.clone().unwrap_or_default(),
            limits: Some(v1::PrincipalLimits { calls, frameworks, streams, bytes }),
        })
    }
}
