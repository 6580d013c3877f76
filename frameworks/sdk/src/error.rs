//! Why a scheduler could not start or had to stop.

use proto_types::{ids::InvalidRole, scheduling::Refusal};
use std::{io, path::PathBuf};

pub use framework_core::Unanswered;

/// Why a scheduler could not start or had to stop.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A role is invalid.
    #[error("roles")]
    Role(#[source] InvalidRole),
    /// A master's address is invalid.
    #[error("master {address:?} is not an address such as 127.0.0.1:5050: {message}")]
    Address {
        /// The invalid address.
        address: String,
        /// What is wrong with the address.
        message: String,
    },
    /// The masters' ZooKeeper address is invalid.
    #[error("master zk://...: {message}")]
    Election {
        /// What is wrong with the address.
        message: String,
    },
    /// The file with the framework's id cannot be used.
    #[error("cannot use the id file {path}", path = .path.display())]
    IdFile {
        /// The file's path.
        path: PathBuf,
        /// The I/O error.
        #[source]
        source: io::Error,
    },
    /// The id file has invalid content.
    #[error("id file {path} is not a Proffer id file: {message}", path = .path.display())]
    IdFileContent {
        /// The file's path.
        path: PathBuf,
        /// What is wrong with the content.
        message: String,
    },
    /// The ZooKeeper address for the framework's id is invalid.
    #[error("invalid address for the id in ZooKeeper: {message}")]
    IdAddress {
        /// What is wrong with the address.
        message: String,
    },
    /// The ZooKeeper node with the framework's id cannot be used.
    #[cfg(feature = "zookeeper")]
    #[error("cannot use the id in ZooKeeper")]
    IdNode(#[source] coordination::NodeError),
    /// No master answered within the connect timeout.
    #[error("no master at {masters}: {message}")]
    Unreachable {
        /// The addresses that the driver tried.
        masters: String,
        /// The last error.
        message: String,
    },
    /// Another scheduler of the framework has taken over.
    #[error("this scheduler was superseded: {0}")]
    Superseded(String),
    /// The framework was torn down, or its failover timeout expired.
    #[error("the framework was removed: {0}")]
    Removed(String),
    /// The master has refused the subscription permanently, or has refused a write to the framework's stored state.
    #[error("the master refused the scheduler")]
    Refused(#[source] Refusal),
    /// No master confirmed the teardown in time.
    #[error("the teardown was not confirmed: {0}")]
    TeardownUnconfirmed(String),
    /// The scheduler stopped before a master confirmed the scheduler's last changes to the framework's stored state.
    #[error("no master confirmed the last changes of the stored state, so they may be lost")]
    StateUnconfirmed,
    /// The driver has stopped.
    #[error("the driver has stopped")]
    Stopped,
}

/// Displays an error and its causes on one line.
#[derive(Debug)]
pub struct ErrorChain<'a>(pub &'a dyn std::error::Error);

impl std::fmt::Display for ErrorChain<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&proffer_client::exit::chain(self.0))
    }
}
