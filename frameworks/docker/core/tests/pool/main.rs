//! The core in a small world with a master, agents and engines.

mod agent;
mod claims;
mod faults;
mod gpus;
mod names;
mod nodes;
mod placement;
mod ports;
mod restores;
mod scale;
mod sharing;
mod stops;
mod store;
mod tags;
mod timers;
mod world;
