//! Chooses the numbers of published ports, and finds conflicts.
//!
//! As with one engine, containers can be created with the same port. Only one of them can run.

use crate::{Container, Key, Pool, Port, PortRequest, Protocol, Publish};
use framework_core::Packing;
use proto_types::{
    AgentId, AgentInfo, Resource, ResourceName, Resources,
    resources::{Kind, Ranges, Value},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

#[derive(Debug, Default)]
pub(crate) struct Ports {
    /// How many containers have each number, in the pool or on one agent.
    assigned: BTreeMap<(u16, Option<AgentId>), usize>,
    /// The ports of containers that run, start or have a claim.
    busy: BTreeSet<(u16, Key)>,
    /// The last number that was picked. Picks go downwards, because other frameworks take the lowest numbers first.
    pub(super) last_picked: u16,
}

/// Why a container's ports cannot be claimed on an agent.
#[derive(Debug, Clone, Copy)]
pub(super) enum PortShortage {
    NoneFree,
    /// A task of another framework has this number.
    InUse(u16),
}

fn scope(publish: Publish, agent: &AgentId) -> Option<AgentId> {
    (publish == Publish::Agents).then(|| agent.clone())
}

impl Ports {
    pub(crate) fn index(&mut self, container: &Container, publish: Publish, is_added: bool) {
        for port in &container.ports {
            let assigned = (port.host_port, scope(publish, &container.agent));
            let busy = (port.host_port, container.key.clone());
            let count = self.assigned.entry(assigned.clone()).or_default();
            *count = if is_added { *count + 1 } else { count.saturating_sub(1) };
            if *count == 0 {
                self.assigned.remove(&assigned);
            }
            if is_added && (container.is_active() || container.claim.is_some()) {
                self.busy.insert(busy);
            } else {
                self.busy.remove(&busy);
            }
        }
    }
}

impl Pool {
    fn port_users(&self, number: u16) -> impl Iterator<Item = &Arc<Container>> {
        let following = self.containers.ports.busy.range((number, Key(String::new()))..);
        following.take_while(move |(other, _)| *other == number).filter_map(|(_, key)| self.view.containers.get(key))
    }

    /// The containers that run, start or have a claim, and cannot run together with one that has this port.
    pub(super) fn port_rivals<'a>(
        &'a self,
        agent: &'a AgentId,
        port: &'a Port,
    ) -> impl Iterator<Item = &'a Arc<Container>> {
        // The front only relays TCP.
        let is_pool_wide = self.config.publish == Publish::Front && port.protocol == Protocol::Tcp;
        let is_any = |ip: &str| matches!(ip, "" | "0.0.0.0" | "::");
        let collides = move |other: &Port| {
            (other.host_port, other.protocol) == (port.host_port, port.protocol)
                && (other.host_ip == port.host_ip || is_any(&other.host_ip) || is_any(&port.host_ip))
        };
        let users = self.port_users(port.host_port);
        users.filter(move |user| (is_pool_wide || user.agent == *agent) && user.ports.iter().any(collides))
    }

    /// A port that keeps the container from starting.
    pub(crate) fn taken_port(&self, container: &Container) -> Option<u16> {
        let is_taken = |port: &&Port| self.port_rivals(&container.agent, port).any(|rival| rival.is_active());
        container.ports.iter().filter(|_| !container.is_active()).find(is_taken).map(|port| port.host_port)
    }

    pub(super) fn choose_ports(
        &self,
        agent: &AgentId,
        requests: &[PortRequest],
        offered: &Resources,
    ) -> Result<Vec<Port>, PortShortage> {
        let fixed = requests.iter().filter_map(fixed_number);
        let mut chosen: BTreeSet<u16> = fixed.collect();
        let mut ports = Vec::new();
        let mut below = self.containers.ports.last_picked;
        for request in requests {
            let number = match (fixed_number(request), &request.host_ports) {
                (Some(number), _) => number,
                (None, Some(range)) => self.free_port(agent, || range.clone(), &chosen).unwrap_or(*range.start()),
                (None, None) => {
                    let ranges: Vec<_> = offered.ports().iter().collect();
                    let numbers = |lowest: u16, highest: u16| downwards(&ranges, lowest, highest);
                    let all = || numbers(1, below.saturating_sub(1)).chain(numbers(below.max(1), u16::MAX));
                    below = self.free_port(agent, all, &chosen).ok_or(PortShortage::NoneFree)?;
                    below
                }
            };
            chosen.insert(number);
            let PortRequest { container_port, protocol, host_ip, .. } = request.clone();
            ports.push(Port { container_port, protocol, host_ip, host_port: number });
        }
        Ok(ports)
    }

    /// Prefers a number that no container has, so that stopped ones can start again.
    fn free_port<I: Iterator<Item = u16>>(
        &self,
        agent: &AgentId,
        numbers: impl Fn() -> I,
        chosen: &BTreeSet<u16>,
    ) -> Option<u16> {
        let own = scope(self.config.publish, agent);
        let numbers = || numbers().filter(|number| !chosen.contains(number));
        let is_idle = |number: &u16| self.port_users(*number).all(|user| own.is_some() && user.agent != *agent);
        let is_unassigned = |number: &u16| !self.containers.ports.assigned.contains_key(&(*number, own.clone()));
        numbers().find(is_unassigned).or_else(|| numbers().find(is_idle))
    }

    /// Takes the numbers that are among the agent's resources. Also says whether another container's claim has one.
    pub(super) fn take_ports(
        &self,
        (agent, info): (&AgentId, &AgentInfo),
        ports: &[Port],
        left: &mut Packing,
    ) -> Result<(Resources, bool), PortShortage> {
        let mut taken = Resources::default();
        let mut lacks_ports = false;
        for number in ports.iter().map(|port| port.host_port).collect::<BTreeSet<_>>() {
            let range = Ranges::single(number.into());
            if !info.resources.ports().contains(&range) {
                continue;
            }
            let one = Resource { kind: Kind::plain(ResourceName::Ports), value: Value::Ranges(range) };
            match left.take(&Resources::from_iter([one])) {
                Some(one) => taken.add(&one),
                None if self.port_users(number).any(|user| user.agent == *agent && user.claim.is_some()) => {
                    lacks_ports = true;
                }
                None => return Err(PortShortage::InUse(number)),
            }
        }
        Ok((taken, lacks_ports))
    }
}

fn fixed_number(request: &PortRequest) -> Option<u16> {
    request.host_ports.as_ref().filter(|range| range.start() == range.end()).map(|range| *range.start())
}

/// The numbers of sorted ranges that lie within limits, the highest first.
fn downwards(ranges: &[(u64, u64)], lowest: u16, highest: u16) -> impl Iterator<Item = u16> {
    let within = move |(first, last): &(u64, u64)| ((*first).max(lowest.into())..=(*last).min(highest.into())).rev();
    ranges.iter().rev().flat_map(within).filter_map(|number| u16::try_from(number).ok())
}
