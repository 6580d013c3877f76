//! The definitions of health checks and readiness checks.

pub(crate) mod health;
pub(crate) mod readiness;
