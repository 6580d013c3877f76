//! The flags that every role has for security and for the audit log.

use access::token::Token;
use clap::Args;
use std::{fmt, path::PathBuf, time::Duration};

/// How long entries of the audit log are kept if nobody says otherwise.
const AUDIT_KEEP: Duration = Duration::from_secs(400 * 24 * 3600);

/// How long events are kept if nobody says otherwise.
const EVENTS_KEEP: Duration = Duration::from_secs(30 * 24 * 3600);

/// How many bytes of events are kept if nobody says otherwise.
const EVENTS_SIZE: u64 = 512 << 20;

/// The flags that every role has for security and for the audit log.
#[derive(Clone, Default, Args)]
#[group(id = "membership")]
pub struct Options {
    /// Token for joining a secured cluster, from `proffer token create`. It is only needed at the first start.
    #[arg(long, value_name = "TOKEN", hide_env_values = true)]
    pub join: Option<Token>,
    /// Your own certificate for this server as PEM, followed by any intermediate certificates. It is read again when
    /// the file changes. Default: one from the cluster's certificate authority.
    #[arg(long, value_name = "FILE", requires = "key")]
    pub certificate: Option<PathBuf>,
    /// The private key of --certificate as PEM.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub key: Option<PathBuf>,
    /// The certificate of your own authority as PEM. With it, a --certificate that names a role (OU=proffer-master,
    /// proffer-agent or proffer-service) replaces the token and the cluster's certificate.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    pub ca: Option<PathBuf>,
    /// PostgreSQL database that also gets the audit log, and the events of a master:
    /// postgres://[USER:PASSWORD@]HOST/DATABASE. Default: only the SQLite files in --dir.
    #[arg(long, value_name = "URL", hide_env_values = true)]
    pub history: Option<String>,
    /// Time to keep entries of the audit log. Default: 400days.
    #[arg(long, alias = "history-keep", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub audit_keep: Option<Duration>,
    /// Time to keep the events that `proffer history` shows. Set it on the masters. Default: 30days.
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub events_keep: Option<Duration>,
    /// Maximum size of the event file for `proffer history`, such as 100MiB or 2GiB. The oldest events are removed
    /// first. Default: 512MiB.
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub events_size: Option<u64>,
}

impl Options {
    /// Checks the operator's certificate for a role of this kind.
    pub fn check(&self, kind: access::Kind) -> Result<(), crate::Error> {
        crate::certificate::operator::OperatorCertificate::read(self, kind).map(drop)
    }

    pub(crate) fn audit_keep(&self) -> Duration {
        self.audit_keep.unwrap_or(AUDIT_KEEP)
    }

    pub(crate) fn events_keep(&self) -> Duration {
        self.events_keep.unwrap_or(EVENTS_KEEP)
    }

    pub(crate) fn events_size(&self) -> u64 {
        self.events_size.unwrap_or(EVENTS_SIZE)
    }
}

/// Reads whole MiB, GiB or TiB as bytes.
fn size(text: &str) -> Result<u64, String> {
    let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len()));
    let unit: Option<u64> = match unit.trim().to_ascii_lowercase().as_str() {
        "m" | "mb" | "mib" => Some(1 << 20),
        "g" | "gb" | "gib" => Some(1 << 30),
        "t" | "tb" | "tib" => Some(1 << 40),
        _ => None,
    };
    let bytes = unit.and_then(|unit| unit.checked_mul(number.parse().ok()?)).filter(|bytes| *bytes > 0);
    bytes.ok_or_else(|| "write a whole number and a unit, such as 100MiB or 2GiB; the minimum is 1MiB".to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_needs_a_unit() {
        assert_eq!(["100MiB", "2 g"].map(size), [Ok(100 << 20), Ok(2 << 30)]);
        assert!(["100", "0MiB", "MiB", "-1G", "1.5G", "99999999999T"].map(size).iter().all(Result::is_err));
    }
}
