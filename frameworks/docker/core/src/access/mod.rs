//! Which fields of a request need the permission `privileged`.
//!
//! The engine reads keys in any letter case. Each function therefore returns the body with one spelling of the known
//! keys, and the front sends that value to the engine, never the client's bytes.

mod build;
mod check;
mod containers;
mod existing;
mod networks;
#[cfg(test)]
mod tests;

pub use build::build;
pub use check::RESERVED_LABELS;
pub use existing::existing_needs_privileged;

use ::access::{Forbidden, Identity, Kind, Permission};
use serde_json::Value;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Denied {
    #[error("{0}")]
    Invalid(String),
    #[error(transparent)]
    Forbidden(Forbidden),
}

/// Checks the body of `POST /containers/create`.
pub fn create(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    let body = check::body(caller, body, containers::CREATE)?;
    if body["NetworkingConfig"]["EndpointsConfig"].get("host").is_some() && !caller.may(&Permission::Privileged) {
        return Err(check::unprivileged(caller, "NetworkingConfig.EndpointsConfig", &"host".into()));
    }
    Ok(body)
}

/// Checks the body of `POST /containers/{id}/exec`.
pub fn exec(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    check::body(caller, body, containers::EXEC)
}

/// Checks the body of `POST /containers/{id}/update`.
pub fn update(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    check::body(caller, body, containers::HOST_CONFIG)
}

/// Checks the body of `POST /networks/create`.
pub fn network(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    check::body(caller, body, networks::CREATE)
}

/// Checks the body of `POST /networks/{id}/connect` or `disconnect`.
pub fn connect(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    check::body(caller, body, networks::CONNECT)
}

/// Checks the body of `POST /volumes/create`.
pub fn volume(caller: &Identity, body: &[u8]) -> Result<Value, Denied> {
    check::body(caller, body, containers::VOLUME)
}

/// Whether a body that has passed `check`, such as [`volume`], would fail it without `privileged`.
pub fn needs_privileged(check: fn(&Identity, &[u8]) -> Result<Value, Denied>, body: &Value) -> bool {
    matches!(check(&Identity::new(Kind::User, "anybody"), body.to_string().as_bytes()), Err(Denied::Forbidden(_)))
}
