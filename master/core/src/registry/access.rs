//! Stores the records of users, tokens and machines. The records are encrypted, so the core does not read them.

use crate::{LogIndex, Master};
use proto_types::{Principal, registry::Fact};
use std::sync::Arc;

impl Master {
    /// Stores records, and removes those whose value is `None`. All changes reach the log in one batch.
    pub(crate) fn store_access(
        &mut self,
        principal: &Principal,
        records: Vec<(String, Option<Arc<[u8]>>)>,
    ) -> Option<LogIndex> {
        let mut written = None;
        for (key, sealed) in records {
            self.apply_access_record(principal.clone(), key.clone(), sealed.clone());
            written = Some(self.out.append(principal, Fact::AccessChanged { key, sealed }));
        }
        written
    }

    pub(crate) fn apply_access_record(&mut self, principal: Principal, key: String, sealed: Option<Arc<[u8]>>) {
        match sealed {
            Some(sealed) => drop(self.access.insert(key, (principal, sealed))),
            None => drop(self.access.remove(&key)),
        }
    }
}
