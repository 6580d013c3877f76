//! Linux functions for programs that start other programs: signals, limits, memory figures and output pipes.

pub mod memory;
pub mod program;
pub mod relay;
pub mod rlimits;
pub mod signals;
