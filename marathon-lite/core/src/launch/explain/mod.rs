//! Explains why instances are not launched, in plain words with numbers.

pub(crate) mod shortage;
pub(crate) mod unused_offers;

use super::{QueueItem, Shortage};
use crate::app::Timestamp;
use proto_types::{
    Scalar,
    wording::{count, span},
};
use shortage::{amount, constraint_text, some_ports};
use std::{collections::BTreeMap, time::Duration};

/// Why the instances that are wanted are not launched, the weightiest reason first.
#[must_use]
pub fn explain(item: &QueueItem, now: Timestamp) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(why) = &item.blocked {
        lines.push(format!("cannot launch on any offer: {why}"));
    }
    let delay = item.delay(now);
    if delay > Duration::ZERO {
        // Rounded up, so that a delay is never "0 s".
        let delay = span(delay + Duration::from_millis(999));
        lines.push(format!("the next launch is delayed by {delay}, because earlier instances failed"));
    }
    if item.processed == 0 {
        if item.blocked.is_none() && delay == Duration::ZERO {
            let waited = span(now.since(item.since));
            lines.push(format!(
                "no offers for {waited}: no working agent has free resources for this framework, or the master has not \
                 answered yet"
            ));
        }
        return lines;
    }
    lines.extend(agents(item));
    lines.push(format!("{} of {} did not fit", item.unused, count(item.processed, "offer")));
    if let Some(used) = item.last_used_at {
        lines.push(format!("the last offer was used {} ago", span(now.since(used))));
    }
    lines
}

/// What the agents lacked that were offered last: how many of them lacked each thing, most first.
pub(super) fn agents(item: &QueueItem) -> Vec<String> {
    let offered = item.last_unused_offers.len();
    let mut kinds: BTreeMap<String, Kind<'_>> = BTreeMap::new();
    for unused in item.last_unused_offers.values() {
        for shortage in &unused.shortages {
            let kind = kinds.entry(key(shortage, item)).or_insert_with(|| Kind::new(shortage));
            kind.add(shortage, &unused.offer.agent_info.hostname);
        }
    }
    let mut kinds: Vec<(String, Kind<'_>)> = kinds.into_iter().collect();
    kinds.sort_by(|(left, a), (right, b)| b.agents.cmp(&a.agents).then_with(|| left.cmp(right)));
    kinds.into_iter().map(|(key, kind)| kind.words(&key, offered)).collect()
}

/// The same thing lacking on several agents.
struct Kind<'a> {
    agents: usize,
    /// The one that lacks least, and on which agent it is.
    best: (&'a Shortage, String),
    /// What agents have where a constraint looks, each once, some of them.
    found: Vec<&'a str>,
}

/// So many values are named at most.
const FOUND_MAX: usize = 5;

impl<'a> Kind<'a> {
    fn new(shortage: &'a Shortage) -> Self {
        Self { agents: 0, best: (shortage, String::new()), found: Vec::new() }
    }

    fn add(&mut self, shortage: &'a Shortage, host: &str) {
        self.agents += 1;
        if self.best.1.is_empty() || free(shortage) > free(self.best.0) {
            self.best = (shortage, host.to_owned());
        }
        if let Shortage::Constraint { found: Some(found), .. } = shortage
            && self.found.len() < FOUND_MAX
            && !self.found.contains(&found.as_str())
        {
            self.found.push(found);
        }
    }

    fn words(&self, key: &str, offered: usize) -> String {
        let (shortage, host) = &self.best;
        let agents = format!("{} of {}", self.agents, count(offered as u64, "agent"));
        let [has, is, does, lacks, fits] = if self.agents == 1 {
            ["has", "is", "does", "lacks", "fits"]
        } else {
            ["have", "are", "do", "lack", "fit"]
        };
        match shortage {
            Shortage::Amount { name, needed, free: Scalar::ZERO } => {
                format!("each instance needs {}, and none is free ({agents})", amount(name, *needed))
            }
            Shortage::Amount { name, needed, free } => {
                let needed = amount(name, *needed);
                format!(
                    "each instance needs {needed}, but the largest free amount is {free}, on {host} ({agents} {lacks} {name})"
                )
            }
            Shortage::Ports { needed, free } => {
                format!(
                    "too few ports: each instance needs {needed}, but the largest free amount is {free}, on {host} ({agents})"
                )
            }
            Shortage::Constraint { .. } if self.found.is_empty() => {
                format!("constraint {key} is not met: {agents} {has} no such attribute")
            }
            Shortage::Constraint { .. } => {
                format!("constraint {key} is not met on {agents} ({})", self.found.join(", "))
            }
            Shortage::PortTaken(port) => format!("each instance needs port {port}, which is in use on {agents}"),
            Shortage::NoSuchPort { port, ports } if self.agents == offered => format!(
                "no agent offers port {port} ({host} offers {}); use another port, or add it to the --resources of an agent",
                some_ports(ports)
            ),
            Shortage::NoSuchPort { port, .. } => {
                format!("each instance needs port {port}, which {agents} {does} not offer")
            }
            Shortage::Role => format!("{agents} offered nothing for the accepted resource roles"),
            Shortage::Reservation => format!("{agents} {has} no volume of this app on offer"),
            Shortage::Maintenance { .. } => format!("{agents} {is} scheduled for maintenance"),
            Shortage::Condition(kind) => {
                format!("{host} {} ({agents}); `proffer why {host}` shows the cause", kind.title())
            }
            Shortage::Scarce => format!("{agents} {has} GPUs and {is} kept for apps that need GPUs"),
            Shortage::BetterElsewhere => {
                format!("{agents} {fits}, but the app waits for one that matches its constraints better")
            }
        }
    }
}

/// What shortages are put together.
fn key(shortage: &Shortage, item: &QueueItem) -> String {
    match shortage {
        Shortage::Amount { name, .. } => name.to_string(),
        Shortage::Constraint { index, .. } => {
            item.spec.constraints().get(*index).map_or_else(String::new, constraint_text)
        }
        Shortage::PortTaken(port) => format!("port {port}"),
        Shortage::NoSuchPort { port, .. } => format!("no port {port}"),
        Shortage::Ports { .. } => "ports".to_owned(),
        Shortage::Condition(kind) => kind.name().to_owned(),
        other => format!("{:?}", other.reason()),
    }
}

/// How much there is of what is lacking.
fn free(shortage: &Shortage) -> u64 {
    match shortage {
        Shortage::Amount { free, .. } => free.milli(),
        Shortage::Ports { free, .. } => *free,
        _ => 0,
    }
}
