//! The allowed parameters of a build.

use super::{Denied, check::unprivileged};
use ::access::{Identity, Permission};

const ALLOWED: &str = "t dockerfile q nocache pull rm forcerm squash target platform buildargs labels cachefrom \
                       extrahosts memory memswap cpushares cpuperiod cpuquota cpusetcpus cpusetmems shmsize ulimits";

/// Checks the query of `POST /build`. BuildKit needs `privileged`, because its requests cannot be checked.
pub fn build(caller: &Identity, query: &[(String, String)]) -> Result<(), Denied> {
    match query.iter().find(|(name, value)| !is_allowed(name, value)) {
        Some((name, value)) if !caller.may(&Permission::Privileged) => {
            Err(unprivileged(caller, name, &value.as_str().into()))
        }
        _ => Ok(()),
    }
}

fn is_allowed(name: &str, value: &str) -> bool {
    match name {
        _ if value.is_empty() => true,
        "networkmode" => ["default", "bridge", "none"].contains(&value),
        "isolation" => value == "default",
        "version" => value == "1",
        _ => ALLOWED.split_ascii_whitespace().any(|allowed| allowed == name),
    }
}
