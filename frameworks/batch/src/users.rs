//! Tells the core which of its jobs' users still exist, and what they may do now.

use crate::{driver::Message, term::Term};
use batch_core::{Input, UserState};
use membership::Member;
use proffer_server::gate::{Denial, Verifier};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;

/// The master announces changes. This covers the owners of new jobs, and jobs that can be handed over later.
const REPEAT: Duration = Duration::from_secs(10);

const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Follows the users in the background until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(keep_supplying(Arc::clone(term)))));
}

async fn keep_supplying(term: Arc<Term>) {
    let mut changes = term.member.changes();
    loop {
        changes.mark_unchanged();
        let ids = term.view().users().into_iter().map(str::to_owned).collect();
        let states = Box::pin(states(&term.member, ids)).await;
        let pause = if states.is_some() { REPEAT } else { RETRY_PAUSE };
        if let Some(states) = states {
            term.inbox().put(Message::Input(Input::Users(states))).await;
        }
        drop(timeout(pause, changes.changed()).await);
    }
}

/// None: no master answers.
pub(crate) async fn states(member: &Member, ids: BTreeSet<String>) -> Option<BTreeMap<String, UserState>> {
    let mut states = BTreeMap::new();
    if member.is_open() {
        return Some(states);
    }
    for id in ids {
        let state = match member.responsible_user(&id).await {
            Ok(verified) => UserState::Present(verified.identity),
            Err(Denial::ExpiredOrWithdrawn { .. }) => UserState::Removed,
            Err(Denial::Unavailable(_)) => return None,
            Err(_) => continue,
        };
        states.insert(id, state);
    }
    Some(states)
}
