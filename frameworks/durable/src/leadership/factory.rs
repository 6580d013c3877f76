//! The trait with which a framework builds its leader from the store when a term begins.

use crate::{DurableCore, Error, Instance, Shell};
use coordination::Objects;
use proffer_framework::Framework;
use std::sync::Arc;
use tokio::sync::mpsc;

pub type TermOf<O> = <<O as LeaderFactory>::Shell as Shell>::Term;

pub trait LeaderFactory: Sync + Sized {
    /// The framework's part of the driver.
    type Shell: Shell;

    /// Rebuilds everything from the store.
    ///
    /// # Errors
    /// What another term would not make better.
    fn begin_term(
        &self,
        instance: &Instance<TermOf<Self>>,
        objects: Objects,
    ) -> Result<(NewTerm<Self::Shell>, Framework), Error>;

    /// This term is over.
    fn end_term(&self, _term: &TermOf<Self>) {}
}

/// What a term begins with.
pub struct NewTerm<S: Shell> {
    pub shell: S,
    pub durable: DurableCore<S::Core>,
    pub term: Arc<S::Term>,
    pub messages: mpsc::Receiver<S::Message>,
}
