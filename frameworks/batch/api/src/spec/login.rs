//! The login from which a job was submitted.

use serde::{Deserialize, Serialize};

/// The login from which a job was submitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The submitter's Unix id.
    pub uid: u32,
    /// The group that the submitter has chosen, as with `newgrp`. It only applies if the job runs with that Unix id.
    /// Default: the account's own group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gid: Option<u32>,
    /// The submitter's umask.
    pub umask: u32,
}

impl From<proto_types::Login> for Login {
    fn from(proto_types::Login { uid, gid, umask, .. }: proto_types::Login) -> Self {
        Self { uid, gid, umask }
    }
}

impl From<Login> for proto_types::Login {
    fn from(Login { uid, gid, umask }: Login) -> Self {
        Self::new(uid, gid, umask)
    }
}
