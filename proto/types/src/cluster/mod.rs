//! The cluster as a whole: its registry, servers, versions and problems.

pub mod problem;
pub mod registry;
pub mod release;
pub mod server;
pub mod subject;
