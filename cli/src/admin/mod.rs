//! The commands with which operators change the cluster: agents, maintenance, roles, servers and backups.

pub(crate) mod agent;
pub(crate) mod backup;
pub(crate) mod hand_over;
pub(crate) mod maintenance;
mod reservation;
pub(crate) mod reservation_list;
pub(crate) mod role;
pub(crate) mod server;
pub(crate) mod setup;
pub(crate) mod teardown;
