//! Why an agent does not start, or ends.

use crate::{
    journal::JournalError,
    resources::{cores, gpus},
    work_directory::WorkDirectoryError,
};
use agent_executor::isolation;
use proto_types::resources::InvalidText;
use std::{io, path::PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum AgentError {
    #[error(transparent)]
    WorkDirectory(#[from] WorkDirectoryError),
    #[error("--resources")]
    Resources(#[source] InvalidText),
    #[error("--resources")]
    GpuCount(#[source] gpus::GpuListError),
    #[error("--gpu-devices")]
    GpuDevices(#[source] gpus::GpuListError),
    #[error("--cores")]
    Cores(#[source] cores::CoreListError),
    #[error("--attributes")]
    Attributes(#[source] InvalidText),
    #[error("--isolation")]
    Isolation(#[source] isolation::Error),
    #[error("{option}: {problem}")]
    Option { option: &'static str, problem: String },
    #[error("the journal cannot be used")]
    Journal(#[from] JournalError),
    #[error("cannot open the socket for executors")]
    Socket(#[source] io::Error),
    #[error(transparent)]
    Membership(#[from] membership::Error),
    #[error(transparent)]
    Listen(#[from] proffer_server::listen::Error),
    #[error(
        "{why}; its tasks have ended, and it does not join the cluster again. To run a new agent on this machine, \
         start the agent with --join-anew, which keeps the persistent volumes in its work directory {}. \
         After `proffer setup`, write `join-anew = true` in /etc/proffer/agent.toml instead", .directory.display()
    )]
    Gone { why: String, directory: PathBuf },
}

impl AgentError {
    /// Whether the operator asked for something that cannot be: the program exits with 2.
    #[must_use]
    pub fn is_misuse(&self) -> bool {
        !matches!(self, Self::Journal(_) | Self::Gone { .. })
    }

    /// Whether an operator decided that it ends: started again as it is, it would only end again.
    #[must_use]
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Gone { .. })
    }
}
