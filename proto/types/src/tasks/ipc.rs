//! Private shared memory, semaphores and message queues for process tasks.

use crate::task::Command;
use std::num::NonZeroU32;

/// The variable with which a process task asks for a [`PrivateIpc`]: `MIB` or `MIB:NAME`.
pub const PRIVATE_IPC: &str = "PROFFER_PRIVATE_IPC";

/// An IPC namespace and a `/dev/shm` apart from those of the agent's machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrivateIpc {
    /// The size of `/dev/shm` in MiB.
    pub shm_size: u32,
    /// Tasks of one framework and agent share the namespace if they use the same name. None: the task shares nothing.
    pub name: Option<String>,
}

impl PrivateIpc {
    /// Reads the request of a command, if it has one.
    ///
    /// # Errors
    /// The variable is malformed.
    pub fn of(command: &Command) -> Result<Option<Self>, String> {
        let Some(text) = command.environment.get(PRIVATE_IPC) else { return Ok(None) };
        let (size, name) = text.split_once(':').map_or((text.as_str(), None), |(size, name)| (size, Some(name)));
        let wrong = |_| format!("{PRIVATE_IPC} must be MIB or MIB:NAME with at least 1 MiB, not {text:?}");
        let size: NonZeroU32 = size.parse().map_err(wrong)?;
        Ok(Some(Self { shm_size: size.get(), name: name.map(str::to_owned) }))
    }

    /// Adds this request to a command.
    pub fn add_to(&self, command: &mut Command) {
        let name = self.name.as_ref().map(|name| format!(":{name}")).unwrap_or_default();
        command.environment.insert(PRIVATE_IPC.to_owned(), format!("{}{name}", self.shm_size));
    }
}
