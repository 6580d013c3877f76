//! Apps and tasks that tests run on a cluster.

pub mod arrays;
pub mod database;
pub mod large_tasks;
pub mod web;
