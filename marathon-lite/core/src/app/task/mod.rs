//! What each task of an app gets: resources, ports, environment variables and fetched files.

pub(crate) mod environment;
pub(crate) mod environment_value;
pub(crate) mod fetch;
pub(crate) mod ports;
pub(crate) mod resources;
