//! Gives a task its own shared memory, semaphores and message queues. This is for tasks that run as plain processes,
//! without a container.

use crate::{TaskInfo, old_forms, task::Command};
use std::{fmt, num::NonZeroU32, str::FromStr};

/// The environment variable that earlier releases used for [`TaskInfo::private_ipc`]. Its value is the size of
/// `/dev/shm` in MiB, optionally followed by a name, as in `64` or `64:web`.
pub const PRIVATE_IPC: &str = "PROFFER_PRIVATE_IPC";

/// An IPC namespace and a `/dev/shm` that are separate from those of the agent's machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrivateIpc {
    /// The size of `/dev/shm` in MiB.
    pub shm_size: u32,
    /// Tasks of one framework on one agent share the namespace if they use the same name. A task without a name gets a
    /// namespace of its own.
    pub name: Option<String>,
}

/// The value of [`PRIVATE_IPC`] is malformed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{PRIVATE_IPC} must be MIB or MIB:NAME with at least 1 MiB, not {text:?}")]
pub struct InvalidIpc {
    text: String,
}

impl PrivateIpc {
    /// Requests this namespace for a task, by setting an environment variable in the task's command.
    pub fn add_to(&self, command: &mut Command) {
        command.environment.insert(PRIVATE_IPC.to_owned(), self.to_string());
    }
}

impl FromStr for PrivateIpc {
    type Err = InvalidIpc;

    fn from_str(text: &str) -> Result<Self, InvalidIpc> {
        let (size, name) = text.split_once(':').map_or((text, None), |(size, name)| (size, Some(name)));
        let size: NonZeroU32 = size.parse().map_err(|_| InvalidIpc { text: text.to_owned() })?;
        Ok(Self { shm_size: size.get(), name: name.map(str::to_owned) })
    }
}

impl fmt::Display for PrivateIpc {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(f, "{}:{name}", self.shm_size),
            None => write!(f, "{}", self.shm_size),
        }
    }
}

impl TaskInfo {
    /// The private IPC namespace that the task requests, if any.
    ///
    /// # Errors
    /// The task has a malformed [`PRIVATE_IPC`].
    pub fn private_ipc(&self) -> Result<Option<PrivateIpc>, InvalidIpc> {
        match &self.options.private_ipc {
            Some(ipc) => Ok(Some(ipc.clone())),
            None => old_forms::private_ipc(&self.command.environment),
        }
    }
}
