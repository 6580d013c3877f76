//! What a framework adds to the common driver.

use crate::{DurableCore, Term, Ticket};
use durable_core::Machine;
use membership::Member;
use proffer_framework::Context;
use proto_types::SchedulerEvent;
use std::{collections::BTreeMap, ops::Deref, time::Duration};

/// A framework's own part of the driver: it turns messages into inputs, and carries out actions.
pub trait Shell: Send + 'static {
    /// Its core.
    type Core: Machine;
    /// What those who answer requests send to the driver.
    type Message: Send;
    /// The common term with the framework's additions.
    type Term: Deref<Target = Term<<Self::Core as Machine>::View, Self::Message>> + Send + Sync;

    /// Sees an event before the core does.
    fn on_event(&mut self, _event: &SchedulerEvent) {}

    /// Hands an input to the core.
    fn handle(&mut self, durable: &mut DurableCore<Self::Core>, input: <Self::Core as Machine>::Input) {
        durable.apply(input);
    }

    /// Takes a message from the inbox.
    fn on_message(&mut self, durable: &mut DurableCore<Self::Core>, message: Self::Message);

    /// Carries out an action. Everything that it rests on is stored and shown. `member` records events for the history.
    fn carry_out(&mut self, context: &mut Context<'_>, member: &Member, action: <Self::Core as Machine>::Action);

    /// Everything up to this ticket is stored. If that needed a write, it took this long.
    fn on_stored(&mut self, _ticket: Ticket, _took: Option<Duration>) {}

    /// Everything that can be done now is done. This many actions still wait for the store.
    fn on_settled(&mut self, _held: usize) {}
}

#[derive(Debug)]
pub struct Requests<T> {
    waiting: BTreeMap<u64, T>,
    last: u64,
}

impl<T> Default for Requests<T> {
    fn default() -> Self {
        Self { waiting: BTreeMap::new(), last: 0 }
    }
}

impl<T> Requests<T> {
    pub fn add(&mut self, request: T) -> u64 {
        self.last += 1;
        self.waiting.insert(self.last, request);
        self.last
    }

    pub fn take(&mut self, number: u64) -> Option<T> {
        self.waiting.remove(&number)
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }
}
