//! Tests of the audit log against real databases.

mod exchange;
mod filters;
mod local;
mod postgres;
mod server;
mod support;
