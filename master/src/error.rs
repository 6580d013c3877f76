//! The errors that stop a master.

use crate::security::Error as SecurityError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] proffer_server::listen::Error),
    /// Others could not reach it.
    #[error(transparent)]
    Advertise(#[from] proffer_server::advertise::Error),
    /// It cannot join the cluster, or may not lead it.
    #[error(transparent)]
    Security(#[from] SecurityError),
    #[error("{option}: the registry cannot be opened")]
    Registry {
        /// What says where it is.
        option: &'static str,
        #[source]
        source: coordination::Error,
    },
    /// The registry is empty or another cluster's, and this master's directory knows a cluster.
    #[error("{0}")]
    RegistryMissing(String),
    /// The term ended, and the log cannot be read again.
    #[error("the registry cannot be opened again after this master lost the leadership")]
    Lost(#[source] coordination::Error),
    /// A registry cannot be begun in the place of a lost one.
    #[error("nothing was adopted")]
    Adoption(#[source] coordination::Error),
    /// Others stand for election.
    #[error(
        "nothing was adopted, because the registry was still in use after {0} s; first stop the masters that use it"
    )]
    RegistryInUse(u64),
    #[error("cannot set up gRPC reflection")]
    Reflection(#[source] proffer_server::web::ReflectionError),
}

impl Error {
    #[must_use]
    pub fn is_usage(&self) -> bool {
        matches!(
            self,
            Self::Listen(_) | Self::Advertise(_) | Self::Security(_) | Self::Registry { .. } | Self::RegistryMissing(_)
        )
    }
}
