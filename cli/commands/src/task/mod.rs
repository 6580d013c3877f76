//! The commands that start tasks or work on a running one.

pub(crate) mod cp;
mod directory;
pub(crate) mod exec;
pub(crate) mod files;
pub(crate) mod kill;
pub(crate) mod logs;
pub(crate) mod map;
pub(crate) mod run;
