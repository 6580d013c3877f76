//! The certificates of a process and the authorities that it trusts. Both may change while it runs.

use super::tickets::Tickets;
use arc_swap::{ArcSwap, ArcSwapOption};
use rustls::{
    SignatureScheme,
    client::ResolvesClientCert,
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use std::{fmt, sync::Arc};
use tokio::sync::watch;

/// The certificates of a process and the authorities that it trusts. New connections use what it holds at that moment.
#[derive(Default)]
pub struct Keyring {
    /// Names a role. Proffer's own clients and servers see it.
    own: ArcSwapOption<CertifiedKey>,
    /// Other clients see it, if there is one.
    public: ArcSwapOption<CertifiedKey>,
    trusted: watch::Sender<Vec<String>>,
    /// Replaced after `own` or `trusted` has changed. Open connections put their late tickets into the old one.
    tickets: ArcSwap<Tickets>,
}

impl Keyring {
    /// One without certificates that trusts the authorities with these fingerprints.
    #[must_use]
    pub fn trusting(fingerprints: Vec<String>) -> Self {
        Self { trusted: watch::Sender::new(fingerprints), ..Self::default() }
    }

    /// Trusts the authorities with these fingerprints, and no others.
    pub fn trust(&self, fingerprints: Vec<String>) {
        if self.trusted.send_if_modified(|trusted| std::mem::replace(trusted, fingerprints) != *trusted) {
            self.tickets.store(Arc::default());
        }
    }

    /// Sets the certificate that names this process's role, and another one for browsers and other people's clients.
    pub fn hold(&self, own: Option<Arc<CertifiedKey>>, public: Option<Arc<CertifiedKey>>) {
        let new = own.as_ref().map(Arc::as_ptr);
        if self.own.swap(own).as_ref().map(Arc::as_ptr) != new {
            self.tickets.store(Arc::default());
        }
        self.public.store(public);
    }

    pub(super) fn tickets(&self) -> Arc<Tickets> {
        self.tickets.load_full()
    }

    /// Whether it has a certificate, and too few recent session tickets for an election.
    pub(crate) fn needs_tickets(&self) -> bool {
        self.has_certs() && !self.tickets.load().are_enough()
    }

    #[must_use]
    pub fn own(&self) -> Option<Arc<CertifiedKey>> {
        self.own.load_full()
    }

    #[must_use]
    pub fn can_serve(&self) -> bool {
        self.own.load().is_some() || self.public.load().is_some()
    }

    /// Whether it trusts nobody, as on a cluster without certificates.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.trusted.borrow().is_empty()
    }

    /// The fingerprints of the authorities that it trusts, now and later.
    #[must_use]
    pub fn trusted(&self) -> watch::Receiver<Vec<String>> {
        self.trusted.subscribe()
    }
}

impl fmt::Debug for Keyring {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Keyring({:?})", *self.trusted.borrow())
    }
}

impl ResolvesServerCert for Keyring {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let is_own_client = hello.alpn().is_some_and(|mut offered| offered.any(|one| one == super::OWN_CLIENT));
        let (first, second) = if is_own_client { (&self.own, &self.public) } else { (&self.public, &self.own) };
        first.load_full().or_else(|| second.load_full())
    }
}

impl ResolvesClientCert for Keyring {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.own.load_full()
    }

    fn has_certs(&self) -> bool {
        self.own.load().is_some()
    }
}
