//! Stores the list of the cluster's servers in the registry. `Master` does not use the list itself. The
//! `ProblemDetector` uses it to find servers that are down.

use crate::{LogIndex, Master};
use proto_types::{Principal, registry::Fact, server::ServerChange};

impl Master {
    pub(crate) fn store_servers(&mut self, principal: &Principal, changes: Vec<ServerChange>) -> Option<LogIndex> {
        let mut written = None;
        for change in changes {
            self.apply_server_change(change.clone());
            written = Some(self.out.append(principal, Fact::ServerChanged(Box::new(change))));
        }
        written
    }

    pub(crate) fn apply_server_change(&mut self, (key, state): ServerChange) {
        match state {
            Some(state) => drop(self.servers.insert(key, state)),
            None => drop(self.servers.remove(&key)),
        }
    }

    pub(crate) fn server_facts(&self) -> impl Iterator<Item = Fact> {
        self.servers.iter().map(|(key, state)| Fact::ServerChanged(Box::new((key.clone(), Some(state.clone())))))
    }

    #[must_use]
    pub fn servers(&self) -> &crate::problems::StoredServers {
        &self.servers
    }
}
