//! Tracks the requests that ZooKeeper has not answered yet.

use crate::{Answer, Request, Ticket};
use proto_types::time::Monotonic;
use std::collections::BTreeMap;

/// The unanswered requests, each with its purpose.
#[derive(Debug)]
pub(crate) struct PendingRequests<P> {
    last_ticket: u64,
    /// The number of the current connection. It increases whenever the connection breaks or returns.
    connection: u64,
    waiting: BTreeMap<Ticket, SentRequest<P>>,
    /// The requests that the caller has yet to send.
    pub(crate) unsent: Vec<(Ticket, Request)>,
    pub(crate) now: Monotonic,
}

#[derive(Debug)]
struct SentRequest<P> {
    purpose: P,
    sent: Monotonic,
    connection: u64,
}

impl<P> PendingRequests<P> {
    pub(crate) fn new(now: Monotonic) -> Self {
        Self { last_ticket: 0, connection: 0, waiting: BTreeMap::new(), unsent: Vec::new(), now }
    }

    pub(crate) fn ask(&mut self, purpose: P, request: Request) {
        self.last_ticket += 1;
        let ticket = Ticket(self.last_ticket);
        self.waiting.insert(ticket, SentRequest { purpose, sent: self.now, connection: self.connection });
        self.unsent.push((ticket, request));
    }

    /// Returns the request's purpose, the time at which it was sent, and the answer. Returns `None` for a request from
    /// an earlier connection, because its answer may come from another session.
    pub(crate) fn take(&mut self, ticket: Ticket, answer: Answer) -> Option<(P, Monotonic, Answer)> {
        let request = self.waiting.remove(&ticket)?;
        (request.connection == self.connection).then_some((request.purpose, request.sent, answer))
    }

    /// Ignores the answers to all earlier requests from now on.
    pub(crate) fn disconnect(&mut self) {
        self.connection += 1;
    }
}
