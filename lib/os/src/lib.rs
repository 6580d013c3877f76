//! Linux functions for programs that start other programs: signals, limits, memory figures, output pipes and supervision.

pub mod descendants;
pub mod descriptors;
pub mod listeners;
pub mod memory;
pub mod owner;
pub mod program;
pub mod relay;
pub mod rlimits;
pub mod signals;
pub mod supervisor;
pub mod temporary_directory;
