//! The errors that prevent a launch. The launch queue shows their text, so it includes the cause.

use proto_types::ids::{ID_BYTES_MAX, InvalidId};

/// Why the tasks of an instance cannot be built. Other offers would not change that.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LaunchError {
    #[error("the ports are taken")]
    PortsTaken,
    #[error("the resources are taken")]
    ResourcesTaken,
    #[error(transparent)]
    Id(#[from] InvalidId),
    #[error("the task id of container '{0}' {1}; use shorter names")]
    ContainerId(String, InvalidId),
    #[error("the name of volume '{0}' combined with its instance's id {1}")]
    SharedVolumeId(String, InvalidId),
    #[error("the id of persistent volume '{0}' would exceed {max} bytes; use a shorter id", max = ID_BYTES_MAX)]
    PersistentVolumeId(String),
    #[error("secret '{0}' is not defined in '/secrets'")]
    SecretUndefined(String),
    #[error("secret '{secret}' was not found at its source '{origin}'")]
    SecretNotFound { secret: String, origin: String },
    #[error("secret '{secret}' cannot be used from its source '{origin}': {why}")]
    SecretUnusable { secret: String, origin: String, why: String },
}
