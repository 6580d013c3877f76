//! Sets up external software that tests need: ZooKeeper, Docker, PostgreSQL, Python and an HTTPS server.

pub mod docker_engine;
pub mod docker_plugins;
pub mod https;
pub mod image;
pub mod pebble;
pub mod postgres;
pub mod python;
pub mod zookeeper;
