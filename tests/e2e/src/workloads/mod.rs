//! Apps and tasks that tests run on a cluster.

pub mod large_tasks;
pub mod web;
