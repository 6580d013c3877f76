//! Tells marathon-lite which challenges HAProxy answers, and fetches the certificates that it has ordered.

use super::{Source, api::Api};
use crate::config::AcmeDirectory;
use haproxy_gen_core::model::Acme;
use proffer_client::exit::chain;
use proffer_server::shutdown::CancellationToken;
use serde::Deserialize;
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::watch, time::sleep};

const INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Api(#[from] super::api::Error),
    /// The parser's message might quote a key.
    #[error("the answer is not that of marathon-lite")]
    Answer,
    #[error("cannot write into --dir")]
    Write(#[from] std::io::Error),
}

#[derive(Deserialize)]
struct Update {
    thumbprint: Option<String>,
    certificates: BTreeMap<String, String>,
}

/// Keeps the directory up to date for the names that HAProxy has `loaded`. Without such names, nothing is asked.
pub(crate) fn fetch_certificates(
    source: &Source,
    directory: AcmeDirectory,
    mut loaded: watch::Receiver<Option<Acme>>,
    stop: CancellationToken,
) {
    let mut api = Api::new(source);
    tokio::spawn(stop.run_until_cancelled_owned(async move {
        let mut logged = None;
        loop {
            let acme = loaded.borrow_and_update().clone();
            if let Some(acme) = &acme {
                directory.retain(|host| acme.hosts.contains_key(host));
            }
            let wanted = acme.filter(|acme| !acme.hosts.is_empty());
            if let Some(acme) = &wanted {
                let failure = Box::pin(fetch(&api, &directory, acme)).await.err().map(|error| chain(&error));
                if let Some(why) = &failure {
                    api.next_instance();
                    if logged.is_none() {
                        tracing::warn!(why, "cannot fetch certificates from marathon-lite; keeping the current ones");
                    }
                }
                logged = failure;
            }
            tokio::select! {
                changed = loaded.changed() => if changed.is_err() { return },
                () = sleep(INTERVAL), if wanted.is_some() => {}
            }
        }
    }));
}

async fn fetch(api: &Api, directory: &AcmeDirectory, acme: &Acme) -> Result<(), Error> {
    let hosts: BTreeMap<&String, Option<String>> = acme.hosts.keys().map(|host| (host, directory.hash(host))).collect();
    let answer = api.exchange_certificates(&json!({"thumbprint": acme.thumbprint, "hosts": hosts})).await?;
    let update: Update = serde_json::from_slice(&answer).map_err(|_| Error::Answer)?;
    if let Some(thumbprint) = &update.thumbprint {
        directory.write_thumbprint(thumbprint)?;
    }
    for (host, pem) in update.certificates.iter().filter(|(host, _)| acme.hosts.contains_key(*host)) {
        directory.write_certificate(host, pem)?;
        tracing::info!(host, "fetched a certificate");
    }
    Ok(())
}
