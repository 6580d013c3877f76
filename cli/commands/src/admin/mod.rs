//! The commands with which operators change the cluster: agents, maintenance, roles and servers.

pub mod agent;
pub(crate) mod hand_over;
pub(crate) mod maintenance;
mod reservation;
pub(crate) mod reservation_list;
pub(crate) mod role;
pub(crate) mod server;
pub(crate) mod teardown;
