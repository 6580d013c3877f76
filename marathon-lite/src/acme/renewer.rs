//! The task that orders certificates, one at a time, for as long as the term lasts.

use super::{
    server::{self, Error, Server},
    stored::{self, ACCOUNT_KEY, AccountKey, CERTIFICATE_KEY, Certificate},
};
use crate::{
    cipher::Cipher,
    clock,
    leader::{backup::Stored, driver::Message, term::Term},
};
use std::{sync::Arc, time::Duration};
use tokio::time::sleep;

/// How often the apps and the dates are looked at.
const INTERVAL: Duration = Duration::from_secs(1);

/// Loads what earlier leaders have stored, and keeps it renewed. Without a server, it is still handed out.
pub(crate) fn start(term: &Arc<Term>, server: Option<Server>, cipher: Cipher, stored: &Stored) {
    if server.is_none() && stored.is_empty() {
        return;
    }
    let mut state = term.certificates.lock();
    for (key, sealed) in stored {
        if key == ACCOUNT_KEY {
            state.account = stored::open(&cipher, key, sealed);
        } else if let Some(host) = key.strip_prefix(CERTIFICATE_KEY)
            && let Some(certificate) = stored::open::<Certificate>(&cipher, key, sealed)
            && let Some(issued) = certificate.issued(server.as_ref().map(|server| server.url.as_str()))
        {
            state.add(host, issued, certificate.pem);
        }
    }
    let renewer = Renewer { term: Arc::clone(term), server, cipher };
    tokio::spawn(term.over().run_until_cancelled_owned(renewer.run()));
}

struct Renewer {
    term: Arc<Term>,
    server: Option<Server>,
    cipher: Cipher,
}

impl Renewer {
    async fn run(self) {
        let mut views = self.term.views();
        loop {
            let (view, now) = (Arc::clone(&views.borrow_and_update()), clock::timestamp());
            let (unused, next, is_idle) = {
                let mut state = self.term.certificates.lock();
                state.renewals.follow(&view.root, now);
                let unused = state.renewals.remove_unused(now);
                for host in &unused {
                    state.files.remove(host);
                }
                (unused, state.renewals.next(state.account.is_some(), now).map(str::to_owned), state.renewals.is_idle())
            };
            drop(view);
            for host in unused {
                self.store(format!("{CERTIFICATE_KEY}{host}"), None).await;
            }
            if let Some(host) = next {
                if let Err(error) = Box::pin(self.work_on(&host)).await {
                    let why = proffer_client::exit::chain(&error);
                    tracing::warn!(host, why, "cannot get a certificate");
                    self.term.certificates.lock().renewals.on_failed(&host, why, clock::timestamp());
                }
            } else if is_idle && views.changed().await.is_err() {
                return;
            }
            sleep(INTERVAL).await;
        }
    }

    /// Orders a certificate. If there is no account yet, it only registers one, because the load balancers need that first.
    async fn work_on(&self, host: &str) -> Result<(), Error> {
        let server = self.server.as_ref().ok_or(Error::NoServer)?;
        let known = self.term.certificates.lock().account.clone();
        let Some(key) = known else { return self.register(server).await };
        let pem = server::order(&server.account(&key.pkcs8).await?, host).await?;
        let certificate = Certificate { server: server.url.clone(), pem };
        // One that is due already would be ordered again without a pause.
        let issued = certificate.issued(None).filter(|issued| !issued.is_due(clock::timestamp()));
        let issued = issued.ok_or(Error::Unusable)?;
        let key = format!("{CERTIFICATE_KEY}{host}");
        let sealed = stored::seal(&self.cipher, &key, &certificate);
        self.store(key, Some(sealed)).await;
        tracing::info!(host, expires = %issued.expires, "got a certificate");
        self.term.certificates.lock().add(host, issued, certificate.pem);
        Ok(())
    }

    async fn register(&self, server: &Server) -> Result<(), Error> {
        let pkcs8 = server::new_key()?;
        let thumbprint = server.account(&pkcs8).await?.key_thumbprint().to_owned();
        let key = AccountKey { pkcs8, thumbprint };
        self.store(ACCOUNT_KEY.to_owned(), Some(stored::seal(&self.cipher, ACCOUNT_KEY, &key))).await;
        tracing::info!(server = server.url, "registered an ACME account");
        self.term.certificates.lock().account = Some(key);
        Ok(())
    }

    /// Stores or removes a value. A store that keeps failing ends the term, and with it this task.
    async fn store(&self, key: String, value: Option<Vec<u8>>) {
        while self.term.request(|done| Message::Store { key: key.clone(), value: value.clone(), done }).await.is_err() {
            sleep(INTERVAL).await;
        }
    }
}
