//! Writes, syncs and compacts an agent's journal, and releases the effects that wait for it.

use crate::{
    kernel::{
        Event,
        hosts::{AgentIndex, Life},
    },
    sabotage::Switch,
    world::World,
};
use agent_core::{Fact, Recipient};

impl World {
    pub(super) fn append_to_journal(&mut self, index: AgentIndex, fact: Fact) {
        if self.forgets_record(&fact) {
            // The record's place is taken, so that the numbers go on; what it said is lost.
            return self.append_record(index, Fact::EpochSeen(proto_types::Epoch(0)));
        }
        self.append_record(index, fact);
    }

    fn append_record(&mut self, index: AgentIndex, fact: Fact) {
        let host = self.agent_mut(index);
        let life = host.life;
        if host.journal.append(fact) {
            host.journal.begin_flush();
            let delay = self.settings.disk_delay(&mut self.kernel.rngs.disk, self.slow_disk) / 4;
            self.kernel.after(delay, Event::JournalFlushed(index, life));
        }
    }

    pub(crate) fn on_journal_flushed(&mut self, index: AgentIndex, life: Life) {
        let slow = self.slow_disk;
        let host = self.agent_mut(index);
        if host.life != life {
            return;
        }
        let from = host.journal.safe();
        let more = host.journal.end_flush();
        let safe = host.journal.safe();
        host.stored += (safe - from) as u64;
        let new = &host.journal.entries()[from..safe];
        new.iter().for_each(|fact| host.durability.wrote(fact));
        if new.iter().any(Fact::must_be_synced) {
            host.synced = safe;
            host.durability.synced_all();
        }
        if more {
            host.journal.begin_flush();
            let delay = self.settings.disk_delay(&mut self.kernel.rngs.disk, slow) / 4;
            self.kernel.after(delay, Event::JournalFlushed(index, life));
        }
        let host = &mut self.agents[index.0 as usize];
        self.checker.journal_stored(index, &host.journal.entries()[from..safe]);
        self.checker.journal_synced(index, host.synced);
        self.sync_journal(index);
        self.release_agent(index);
        self.compact_journal(index);
    }

    /// Starts to sync what a master waits for, unless a sync is under way.
    fn sync_journal(&mut self, index: AgentIndex) {
        let host = &mut self.agents[index.0 as usize];
        let life = host.life;
        if host.durability.begin_sync() {
            host.syncing = host.journal.safe();
            let delay = self.settings.disk_delay(&mut self.kernel.rngs.disk, self.slow_disk);
            self.kernel.after(delay, Event::JournalSynced(index, life));
        }
    }

    pub(crate) fn on_journal_synced(&mut self, index: AgentIndex, life: Life) {
        let host = self.agent_mut(index);
        if host.life != life {
            return;
        }
        host.synced = host.synced.max(host.syncing);
        host.durability.end_sync();
        let synced = host.synced;
        self.checker.journal_synced(index, synced);
        self.sync_journal(index);
        self.release_agent(index);
        self.compact_journal(index);
    }

    fn release_agent(&mut self, index: AgentIndex) {
        let early = self.sabotages(Switch::EndBeforeSync);
        let host = &mut self.agents[index.0 as usize];
        let stored = host.stored;
        let safe = if early { host.stored } else { host.durability.safe().0 };
        let released = host.outbox.release(|recipient| match recipient {
            Recipient::Master(_) => safe,
            _ => stored,
        });
        for effect in released {
            self.emit_agent_effect(index, effect);
        }
    }

    /// Begins a new file of the journal now and then.
    fn compact_journal(&mut self, index: AgentIndex) {
        let limit = self.settings.journal_limit;
        let host = &mut self.agents[index.0 as usize];
        let settled = host.journal.safe() == host.journal.entries().len() && host.outbox.is_empty();
        if host.journal.entries().len() < host.compact_at.max(limit) || !settled {
            return;
        }
        let Some(core) = &host.core else { return };
        host.journal.compact(core.snapshot());
        host.synced = host.journal.safe();
        host.durability.synced_all();
        // A sync of the file before is none of this one.
        host.syncing = 0;
        host.compact_at = host.synced * 2;
        self.checker.journal_replaced(index, host.synced);
    }
}
