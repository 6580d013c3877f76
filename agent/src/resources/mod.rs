//! The machine's resources: detecting them, sharing them among tasks, and reporting problems with them.

mod agent_limits;
pub mod cores;
pub(crate) mod cpu_shares;
pub mod detect;
pub(crate) mod disk;
pub mod gpus;
pub(crate) mod missing_limits;
