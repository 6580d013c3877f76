//! Finds other agents for a retry. An agent on which jobs fail at once is always free, and would get all retries.

use super::{Round, Search};
use crate::{Element, Job, View};
use batch_api::Outcome;
use proto_types::AgentId;

impl Job {
    /// An element whose last attempt may have failed because of its agents.
    pub(crate) fn failed_element(&self, index: u32) -> Option<&Element> {
        let has_failed = |outcome| matches!(outcome, Outcome::Failed | Outcome::NodeFail);
        let element = self.elements.get(&index)?;
        element.end.as_ref().filter(|end| has_failed(end.outcome)).map(|_| &**element)
    }
}

impl Element {
    pub(crate) fn ran_on(&self, agent: &AgentId) -> bool {
        self.ranks.iter().any(|rank| rank.agent == agent.as_str())
    }
}

impl Round {
    /// As [`Round::find`], but without the agents of an attempt that has failed.
    pub(super) fn find_elsewhere(
        &self,
        view: &View,
        search: &Search<'_>,
        failed: &Element,
    ) -> Option<Vec<(usize, u32)>> {
        let fit = |index: usize| {
            if failed.ran_on(&self.nodes[index].agent) { 0 } else { self.usable_fit(view, index, search) }
        };
        self.place(search.needs, &(0..self.nodes.len()).map(fit).enumerate().collect::<Vec<_>>())
    }
}
