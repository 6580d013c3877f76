//! The cluster as one Docker engine, with unmodified clients and an engine on each agent.

mod cli;
mod compose;
mod connect;
mod containers;
mod copies;
mod faults;
mod images;
mod networks;
mod output;
mod overlay;
mod projects;
mod restores;
mod sharing;
mod steps;
mod stores;
mod system;
mod testcontainers;
mod users;
