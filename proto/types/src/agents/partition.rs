//! Decides which agents belong to a partition, which is a named set of agents for batch jobs. The batch framework and
//! the master share this code, because they must get the same result.

use crate::{
    AgentInfo,
    attributes::AttributeValue,
    constraints::{Constraint, Predicate, Selector},
    host_list::{lists_host, matches_host},
};
use std::borrow::Cow;

/// The name of the attribute in which an agent lists its partitions, separated by commas.
pub const PARTITION_ATTRIBUTE: &str = "partition";

/// Whether an agent belongs to the partition `name`.
///
/// A partition may select its agents with `hosts`, with `constraints`, or with both. The agent must then match all of
/// these. If the partition has neither, the agent must list `name` in its own attribute `partition`.
#[must_use]
pub fn has_agent(
    name: &str,
    hosts: Option<&str>,
    mut constraints: impl ExactSizeIterator<Item = impl AsRef<[Constraint]>>,
    agent: &AgentInfo,
) -> bool {
    if hosts.is_none() && constraints.len() == 0 {
        return lists(agent).any(|list| items(&list).any(|partition| partition == name));
    }
    hosts.is_none_or(|list| lists_host(list, &agent.hostname))
        && constraints.all(|alternatives| meets_any(agent, alternatives.as_ref()))
}

/// The values of the agent's attribute `partition`, which may occur several times.
pub fn lists(agent: &AgentInfo) -> impl Iterator<Item = Cow<'_, str>> {
    agent.attributes.named(PARTITION_ATTRIBUTE).map(|value| match value {
        AttributeValue::Text(text) => Cow::Borrowed(text.as_str()),
        number => Cow::Owned(number.to_string()),
    })
}

/// Splits one value of the attribute `partition` into partition names.
pub fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split([',', '{', '}']).map(str::trim).filter(|name| !name.is_empty())
}

/// Whether the agent meets at least one of these constraints. A hostname in a constraint may lack its domain.
#[must_use]
pub fn meets_any(agent: &AgentInfo, alternatives: &[Constraint]) -> bool {
    alternatives.iter().any(|alternative| match (&alternative.selector, &alternative.predicate) {
        (Selector::Hostname, Predicate::Equals(name)) => matches_host(name, &agent.hostname),
        (Selector::Hostname, Predicate::NotEquals(name)) => !matches_host(name, &agent.hostname),
        _ => alternative.admits(agent),
    })
}

/// Parses the constraint of a job or a partition into its alternatives, which `|` separates.
///
/// For example, `ssd|rack=r1` has two alternatives: the agent has the attribute `ssd`, or its attribute `rack` is `r1`.
///
/// # Errors
/// Returns the part of the text that is not valid.
pub fn alternatives(text: &str) -> Result<Vec<Constraint>, &str> {
    // A text such as `name=a|b` could mean `name=a` or `b`. Earlier releases read it as one constraint with the value
    // `a|b`, so it keeps that meaning.
    let is_one_value = text.split_once('=').is_some_and(|(name, value)| !name.contains('|') && !value.contains('='));
    let several = text.split('|').map(alternative).collect::<Result<_, _>>().ok().filter(|_| !is_one_value);
    several.map_or_else(|| alternative(text).map(|constraint| vec![constraint]), Ok)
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
