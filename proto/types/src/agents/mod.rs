//! Agents: their descriptions, attributes, GPUs, reservations and drains.

pub mod agent;
pub mod attributes;
pub mod condition;
pub mod drain;
pub(crate) mod gpu;
pub mod host_list;
pub mod partition;
pub(crate) mod reservation;
pub(crate) mod volume;
