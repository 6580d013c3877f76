//! What a long-running process needs, whether it is a server or a command: settings, logs, readiness and shutdown.

pub mod configuration;
pub mod readiness;
pub mod shutdown;
pub mod telemetry;
