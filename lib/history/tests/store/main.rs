//! Tests of the audit log and of events against real databases.

mod connections;
mod events;
mod exchange;
mod filters;
mod local;
mod postgres;
mod server;
mod support;
