//! Marathon in a small world: agents with resources, a master that accepts, a store that can lose its tail.

mod addresses;
mod agent_drains;
mod applying;
mod cluster;
mod crashes;
mod deployments;
mod draining;
mod failures;
mod homes;
mod large;
mod limits;
mod migrations;
mod permissions;
mod problems;
mod rehearsing;
mod requests;
mod resident_pods;
mod restores;
mod roles;
mod room;
mod world;
