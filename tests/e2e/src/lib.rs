//! The harness of tests and benchmarks that run the real binary: it builds it, starts clusters of real processes on
//! free loopback ports in temporary directories, and leaves nothing behind.

pub mod binary;
pub mod browser;
pub mod clients;
pub mod cluster;
pub mod docker;
pub mod external;
pub mod faults;
pub mod history;
pub mod roles;
pub mod site;
pub mod workloads;

pub use harness::{ports, process, require, wait};
