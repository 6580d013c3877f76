//! Requests to the master besides the scheduler's calls. Their answers come back as inputs.

pub(crate) mod balancers;
pub(crate) mod free_resources;
pub(crate) mod reservations;
pub(crate) mod secrets;
pub(crate) mod usage;
pub(crate) mod volume_agents;
pub(crate) mod volumes;
