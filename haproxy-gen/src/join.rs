//! Joins haproxy-gen and the DNS server to a secured cluster.

use access::Kind;
use coordination::{InvalidMasters, Masters};
use membership::{Member, Setup};
use proffer_server::{origin_check::HostOptions, shutdown::CancellationToken};
use std::{net::SocketAddr, path::Path};

/// Stands in for a directory that cannot be entered: nothing is found below it, and nothing can be written.
const NOWHERE: &str = "/dev/null";

/// The master of a secured cluster, unless the operator names another one.
const LOCAL_MASTER: &str = "127.0.0.1:5050";

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("--master")]
    Master(#[source] InvalidMasters),
    #[error(transparent)]
    Membership(#[from] membership::Error),
}

pub struct JoinOptions<'a> {
    pub options: &'a membership::Options,
    pub directory: &'a Path,
    /// None: the operator has named none.
    pub master: Option<&'a str>,
    pub listen: SocketAddr,
    pub host_options: &'a HostOptions,
    pub is_insecure: bool,
}

impl JoinOptions<'_> {
    /// Checks the settings without a change.
    pub fn check(&self) -> Result<(), JoinError> {
        self.masters()?;
        Ok(self.options.check(Kind::Service)?)
    }

    fn is_asked(&self) -> bool {
        self.options.join.is_some() || self.options.ca.is_some()
    }

    fn masters(&self) -> Result<Option<Masters>, JoinError> {
        let has_credentials = self.directory.join(membership::DIRECTORY).try_exists();
        if self.is_asked() || matches!(has_credentials, Ok(true)) {
            return self.master.unwrap_or(LOCAL_MASTER).parse().map(Some).map_err(JoinError::Master);
        }
        // Users of a real Marathon need no master, so a wrong PROFFER_MASTER does not stop them.
        Ok(self.master.and_then(|master| master.parse().ok()))
    }

    /// Joins if the flags say so. None: it was stopped while it waited for a master.
    pub async fn join(self, stop: &CancellationToken) -> Result<Option<Member>, JoinError> {
        let masters = self.masters()?;
        // A role that keeps nothing may be started in a directory of another user.
        let is_inaccessible = !self.is_asked() && self.directory.try_exists().is_err();
        let setup = Setup {
            kind: Kind::Service,
            options: self.options,
            directory: if is_inaccessible { Path::new(NOWHERE) } else { self.directory },
            masters,
            listen: self.listen,
            advertise: None,
            framework: None,
            host_options: self.host_options,
            is_insecure: self.is_insecure,
        };
        Ok(stop.run_until_cancelled(Box::pin(Member::start(setup, stop))).await.transpose()?)
    }
}
