//! Limits each caller's `exec` and `cp` sessions and file streams on an agent. The agent only limits their total,
//! because it does not know who asks.

use access::{Identity, Kind};
use proto_types::{AgentId, Principal};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tonic::Status;

/// Half of an agent's sessions.
const SESSIONS_PER_CALLER_MAX: usize = 32;

/// Enough to follow both streams of a hundred tasks.
const STREAMS_PER_CALLER_MAX: usize = 200;

/// An agent does not answer requests beyond this.
const STREAMS_MAX: usize = 256;

/// Who has a stream, and whether it is a session.
type Holder = (Principal, bool);

#[derive(Clone, Default)]
pub(super) struct OpenStreams(Arc<Mutex<BTreeMap<AgentId, Vec<Holder>>>>);

/// Counts as an open stream until it is dropped.
pub(super) struct StreamSlot {
    streams: OpenStreams,
    agent: AgentId,
    holder: Holder,
}

impl OpenStreams {
    pub(super) fn take(&self, agent: &AgentId, caller: &Identity, is_session: bool) -> Result<StreamSlot, Status> {
        let mut agents = self.lock();
        let open = agents.entry(agent.clone()).or_default();
        // Services and callers without credentials stand for many people.
        let has_share = matches!(caller.kind, Kind::User | Kind::Task);
        let own = || open.iter().filter(|(principal, _)| has_share && *principal == caller.principal);
        let full = |limit: usize, what: &str| {
            let why =
                format!("{} is at its limit of {limit} open {what} on agent {agent}; close one", caller.principal);
            Err(Status::resource_exhausted(why))
        };
        if is_session && own().filter(|(_, is_session)| *is_session).count() >= SESSIONS_PER_CALLER_MAX {
            return full(SESSIONS_PER_CALLER_MAX, "exec and cp sessions");
        }
        if own().count() >= STREAMS_PER_CALLER_MAX {
            return full(STREAMS_PER_CALLER_MAX, "files and sessions");
        }
        if open.len() >= STREAMS_MAX {
            let why =
                format!("agent {agent} is at its limit of {STREAMS_MAX} open files and sessions; try again later");
            return Err(Status::resource_exhausted(why));
        }
        let holder = (caller.principal.clone(), is_session);
        open.push(holder.clone());
        Ok(StreamSlot { streams: self.clone(), agent: agent.clone(), holder })
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<AgentId, Vec<Holder>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for StreamSlot {
    fn drop(&mut self) {
        let mut agents = self.streams.lock();
        let Some(open) = agents.get_mut(&self.agent) else { return };
        if let Some(index) = open.iter().position(|holder| *holder == self.holder) {
            open.swap_remove(index);
        }
        if open.is_empty() {
            agents.remove(&self.agent);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_leaves_room_for_others() {
        let user =
            |name: &str| Identity { principal: name.parse().unwrap(), kind: Kind::User, ..Identity::unchecked() };
        let [agent, other] = ["A1", "A2"].map(|id| AgentId::new(id).unwrap());
        let streams = OpenStreams::default();
        let ann = user("user:ann");
        let bob = user("user:bob");
        let fill = |caller: &Identity, is_session: bool| -> Vec<StreamSlot> {
            std::iter::from_fn(|| streams.take(&agent, caller, is_session).ok()).collect()
        };
        let mut sessions = fill(&ann, true);
        let files = fill(&ann, false);
        assert_eq!((sessions.len(), files.len()), (32, 168));
        assert!(streams.take(&agent, &bob, true).is_ok() && streams.take(&other, &ann, true).is_ok());
        assert_eq!(fill(&Identity::unchecked(), true).len(), 56);
        sessions.pop();
        assert_eq!(fill(&ann, true).len(), 1);
        drop((sessions, files));
        assert!(streams.lock().is_empty());
    }
}
