//! Runs tasks without an image as processes, through the launcher.

mod adoption;
mod client;
pub(crate) mod ipc;
pub(crate) mod launcher;
mod login;
pub(crate) mod mounts;
pub(crate) mod owners;
mod path_watch;
mod remount;
pub(crate) mod spec;

pub(crate) use adoption::adopt;
pub(crate) use client::Client;
pub(crate) use remount::Remounter;
pub(crate) use spec::spec;

use crate::host::{rlimits::UnknownLimit, users};
use std::io;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("the task has no command")]
    NoCommand,
    #[error("cannot mount anything at {0}: the agent itself does not run as root")]
    MountNeedsRoot(String),
    #[error(
        "cannot mount anything at {0}, which does not exist on this agent. A task without an image sees the agent's own \
         directories. Create the path on the agent, use a path in the sandbox, or run the task in an image"
    )]
    MissingMountPoint(String),
    #[error(transparent)]
    InvalidIpc(#[from] proto_types::ipc::InvalidIpc),
    #[error(
        "cannot create a private IPC namespace and /dev/shm: {0}. The agent needs root with CAP_SYS_ADMIN for this; \
         otherwise run the task in an image"
    )]
    CreateIpc(io::Error),
    #[error("cannot create the private /tmp of the task's user: {0}")]
    CreatePrivateTmp(io::Error),
    #[error(
        "{user} is not in the group {gid} on this agent, but has submitted the task with it. Add the user to the group \
         there, or submit from a shell without `newgrp`"
    )]
    NotInGroup { user: String, gid: u32 },
    #[error(transparent)]
    User(#[from] users::Error),
    #[error(transparent)]
    Rlimit(#[from] UnknownLimit),
}
