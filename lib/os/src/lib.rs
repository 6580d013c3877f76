//! Linux functions for programs that start other programs: signals, limits, memory figures, output pipes and supervision.
//!
//! Clients on other systems get only the modules that need nothing of Linux.

#[cfg(target_os = "linux")]
pub mod descendants;
#[cfg(target_os = "linux")]
pub mod descriptors;
#[cfg(target_os = "linux")]
pub mod listeners;
#[cfg(target_os = "linux")]
pub mod memory;
pub mod owner;
#[cfg(target_os = "linux")]
pub mod program;
#[cfg(target_os = "linux")]
pub mod relay;
pub mod rlimits;
#[cfg(target_os = "linux")]
pub mod signals;
#[cfg(target_os = "linux")]
pub mod supervisor;
pub mod temporary_directory;
