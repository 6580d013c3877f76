//! The errors of exec sessions. Their texts include the cause, because they go to the caller as they are.

use super::{NOT_RUNNING, container::ENGINE_TIMEOUT};
use crate::{docker, host::users};
use bollard::errors::Error as Api;
use proto_types::wording::span;
use std::io;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{}", NOT_RUNNING)]
    NotRunning,
    #[error("the agent does not know the task's process; custom executors are not supported")]
    UnknownProcess,
    #[error("cannot find the task's sandbox: {0}")]
    Sandbox(io::Error),
    #[error("the task does not run as the Unix user {0}, so you need the permission operate")]
    OtherUser(String),
    #[error("the agent cannot start a process: {0}")]
    Spawn(io::Error),
    #[error("the process that supervises the command was killed")]
    SupervisorKilled,
    #[error("{0}")]
    Supervisor(String),
    #[error(
        "the agent cannot copy files as the container's user, because the agent does not run as root on the container \
         engine's machine; use `proffer exec` with cat or tar"
    )]
    CopyNeedsRoot,
    #[error("start.action: must be a copy")]
    NotACopy,
    #[error("the container engine does not answer within {}", span(ENGINE_TIMEOUT))]
    EngineTimeout,
    #[error("the container engine refuses: {0}")]
    EngineRefused(String),
    #[error("the container engine failed: {0}")]
    EngineFailed(Box<Api>),
    #[error("the container engine did not attach to the command")]
    NotAttached,
    #[error("the container engine does not know the exit code")]
    NoExitCode,
    #[error(transparent)]
    Docker(#[from] docker::Error),
    #[error(transparent)]
    User(#[from] users::Error),
    #[error(transparent)]
    Copy(io::Error),
    #[error(transparent)]
    Interrupted(#[from] tokio::task::JoinError),
}

impl From<Api> for Error {
    fn from(error: Api) -> Self {
        match error {
            Api::DockerResponseServerError { message, .. } => Self::EngineRefused(message),
            other => Self::EngineFailed(Box::new(other)),
        }
    }
}
