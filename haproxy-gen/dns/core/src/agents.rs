//! Keeps the names of agents up to date, agent by agent.
//!
//! `agent.proffer` (and Mesos's word for it) has all agents, `<host>.agent.proffer` one.

use super::{DnsOptions, Name, NameError, Record, Unnamed, Zone, table::Owner};
use std::{collections::BTreeSet, net::IpAddr, sync::Arc};

const WORDS: [&str; 2] = ["agent", "slave"];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Agent {
    pub id: String,
    /// Its host name, by which tasks name it.
    pub host: String,
    pub address: IpAddr,
    pub port: u16,
}

#[derive(Debug)]
pub(crate) struct NamedAgent {
    agent: Agent,
    records: Vec<(Name, Record)>,
    unnamed: Vec<Unnamed>,
}

impl Zone {
    /// Takes the agents as they are now, and says which have no name. An unchanged agent costs one comparison.
    pub fn set_agents(&mut self, list: &[Agent]) -> Vec<Unnamed> {
        let before = Arc::clone(&self.agents);
        let mut has_changed = false;
        let mut old = before.iter().peekable();
        let mut agents = Vec::with_capacity(list.len());
        let mut gone = Vec::new();
        for agent in BTreeSet::from_iter(list) {
            gone.extend(std::iter::from_fn(|| old.next_if(|old| old.agent < *agent)));
            let kept = old.next_if(|old| old.agent == *agent).cloned();
            agents.push(kept.unwrap_or_else(|| self.add_agent(agent, &mut has_changed)));
        }
        // Removals come last, so that a record that another agent takes over does not count as a change.
        for (name, record) in gone.into_iter().chain(old).flat_map(|old| &old.records) {
            has_changed |= self.table.count(&Owner::Agents, name, record, -1);
        }
        if has_changed {
            // Once for all records: serials only grow over restarts if they grow more slowly than the clock.
            self.count_change();
        }
        let services = WORDS.iter().filter_map(|word| service(word, self.options()).ok()).collect();
        self.table.names.insert(Owner::Agents, Arc::new(services));
        self.agents = agents.into();
        self.agents.iter().flat_map(|named| &named.unnamed).cloned().collect()
    }

    fn add_agent(&mut self, agent: &Agent, has_changed: &mut bool) -> Arc<NamedAgent> {
        let named = NamedAgent::new(agent, self.options());
        for (name, record) in &named.records {
            *has_changed |= self.table.count(&Owner::Agents, name, record, 1);
        }
        Arc::new(named)
    }
}

impl NamedAgent {
    fn new(agent: &Agent, options: &DnsOptions) -> Self {
        let mut records = Vec::new();
        let mut unnamed = Vec::new();
        let label = label(agent);
        let address = Record::address(agent.address);
        for word in WORDS {
            match (options.machine(&format!("{label}.{word}")), options.machine(word), service(word, options)) {
                (Ok(own), Ok(all), Ok(ports)) => records.extend([
                    (ports, Record::Srv { port: agent.port, target: own.clone() }),
                    (own, address.clone()),
                    (all, address.clone()),
                ]),
                (Err(why), ..) => unnamed.push(Unnamed { app: None, why: why.to_string() }),
                _ => {}
            }
        }
        Self { agent: agent.clone(), records, unnamed }
    }
}

/// The name that has the ports of all agents.
fn service(word: &str, options: &DnsOptions) -> Result<Name, NameError> {
    options.machine(&format!("_{word}._tcp"))
}

/// The first label of the agent's own names.
fn label(agent: &Agent) -> String {
    if agent.host.parse::<IpAddr>().is_ok() {
        return format!("ip-{}", agent.address.to_string().replace(['.', ':'], "-"));
    }
    agent.host.split('.').next().unwrap_or_default().to_owned()
}
