//! Which agents a partition has. The batch framework and the master must agree on that.

use crate::{
    AgentInfo,
    attributes::AttributeValue,
    constraints::{Constraint, Predicate, Selector},
    host_list::{lists_host, matches_host},
};
use std::borrow::Cow;

/// The attribute by which an agent names its partitions, with commas between them.
pub const PARTITION_ATTRIBUTE: &str = "partition";

/// Whether a partition has the agent. Without hosts and constraints, it has the agents whose attribute names it.
#[must_use]
pub fn has_agent(
    name: &str,
    hosts: Option<&str>,
    mut constraints: impl ExactSizeIterator<Item = impl AsRef<[Constraint]>>,
    agent: &AgentInfo,
) -> bool {
    if hosts.is_none() && constraints.len() == 0 {
        return lists(agent).any(|list| items(&list).any(|one| one == name));
    }
    hosts.is_none_or(|list| lists_host(list, &agent.hostname)) && constraints.all(|one| meets_any(agent, one.as_ref()))
}

/// The values of an agent's attribute, which it may have several times.
pub fn lists(agent: &AgentInfo) -> impl Iterator<Item = Cow<'_, str>> {
    agent.attributes.named(PARTITION_ATTRIBUTE).map(|value| match value {
        AttributeValue::Text(text) => Cow::Borrowed(text.as_str()),
        number => Cow::Owned(number.to_string()),
    })
}

/// The names in one of these values.
pub fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', '{', '}']).map(str::trim).filter(|name| !name.is_empty())
}

/// Whether the agent meets one of the alternatives. A hostname may lack its domain.
#[must_use]
pub fn meets_any(agent: &AgentInfo, alternatives: &[Constraint]) -> bool {
    alternatives.iter().any(|alternative| match (&alternative.selector, &alternative.predicate) {
        (Selector::Hostname, Predicate::Equals(name)) => matches_host(name, &agent.hostname),
        (Selector::Hostname, Predicate::NotEquals(name)) => !matches_host(name, &agent.hostname),
        _ => alternative.admits(agent),
    })
}

/// Reads a constraint of jobs and partitions, such as `rack=r1|ssd`.
///
/// # Errors
/// The text that is not valid.
pub fn alternatives(text: &str) -> Result<Vec<Constraint>, &str> {
    // In `name=a|b`, the bar has always been part of the value.
    let is_one_value = text.split_once('=').is_some_and(|(name, value)| !name.contains('|') && !value.contains('='));
    let several = text.split('|').map(alternative).collect::<Result<_, _>>().ok().filter(|_| !is_one_value);
    several.map_or_else(|| alternative(text).map(|one| vec![one]), Ok)
}

fn alternative(text: &str) -> Result<Constraint, &str> {
    let text = text.trim();
    let (name, predicate) = match text.split_once('=') {
        Some((name, value)) => match name.strip_suffix('!') {
            Some(name) => (name, Predicate::NotEquals(value.to_owned())),
            None => (name, Predicate::Equals(value.to_owned())),
        },
        None => match text.strip_prefix('!') {
            Some(name) => (name, Predicate::NotExists),
            None => (text, Predicate::Exists),
        },
    };
    let is_name = !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || "!&|,:;()*".contains(c));
    if !is_name {
        return Err(text);
    }
    Ok(Constraint { selector: selector(name), predicate })
}

fn selector(name: &str) -> Selector {
    match name {
        "hostname" => Selector::Hostname,
        "region" => Selector::Region,
        "zone" => Selector::Zone,
        name => Selector::Attribute(name.to_owned()),
    }
}
