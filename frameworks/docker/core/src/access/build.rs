//! The allowed parameters of a build.

use super::{Denied, check::unprivileged};
use ::access::{Forbidden, Identity, Permission};

const ALLOWED: &str = "t dockerfile q nocache rm forcerm squash target platform buildargs labels cachefrom \
                       extrahosts memory memswap cpushares cpuperiod cpuquota cpusetcpus cpusetmems shmsize ulimits";

/// Checks the query of `POST /build`. BuildKit needs `privileged`, because its requests cannot be checked.
pub fn build(caller: &Identity, query: &[(String, String)]) -> Result<(), Denied> {
    match query.iter().find(|(name, value)| !is_allowed(name, value)) {
        _ if caller.may(&Permission::Privileged) => Ok(()),
        Some((name, _)) if name == "pull" => Err(Denied::Forbidden(Forbidden(format!(
            "a build with --pull may replace shared images, so run `docker pull` before it instead: {}",
            caller.lacks(&Permission::Privileged)
        )))),
        Some((name, value)) => Err(unprivileged(caller, name, &value.as_str().into())),
        None => Ok(()),
    }
}

fn is_allowed(name: &str, value: &str) -> bool {
    match name {
        _ if value.is_empty() => true,
        "networkmode" => value != "host" && !value.contains(':'),
        "isolation" => value == "default",
        "pull" => value == "0" || value.eq_ignore_ascii_case("false"),
        "version" => value == "1",
        _ => ALLOWED.split_ascii_whitespace().any(|allowed| allowed == name),
    }
}
