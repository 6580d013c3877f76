//! Offer constraints, with which a framework tells the master which offers it wants.
//!
//! As in Mesos, an agent must meet all constraints of at least one group. Unlike in Mesos, a framework can also set
//! minimum amounts.

use crate::{
    agent::AgentInfo,
    attributes::AttributeValue,
    resources::{Quantities, Resources},
};
use std::fmt;

/// The property of an agent that a constraint tests.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Selector {
    /// The attribute of this name.
    Attribute(String),
    /// The agent's hostname.
    Hostname,
    /// The agent's region.
    Region,
    /// The agent's zone.
    Zone,
}

/// The test for the selected property.
///
/// `Equals` and `NotEquals` only compare text. If an attribute is a number or a list of ranges, it passes both tests,
/// whatever its value is. It also passes `Exists`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Predicate {
    /// The agent has the property.
    Exists,
    /// The agent lacks the property.
    NotExists,
    /// The agent has the property, and it equals this text.
    Equals(String),
    /// The agent lacks the property, or it differs from this text.
    NotEquals(String),
}

/// One requirement that an agent must meet.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Constraint {
    /// The property to test.
    pub selector: Selector,
    /// The test that the property must pass.
    pub predicate: Predicate,
}

/// The offers that a framework wants for one role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OfferConstraints {
    /// An agent must meet all constraints of one of these groups. If there are no groups, every agent qualifies.
    pub groups: Vec<Vec<Constraint>>,
    /// The framework only gets an offer for an agent on which all these amounts are free. If this is empty, the
    /// master's own minimum size for offers applies.
    pub minimum: Quantities,
}

impl Constraint {
    /// Whether the agent meets this constraint.
    #[must_use]
    pub fn admits(&self, agent: &AgentInfo) -> bool {
        let text = match &self.selector {
            Selector::Attribute(name) => return self.admits_attribute(agent, name),
            Selector::Hostname => Some(agent.hostname.as_str()),
            Selector::Region => agent.region.as_deref(),
            Selector::Zone => agent.zone.as_deref(),
        };
        self.predicate.admits(text)
    }

    fn admits_attribute(&self, agent: &AgentInfo, name: &str) -> bool {
        match agent.attributes.named(name).next() {
            Some(AttributeValue::Text(text)) => self.predicate.admits(Some(text)),
            Some(_) => self.predicate != Predicate::NotExists,
            None => self.predicate.admits(None),
        }
    }
}

impl Predicate {
    fn admits(&self, text: Option<&str>) -> bool {
        match self {
            Self::Exists => text.is_some(),
            Self::NotExists => text.is_none(),
            Self::Equals(wanted) => text == Some(wanted),
            Self::NotEquals(unwanted) => text != Some(unwanted),
        }
    }
}

impl OfferConstraints {
    /// Whether the agent meets the constraints. The agent's free resources are not considered.
    #[must_use]
    pub fn admits_agent(&self, agent: &AgentInfo) -> bool {
        self.groups.is_empty() || self.groups.iter().any(|group| group.iter().all(|c| c.admits(agent)))
    }

    /// Whether these free resources reach the minimum.
    #[must_use]
    pub fn admits_amounts(&self, free: &Resources) -> bool {
        self.minimum.iter().all(|(name, amount)| free.scalar(name) >= *amount)
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.selector {
            Selector::Attribute(name) => write!(f, "attribute {name}")?,
            Selector::Hostname => write!(f, "hostname")?,
            Selector::Region => write!(f, "region")?,
            Selector::Zone => write!(f, "zone")?,
        }
        match &self.predicate {
            Predicate::Exists => write!(f, " exists"),
            Predicate::NotExists => write!(f, " does not exist"),
            Predicate::Equals(text) => write!(f, " = {text}"),
            Predicate::NotEquals(text) => write!(f, " != {text}"),
        }
    }
}
