//! Converts the conditions of agents.

use crate::v1;
use proto_types::{AgentCondition, ConditionKind};

/// Leaves out the kinds of later releases.
#[must_use]
pub fn conditions_from_wire(wire: &[v1::AgentCondition]) -> Vec<AgentCondition> {
    wire.iter().filter_map(condition).take(AgentCondition::COUNT_MAX).collect()
}

#[must_use]
pub fn conditions_to_wire(conditions: &[AgentCondition]) -> Vec<v1::AgentCondition> {
    conditions.iter().map(Into::into).collect()
}

pub(crate) fn condition(wire: &v1::AgentCondition) -> Option<AgentCondition> {
    Some(AgentCondition::new(ConditionKind::named(&wire.kind)?, &wire.subject, &wire.message))
}

/// An agent before 0.5 only says whether its disk is full.
pub(crate) fn of_pong(wire: &v1::Pong) -> Vec<AgentCondition> {
    if wire.disk_full && wire.conditions.is_empty() {
        return vec![AgentCondition::new(ConditionKind::DiskFull, "", "The disk of its work directory is full.")];
    }
    conditions_from_wire(&wire.conditions)
}

impl From<&AgentCondition> for v1::AgentCondition {
    fn from(condition: &AgentCondition) -> Self {
        let subject = condition.subject.clone();
        let message = condition.message.clone();
        Self { kind: condition.kind.name().to_owned(), subject, message }
    }
}

impl v1::AgentRecord {
    /// Whether neither an operator nor a condition keeps all work away from it.
    #[must_use]
    pub fn is_in_service(&self) -> bool {
        let is_broken =
            self.conditions.iter().filter_map(|one| ConditionKind::named(&one.kind)).any(ConditionKind::stops_all_work);
        matches!(self.duty(), v1::AgentDuty::Active | v1::AgentDuty::Unspecified) && !is_broken
    }
}
