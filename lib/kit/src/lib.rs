//! The service skin of every role: configuration, telemetry, shutdown, and the only place where listeners and channels
//! are made.
//!
//! **Architecture invariant:** nobody else binds a port or opens a channel, so that security has one door.

pub mod advertise;
pub mod api_address;
mod authority;
mod calls;
pub mod channel;
pub mod configuration;
pub mod credentials;
pub mod discovery;
pub mod exit;
pub mod gate;
pub mod guard;
pub mod limits;
pub mod listen;
pub mod local;
pub mod memory;
pub mod metrics;
pub mod moment;
pub mod passwords;
pub mod printable;
pub mod program;
pub mod purpose;
pub mod relay;
pub mod requests;
pub mod secrets;
pub mod serve;
pub mod servers;
pub mod shutdown;
pub mod signals;
pub mod telemetry;
pub mod tls;
pub mod web;
