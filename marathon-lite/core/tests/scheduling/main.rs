//! Marathon in a small world: agents with resources, a master that accepts, a store that can lose its tail.

mod addresses;
mod agent_drains;
mod applying;
mod cluster;
mod crashes;
mod deployments;
mod draining;
mod dry_runs;
mod failures;
mod large;
mod limits;
mod make_room;
mod migrations;
mod permissions;
mod problems;
mod promotions;
mod requests;
mod reservations;
mod resident_pods;
mod restores;
mod roles;
mod scaling;
mod secrets;
mod sharing;
mod world;
