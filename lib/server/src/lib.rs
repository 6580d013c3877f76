//! What every server needs: listeners, the gate that identifies callers, configuration, telemetry and shutdown.
//!
//! **Architecture invariant:** no other crate binds a port, so every request passes the same checks.

pub mod advertise;
pub mod body;
pub mod gate;
mod handshake;
pub mod host_cache;
pub mod listen;
pub mod membership_record;
pub mod metrics;
mod open_calls;
pub mod openapi;
pub mod origin_check;
pub mod refusal;
pub mod sealing;
pub mod serve;
mod unix_authority;
pub mod web;

pub use proffer_process::{configuration, readiness, shutdown, telemetry};
