//! Clients that tests run against a cluster and its services.

pub mod events;
pub mod load;
pub mod poller;
pub mod scheduler;
