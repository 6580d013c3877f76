//! A role's credential in a second process of that role. The first process joins and renews.

use crate::{
    Error, Options,
    certificate::operator::OperatorCertificate,
    leader::Leader,
    member::{Current, credential_of},
};
use access::Kind;
use coordination::Masters;
use proffer_client::credentials::role_files::Files;
use proffer_client::{
    discovery::{Discovery, Store},
    tls::Keyring,
};
use std::{path::Path, sync::Arc, time::Duration};

/// Between two looks at the files.
const INTERVAL: Duration = Duration::from_secs(2);

/// Makes this process's clients use the credential and the known addresses in a role's directory, also after a renewal.
/// Returns the way to the leading master.
pub fn borrow(kind: Kind, options: &Options, directory: &Path, masters: Masters) -> Result<Discovery, Error> {
    let keyring = Arc::<Keyring>::default();
    let store = Store::of_server(directory);
    let files = Files::below(directory);
    let options = options.clone();
    let mut held = read(kind, &options, &files)?;
    held.fill(&keyring);
    let credential = credential_of(&keyring);
    credential.clone().adopt();
    store.clone().adopt();
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(INTERVAL).await;
            if let Some(new) = read(kind, &options, &files).ok().filter(|new| differs(new, &held)) {
                held = new;
                held.fill(&keyring);
            }
        }
    });
    let discovery = Leader::new(Some(masters), store, credential).discovery;
    discovery.ok_or_else(|| Error::Refused("no master address was given; add --master".to_owned()))
}

fn read(kind: Kind, options: &Options, files: &Files) -> Result<Current, Error> {
    let state = files.state()?;
    let issued = files.certificate()?;
    let given = OperatorCertificate::read(options, kind)?;
    Ok(Current { state, issued, given, ..Current::default() })
}

fn differs(one: &Current, other: &Current) -> bool {
    let chains = |current: &Current| {
        let given = current.given.as_ref().map(|given| &given.certificate);
        [current.issued.as_ref(), given].map(|certificate| certificate.map(|certificate| certificate.cert.clone()))
    };
    one.state != other.state || chains(one) != chains(other)
}
