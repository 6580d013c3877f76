//! Tests of the audit log, events and records of jobs against real databases.

mod connections;
mod events;
mod exchange;
mod filters;
mod jobs;
mod local;
mod postgres;
mod server;
mod support;
