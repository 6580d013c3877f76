//! The errors that prevent an update of HAProxy.

use crate::{
    config,
    haproxy::{alerts, control, files, program},
};

/// Why HAProxy cannot be updated. It keeps its current configuration.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UpdateError {
    #[error(transparent)]
    Generate(#[from] config::Error),
    #[error("cannot write HAProxy's files")]
    Files(#[from] files::Error),
    #[error(transparent)]
    Route(#[from] crate::stable::RouteError),
    #[error(transparent)]
    Program(#[from] program::Error),
    #[error(transparent)]
    Haproxy(#[from] control::Error),
    #[error("HAProxy rejects the configuration, and no app is the cause: {}", alerts(.0))]
    Refused(String),
    /// It did not take it before, and nothing has changed.
    #[error("{0}")]
    Rejected(String),
}

impl UpdateError {
    /// What HAProxy said about a configuration that it did not take.
    pub(crate) fn error_output(&self) -> Option<&str> {
        match self {
            Self::Refused(error_output) => Some(error_output),
            Self::Haproxy(error) => error.error_output(),
            _ => None,
        }
    }
}
