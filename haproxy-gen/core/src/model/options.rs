//! The inputs of the model besides the apps: the operator's flags, and the driver's findings about this machine.

use super::{Listener, Owners};
use crate::{
    labels::{BindAddress, Policy},
    source::AppId,
};
use ipnet::Ipv4Net;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    ops::RangeInclusive,
};

/// A port of an app: the app's id and the port's index.
pub type PortKey = (AppId, u32);

#[derive(Debug, Clone)]
pub struct Options {
    /// The groups that this load balancer serves. `*` stands for all groups.
    pub groups: BTreeSet<String>,
    /// Whether only ports with `HAPROXY_{n}_ENABLED=true` get traffic.
    pub strict: bool,
    /// Whether a task with health checks must pass them to get traffic.
    pub healthy_only: bool,
    pub policy: Policy,
    /// The addresses of agents that are known by a name.
    pub hosts: BTreeMap<String, IpAddr>,
    /// Certificates that labels name and that cannot be used, and why. See [`super::certificates_named`].
    pub unusable_certificates: BTreeMap<String, String>,
    /// The paths of the copies that HAProxy gets in place of the named files.
    pub certificate_copies: BTreeMap<String, String>,
    /// Certificates that are expired or not valid yet, and why. A port gets one only if it has no other.
    pub invalid_certificates: BTreeMap<String, String>,
    pub acme: super::AcmeFiles,
    /// The backends that HAProxy has refused, each with its message. See [`crate::render::blame`].
    pub refused: BTreeMap<String, String>,
    /// The address of services whose labels name none.
    pub address: BindAddress,
    pub reserved_ports: BTreeSet<u16>,
    /// The ports and addresses on which other processes of this machine listen. HAProxy could not bind them.
    pub taken_ports: BTreeSet<(u16, BindAddress)>,
    /// Ports that other processes have only for IPv6. Services that listen at all addresses keep them for IPv4.
    pub taken_ipv6_ports: BTreeSet<u16>,
    /// Ports that are reserved for other servers of this machine, even while those do not run.
    pub excluded_ports: BTreeSet<Listener>,
    /// Ports that the machine's other HAProxy had first. A machine may run both a load balancer and an agent's proxy.
    pub other_haproxy_ports: BTreeSet<Listener>,
    /// The range of stable addresses, as marathon-lite reports it.
    pub stable_range: Option<Ipv4Net>,
    /// The addresses of this machine's interfaces.
    pub interface_addresses: BTreeSet<IpAddr>,
    /// Whether an agent runs on this machine. Its instances then need their fixed host ports here.
    pub beside_agent: bool,
    /// The range from which services without a service port get one.
    pub service_ports: RangeInclusive<u16>,
    /// The ports that were assigned from that range before.
    pub assigned: BTreeMap<PortKey, u16>,
    /// The owners of the ports and routes in the previous model. See [`super::Model::owners`].
    pub owners: Owners,
    /// The weight of servers whose labels set none. A weight of 1 would leave no room for a slow start, and one of 256
    /// would leave none for a label to raise it.
    pub server_weight: u16,
    /// Set for a proxy that serves only stable addresses.
    pub stable: Option<super::StableOptions>,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            groups: BTreeSet::from(["*".to_owned()]),
            strict: false,
            healthy_only: true,
            policy: Policy::default(),
            hosts: BTreeMap::new(),
            unusable_certificates: BTreeMap::new(),
            certificate_copies: BTreeMap::new(),
            invalid_certificates: BTreeMap::new(),
            acme: super::AcmeFiles::default(),
            refused: BTreeMap::new(),
            address: BindAddress::Any,
            reserved_ports: BTreeSet::from([80, 443, 9090, 9091]),
            taken_ports: BTreeSet::new(),
            taken_ipv6_ports: BTreeSet::new(),
            excluded_ports: BTreeSet::new(),
            other_haproxy_ports: BTreeSet::new(),
            stable_range: None,
            interface_addresses: BTreeSet::new(),
            beside_agent: false,
            service_ports: 10_050..=10_999,
            assigned: BTreeMap::new(),
            owners: Owners::default(),
            server_weight: 100,
            stable: None,
        }
    }
}
