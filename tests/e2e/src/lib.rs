//! The harness of tests and benchmarks that run the real binary: it builds it, starts clusters of real processes on
//! free loopback ports in temporary directories, and leaves nothing behind.

pub mod all_roles;
pub mod balancer;
pub mod batch;
pub mod binary;
pub mod browser;
pub mod cluster;
pub mod disk;
pub mod elected;
pub mod engine;
pub mod events;
pub mod haproxies;
pub mod history;
pub mod https;
pub mod image;
pub mod large_tasks;
pub mod load;
pub mod marathon;
pub mod names;
pub mod pass;
pub mod past;
pub mod ports;
pub mod process;
pub mod proxy;
pub mod python;
pub mod relatives;
pub mod running;
pub mod scheduler;
pub mod services;
pub mod site;
pub mod visitor;
pub mod wait;
pub mod web;
pub mod world;
pub mod zookeeper;

pub use requirements::require;
