//! Joins on behalf of a role before it starts, so that its token is not stored and a refusal reaches the operator.

use crate::{Error, Member, Options, Setup, certificate::files::Files};
use access::{Kind, token::Token};
use coordination::Masters;
use proffer_server::origin_check::HostOptions;
use std::{
    net::{IpAddr, SocketAddr},
    path::Path,
    time::Duration,
};

/// Longer than the election of a leader takes.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Whether the role in this directory has joined a cluster that the token does not know.
pub fn is_of_other_cluster(directory: &Path, token: &Token) -> Result<bool, Error> {
    let trusted = Files::below(directory).state()?.fingerprints;
    Ok(!trusted.is_empty() && !token.fingerprints.iter().any(|fingerprint| trusted.contains(fingerprint)))
}

/// Gets the certificate of the role in this directory. False: it has joined with this token before.
pub async fn join_ahead(
    kind: Kind,
    directory: &Path,
    token: &Token,
    masters: &Masters,
    address: IpAddr,
) -> Result<bool, Error> {
    let member = Member::open(&Setup {
        kind,
        options: &Options { join: Some(token.clone()), ..Options::default() },
        directory,
        masters: Some(masters.clone()),
        listen: SocketAddr::new(address, 0),
        advertise: None,
        framework: None,
        host_options: &HostOptions::default(),
        is_insecure: false,
    })?;
    if member.new_token().is_none() {
        return Ok(false);
    }
    member.join_with(token, TIMEOUT).await.map(|()| true)
}
