//! The definitions of health checks and readiness checks.

pub(crate) mod health;
pub(crate) mod host;
pub(crate) mod readiness;
