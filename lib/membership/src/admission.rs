//! Joins on behalf of a role before it starts, so that its token is not stored and a refusal reaches the operator.

use crate::{
    Error, Member, Options, Setup,
    certificate::enrol_and_renew::{Failure, until_decided},
    leader::Leader,
};
use access::{Kind, token::Token};
use coordination::Masters;
use proffer_client::credentials::role_files::Files;
use proffer_client::{credentials::Credential, discovery::Store, secrets, tls::Keyring};
use proffer_proto::v1::EnrolRequest;
use proffer_server::origin_check::HostOptions;
use std::{
    net::{IpAddr, SocketAddr},
    path::Path,
    sync::Arc,
    time::Duration,
};
use tonic::Code;

/// Longer than the election of a leader takes.
const TIMEOUT: Duration = Duration::from_secs(40);

/// Whether the role in this directory has joined a cluster that the token does not know.
pub fn is_of_other_cluster(directory: &Path, token: &Token) -> Result<bool, Error> {
    let trusted = Files::below(directory).state()?.fingerprints;
    Ok(!trusted.is_empty() && !token.fingerprints.iter().any(|fingerprint| trusted.contains(fingerprint)))
}

/// Fails if the cluster would refuse [`join_ahead`]. It writes no file, and does not use up the token.
pub async fn check_join(directory: &Path, token: &Token, masters: &Masters) -> Result<(), Error> {
    if Files::below(directory).state().is_ok_and(|state| state.token_hash == secrets::hash(&token.secret)) {
        return Ok(());
    }
    let keyring = Arc::new(Keyring::trusting(token.fingerprints.clone()));
    let credential = Credential::of_keyring(keyring, "with the token of --join");
    let leader = Leader::new(Some(masters.clone()), Store::of_server(directory).read_only(), credential);
    let request =
        || EnrolRequest { kind: token.kind.to_string(), token: token.reveal(), dry_run: true, ..Default::default() };
    let attempt = || async {
        match leader.call(|mut client| async move { client.enrol(request()).await }).await {
            // A master of an earlier release refuses the empty signing request, but only after it has accepted the token.
            Err(status) if status.code() != Code::InvalidArgument => Err(Failure::of(&status)),
            _ => Ok(()),
        }
    };
    until_decided(TIMEOUT, attempt).await
}

/// Gets the certificate of the role in this directory. Returns whether a running role has to restart for it. That is not
/// needed if its earlier certificate still works, and says the same.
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
    let before = member.current().valid_identity();
    until_decided(TIMEOUT, || member.enrol(Some(token))).await?;
    Ok(before.is_none() || before != member.current().valid_identity())
}
