//! Session tickets, with which a machine resumes a TLS session at whichever master leads.

use super::certificate::first_expiry;
use crate::clock;
use rustls::{
    ClientConfig, NamedGroup,
    client::{
        ClientSessionStore, Resumption, TicketRequest, Tls12ClientSessionValue, Tls13ClientSessionValue,
        danger::ServerCertVerifier,
    },
    pki_types::{CertificateDer, ServerName},
};
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

/// The most tickets that a leader issues in one handshake.
pub const TICKETS_PER_HANDSHAKE: u8 = 8;

/// Each connection uses up a ticket, also each one to a standby during an election.
const HELD_MAX: usize = 32;

/// Ordinary connections ask for no more than is needed to hold so many, because tickets cost the leader time.
const HELD_MIN: u8 = 2;

/// A ticket is replaced after a day. TLS allows it a week.
const FRESH_MS: u64 = 24 * 3600 * 1000;

/// The tickets for one certificate and one set of trusted authorities.
#[derive(Debug, Default)]
pub(super) struct Tickets {
    /// The latest first.
    held: Mutex<VecDeque<Ticket>>,
    /// rustls only resumes a session with the very verifier that began it.
    pub(super) verifier: OnceLock<Arc<dyn ServerCertVerifier>>,
}

#[derive(Debug)]
struct Ticket {
    value: Tls13ClientSessionValue,
    received_ms: u64,
    /// When the certificates of the master that began the session expire.
    expires_ms: u64,
}

impl Tickets {
    pub(super) fn are_enough(&self) -> bool {
        let now_ms = clock::now();
        let is_fresh = |ticket: &&Ticket| now_ms < ticket.expires_ms.min(ticket.received_ms + FRESH_MS);
        self.held().iter().filter(is_fresh).count() == HELD_MAX
    }

    fn held(&self) -> MutexGuard<'_, VecDeque<Ticket>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes and stores the tickets of one connection, whatever the server's name.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) tickets: Arc<Tickets>,
    /// Whether the connection only fetches tickets. It uses none, so the master's present certificate is checked.
    is_fetch: bool,
    /// Empty until the handshake has succeeded.
    expires_ms: OnceLock<u64>,
}

impl Session {
    pub(super) fn resuming(tickets: Arc<Tickets>) -> Arc<Self> {
        Arc::new(Self { tickets, is_fetch: false, expires_ms: OnceLock::new() })
    }

    pub(super) fn fetching(tickets: Arc<Tickets>) -> Arc<Self> {
        Arc::new(Self { tickets, is_fetch: true, expires_ms: OnceLock::new() })
    }

    pub(super) fn configure(self: &Arc<Self>, configuration: &mut ClientConfig) {
        configuration.resumption = Resumption::store(Arc::clone(self) as _);
        configuration.send_ticket_request = Some(TicketRequest {
            new_session_count: if self.is_fetch { TICKETS_PER_HANDSHAKE } else { HELD_MIN },
            resumption_count: u8::from(self.tickets.held().len() <= usize::from(HELD_MIN)),
        });
    }

    /// Takes the server's certificates. After a resumption they are those of the master that began the session, so
    /// resuming again and again does not extend it.
    pub(super) fn established(&self, chain: &[CertificateDer<'_>]) {
        self.expires_ms.get_or_init(|| first_expiry(chain));
    }
}

impl ClientSessionStore for Session {
    fn insert_tls13_ticket(&self, _: ServerName<'static>, value: Tls13ClientSessionValue) {
        let Some(&expires_ms) = self.expires_ms.get() else { return };
        let mut held = self.tickets.held();
        held.truncate(HELD_MAX - 1);
        held.push_front(Ticket { value, received_ms: clock::now(), expires_ms });
    }

    fn take_tls13_ticket(&self, _: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        if self.is_fetch {
            return None;
        }
        let mut held = self.tickets.held();
        let now_ms = clock::now();
        held.retain(|ticket| now_ms < ticket.expires_ms);
        held.pop_front().map(|ticket| ticket.value)
    }

    fn set_kx_hint(&self, _: ServerName<'static>, _: NamedGroup) {}

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        None
    }

    fn set_tls12_session(&self, _: ServerName<'static>, _: Tls12ClientSessionValue) {}

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        None
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {}
}
