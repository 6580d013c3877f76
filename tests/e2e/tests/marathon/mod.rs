//! Services on real clusters.

mod bridge;
mod constraints;
mod containers;
mod deployments;
mod draining;
mod failover;
mod fixtures;
mod health;
mod listening;
#[path = "../../../../marathon-lite/core/tests/reading/published.rs"]
mod published;
mod python;
mod queue;
mod races;
mod resident;
mod roles;
mod rolling;
mod secret_files;
mod secret_rollback;
mod service;
