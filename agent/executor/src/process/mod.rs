//! Runs tasks without an image as processes, through the launcher.

mod adoption;
mod client;
pub(crate) mod ipc;
pub(crate) mod launcher;
pub(crate) mod mounts;
pub(crate) mod spec;

pub(crate) use adoption::adopt;
pub(crate) use client::Client;
pub(crate) use spec::spec;
