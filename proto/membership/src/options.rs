//! The flags that every role has for security and for the audit log.

use access::token::Token;
use clap::Args;
use std::{fmt, path::PathBuf, time::Duration};

/// How long entries of the audit log are kept if nobody says otherwise.
const KEEP: Duration = Duration::from_secs(400 * 24 * 3600);

/// The flags that every role has for security and for the audit log.
#[derive(Clone, Default, Args)]
#[group(id = "membership")]
pub struct Options {
    /// Token from `proffer token create` with which to join a secured cluster. It is only needed at the first start.
    #[arg(long, value_name = "TOKEN", hide_env_values = true)]
    pub join: Option<Token>,
    /// Your own certificate for this server as PEM, followed by intermediate ones. It is read again when the file
    /// changes. Default: one from the cluster's certificate authority.
    #[arg(long, value_name = "FILE", requires = "key")]
    pub certificate: Option<PathBuf>,
    /// The private key of --certificate as PEM.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub key: Option<PathBuf>,
    /// The certificate of your own authority as PEM. With it, a --certificate that names a role (OU=proffer-master,
    /// proffer-agent or proffer-service) replaces the token and the cluster's certificate.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub ca: Option<PathBuf>,
    /// PostgreSQL database that also gets the audit log: postgres://[USER:PASSWORD@]HOST/DATABASE. Default: only the
    /// SQLite file in --dir.
    #[arg(long, value_name = "URL", hide_env_values = true)]
    pub history: Option<String>,
    /// Time to keep entries of the audit log. Default: 400days.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub history_keep: Option<Duration>,
}

impl Options {
    pub(crate) fn keep(&self) -> Duration {
        self.history_keep.unwrap_or(KEEP)
    }
}

/// Without the address of the database, which may hold a password.
impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("join", &self.join)
            .field("certificate", &self.certificate)
            .finish_non_exhaustive()
    }
}
