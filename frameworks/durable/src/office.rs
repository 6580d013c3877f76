//! What an instance does when it is its turn to lead.

use crate::{Error, Instance, Keeper, Shell};
use coordination::Objects;
use proffer_framework::Framework;
use std::sync::Arc;
use tokio::sync::mpsc;

/// The term of an office's shell.
pub type TermOf<O> = <<O as Office>::Shell as Shell>::Term;

/// What all terms of a framework have in common.
pub trait Office: Sync + Sized {
    /// The framework's part of the driver.
    type Shell: Shell;

    /// Rebuilds everything from the store.
    ///
    /// # Errors
    /// What another term would not make better.
    fn take(
        &self,
        instance: &Instance<TermOf<Self>>,
        objects: Objects,
    ) -> Result<(Taken<Self::Shell>, Framework), Error>;

    /// This term is over.
    fn leave(&self, _term: &TermOf<Self>) {}
}

/// What a term begins with.
pub struct Taken<S: Shell> {
    /// The framework's part of the driver.
    pub shell: S,
    /// The core with its store.
    pub keeper: Keeper<S::Core>,
    /// The term, for those who answer requests.
    pub term: Arc<S::Term>,
    /// The other end of the term's inbox.
    pub messages: mpsc::Receiver<S::Message>,
}
