//! The fields of an app that control placement, restarts, upgrades and kills.

pub(crate) mod backoff;
pub(crate) mod constraint;
pub(crate) mod drain;
pub(crate) mod placement_strategy;
pub(crate) mod residency;
pub(crate) mod resource_limits;
pub(crate) mod run_once;
pub(crate) mod scaling;
pub(crate) mod unreachable;
pub(crate) mod upgrade;
