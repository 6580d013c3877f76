//! The protocol between a job's supervisors and their clients, such as `srun`. Supervisors of the previous version
//! speak it too.

pub(crate) mod connection;
pub mod messages;
pub mod signals;
pub(crate) mod tls;
pub(crate) mod wire;
