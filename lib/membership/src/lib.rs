//! What makes a role a member of a secured cluster: it joins with a token, keeps its certificate fresh, asks the leading
//! master who its callers are, and hands its audit log and events over.
//!
//! A role that has not joined works too. It has no certificate and shows no credential, so it only listens on loopback
//! or with `--insecure`.

mod admission;
mod borrowed;
pub mod budgets;
mod certificate;
mod leader;
mod member;
mod options;
mod reporting;
mod security_updates;
mod server_id;
mod verifier;
pub mod wire;

pub use admission::{check_join, is_of_other_cluster, join_ahead};
pub use borrowed::borrow;
pub use member::{Member, Setup};
pub use options::Options;
pub use proffer_client::credentials::role_files::DIRECTORY;
pub use reporting::events::RESTORED;

use proffer_client::credentials::{Credential, role_files};
use std::path::{Path, PathBuf};

/// Why a role cannot become a member. The operator has to change something.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A file with certificates or a key cannot be used.
    #[error("{option}: {}: {why}", path.display())]
    File {
        /// The flag that names it, or its directory.
        option: &'static str,
        path: PathBuf,
        why: String,
    },
    /// The cluster does not admit it, or is not the one that it expects.
    #[error("cannot join the cluster: {0}")]
    Refused(String),
    #[error("--history")]
    History(#[from] history::Error),
}

impl From<role_files::Error> for Error {
    fn from(error: role_files::Error) -> Self {
        Self::File { option: "--dir", path: error.path, why: error.why }
    }
}

/// The certificate of the role that works in a directory, as a credential, if it has one from the cluster.
pub fn credential_in(directory: &Path) -> Result<Option<Credential>, Error> {
    Ok(role_files::credential_in(directory)?)
}
