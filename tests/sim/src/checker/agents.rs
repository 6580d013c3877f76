//! Tells the checker what agents receive, do and journal.

use super::{Checker, invariants::Invariant};
use crate::kernel::hosts::AgentIndex;
use proto_types::Epoch;

impl Checker {
    /// An agent is about to receive a message.
    pub fn agent_receives(&mut self, index: AgentIndex, epoch: Epoch) {
        self.fences[index.0 as usize].receives(epoch);
    }

    /// It has received the message.
    pub fn agent_received(&mut self, index: AgentIndex) {
        self.fences[index.0 as usize].received();
    }

    /// An agent does something, though it may have to wait.
    pub fn agent_makes(&mut self, index: AgentIndex, effect: &agent_core::Effect) {
        if let Some(detail) = self.fences[index.0 as usize].makes(effect) {
            self.violate(Invariant::NoAgentActsOnALowerEpoch, format!("{index} {detail}"));
        }
    }

    /// Something of an agent leaves.
    pub fn agent_sends(&mut self, index: AgentIndex, effect: &agent_core::Effect) {
        if let Some(detail) = self.journals[index.0 as usize].judge(effect) {
            self.violate(Invariant::NothingIsDoneBeforeItIsJournalled, format!("{index} {detail}"));
        }
    }

    /// Records of an agent's journal are stored.
    pub fn journal_stored(&mut self, index: AgentIndex, facts: &[agent_core::Fact]) {
        for fact in facts {
            self.journals[index.0 as usize].store(fact);
            self.fences[index.0 as usize].stored(fact);
            self.evidence.journalled(index, fact);
            if let agent_core::Fact::Identified { agent, .. } = fact {
                self.identities.insert(agent.clone(), index);
            }
        }
    }

    /// The first records of an agent's journal outlive the machine.
    pub fn journal_synced(&mut self, index: AgentIndex, records: usize) {
        self.journals[index.0 as usize].sync(records);
    }

    /// An agent's journal is begun anew with so many records.
    pub fn journal_replaced(&mut self, index: AgentIndex, records: usize) {
        self.journals[index.0 as usize].replace(records);
    }

    /// The agent process is gone; its journal holds this.
    pub fn journal_settled(&mut self, index: AgentIndex, facts: &[agent_core::Fact]) {
        self.journals[index.0 as usize].rebuild(facts);
        self.fences[index.0 as usize].crashed();
        for fact in facts {
            self.fences[index.0 as usize].stored(fact);
            self.evidence.journalled(index, fact);
        }
    }

    /// The machine was started anew; its journal holds this.
    pub fn journal_lost(&mut self, index: AgentIndex, facts: &[agent_core::Fact]) {
        self.journals[index.0 as usize].rebuild(facts);
        self.evidence.lost(index);
        facts.iter().for_each(|fact| self.evidence.journalled(index, fact));
    }
}
