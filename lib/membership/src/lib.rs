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
pub use certificate::files::{DIRECTORY, credential_in};
pub use certificate::hosts::is_shared_host;
pub use member::{Member, Setup};
pub use options::Options;
pub use reporting::events::RESTORED;

use std::path::PathBuf;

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
