//! Runs tests that start real processes. The crate `e2e` builds clusters on top of this one.
//!
//! A test with the attribute [`macro@test`] gets a process and a directory of its own. If it fails in any way, it prints
//! the logs in that directory and keeps it. It fails at once if one of its [servers](process::Process::watched) exits,
//! and is skipped if the machine lacks one of its [requirements](require).

#[doc(hidden)]
pub mod body;
mod directories;
pub mod haproxies;
pub mod hosts;
mod interrupts;
mod logs;
pub mod ports;
pub mod process;
pub mod requirements;
mod supervise;
pub mod wait;

pub use directories::{directory, test_directory};
pub use harness_macro::test;
#[doc(hidden)]
pub use supervise::supervise;
