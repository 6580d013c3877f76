//! Tells request handlers which instance leads, and gives them the term if it is this one.

pub(crate) mod factory;
pub(crate) mod lifecycle;
pub(crate) mod term;

use arc_swap::ArcSwapOption;
use coordination::LeaderState;
use std::{future::pending, sync::Arc};
use tokio::sync::watch;

/// Who leads. `T` is what those who answer have of a term.
#[derive(Debug)]
pub struct Leadership<T> {
    address: String,
    /// Who leads if others may.
    elected: Option<watch::Receiver<LeaderState>>,
    term: ArcSwapOption<T>,
    /// Counts new terms, views and problems.
    pub(crate) changes: watch::Sender<u64>,
}

impl<T> Leadership<T> {
    #[must_use]
    pub fn new(address: String, elected: Option<watch::Receiver<LeaderState>>) -> Self {
        Self { address, elected, term: ArcSwapOption::empty(), changes: watch::Sender::new(0) }
    }

    /// How others reach this instance, `host:port`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Waits until this instance knows the leader of its election, if there is an election.
    pub(crate) fn election_seen(&self) -> impl Future<Output = ()> + use<T> {
        let elected = self.elected.clone();
        async move {
            if let Some(mut elected) = elected {
                // Without a store, the process is ending.
                let _ = elected.wait_for(|state| state.leader.is_some()).await;
            }
        }
    }

    /// The term of this instance; none: it does not lead.
    #[must_use]
    pub fn term(&self) -> Option<Arc<T>> {
        self.term.load_full()
    }

    #[must_use]
    pub const fn is_elected(&self) -> bool {
        self.elected.is_some()
    }

    #[must_use]
    pub fn other_leader(&self) -> Option<String> {
        let leader = self.elected.as_ref()?.borrow().leader.as_ref()?.address.clone();
        (leader != self.address).then_some(leader)
    }

    /// Waits until somebody else leads than this one did.
    pub async fn replaced(&self, leader: &str) {
        let is_other = |state: &LeaderState| state.leader.as_ref().is_some_and(|known| known.address != leader);
        let seen = match self.elected.clone() {
            Some(mut elected) => elected.wait_for(is_other).await.is_ok(),
            None => false,
        };
        if !seen {
            // Nobody will ever say so.
            pending::<()>().await;
        }
    }

    pub fn begin(&self, term: Arc<T>) {
        self.term.store(Some(term));
        self.touch();
    }

    /// This instance leads no more; the term that it had.
    pub fn end(&self) -> Option<Arc<T>> {
        let term = self.term.swap(None);
        self.touch();
        term
    }

    /// Changes when a term of this instance begins or ends, and with every new view or list of problems.
    #[must_use]
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.changes.subscribe()
    }

    pub fn touch(&self) {
        self.changes.send_modify(|count| *count += 1);
    }
}
