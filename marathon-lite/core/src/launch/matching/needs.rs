//! The resources that one instance needs, computed once for all offers.

use super::ports::{self, PortRequest};
use crate::{
    launch::{Settings, queue::instance_counts::InstanceCounts},
    run_spec::RunSpec,
};
use framework_core::placement::Strategy;
use proto_types::{ResourceName, Resources, Scalar, resources::Quantities};
use std::collections::BTreeSet;

/// What one instance needs.
#[derive(Debug, Clone)]
pub(crate) struct Needs {
    /// Amounts that are not zero, in the order of the funnel.
    pub(crate) amounts: Vec<(ResourceName, Scalar)>,
    /// The role whose offers are used.
    pub(crate) role: String,
    /// Ports, in the order of the spec's ports.
    pub(crate) ports: Vec<PortRequest>,
    pub(crate) fixed_ports: BTreeSet<u16>,
    pub(crate) port_count: u64,
    pub(crate) accepted: Accepted,
    /// Whether it has data: then offers are for making it a reservation.
    pub(crate) reservation: bool,
    /// Whether it must not be where graphics processors are.
    pub(crate) avoids_gpus: bool,
    /// Whether it should not be there.
    pub(crate) needs_no_gpus: bool,
    pub(crate) tasks: usize,
    /// What the conditions of agents look at in each task.
    pub(crate) images_and_users: Vec<(Option<String>, Option<String>)>,
    pub(crate) strategy: Option<Strategy>,
    /// Whether an agent may have only one instance of this version.
    pub(crate) one_per_agent: bool,
    /// The only agent that it may use, while it replaces an instance that is moved there.
    pub(crate) only_on: Option<proto_types::AgentId>,
}

/// Whose resources may be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Accepted {
    /// Everybody's.
    pub(crate) shared: bool,
    /// Those reserved for its role.
    pub(crate) reserved: bool,
}

impl Needs {
    /// Whether the instance is meant for this agent at all. The offers of other agents lack nothing, so no reason names them.
    pub(crate) fn is_for(&self, agent: &proto_types::AgentId, tally: &InstanceCounts) -> bool {
        let has_one = self.one_per_agent && tally.own_on(agent) > 0;
        !has_one && self.only_on.as_ref().is_none_or(|only| only == agent)
    }

    pub(crate) fn size(&self) -> Quantities {
        self.amounts.iter().cloned().collect()
    }

    /// Whether these resources have the amounts of an instance.
    pub(crate) fn fits_in(&self, resources: &Resources) -> bool {
        self.amounts.iter().all(|(name, needed)| resources.scalar(name) >= *needed)
    }

    pub(crate) fn has_fixed_ports_in(&self, resources: &Resources) -> bool {
        self.fixed_ports.iter().all(|port| ports::is_free(&resources.ports(), *port))
    }

    /// Whether an instance would take room on an agent whose GPUs it does not use.
    pub(crate) fn wastes_gpus_of(&self, agent: &proto_types::AgentInfo) -> bool {
        self.needs_no_gpus && agent.resources.scalar(&ResourceName::Gpus) > Scalar::ZERO
    }

    pub(crate) fn new(spec: &RunSpec, settings: &Settings) -> Self {
        let requests = ports::requests(spec);
        let fixed_ports = ports::fixed(&requests);
        let dynamic = requests.iter().filter(|request| **request == PortRequest::Any).count();
        let restricted = match spec.labels().get(Settings::GPU_LABEL).map(String::as_str) {
            Some("restricted") => true,
            Some("unrestricted") => false,
            _ => settings.restrict_gpus,
        };
        let needs_no_gpus = spec.resources().gpus == 0;
        Self {
            amounts: amounts_of(spec),
            role: settings.role_name(spec).to_owned(),
            port_count: (fixed_ports.len() + dynamic) as u64,
            ports: requests,
            fixed_ports,
            accepted: Accepted::of(spec, settings),
            reservation: spec.is_resident(),
            avoids_gpus: restricted && needs_no_gpus,
            needs_no_gpus,
            tasks: spec.tasks(),
            images_and_users: spec.images_and_users(),
            strategy: spec.placement_strategy(),
            one_per_agent: spec.is_every_agent(),
            only_on: None,
        }
    }
}

/// The field of `new` for which an agent with these resources in all can never run an instance, and the reason. A need
/// that `old` has too does not count.
pub(crate) fn unmet_need(
    old: &RunSpec,
    new: &RunSpec,
    total: &Resources,
    is_taken: impl Fn(u16) -> bool,
) -> Option<(String, String)> {
    let before = amounts_of(old);
    let has_grown =
        |name: &ResourceName, needed: Scalar| !before.iter().any(|(same, had)| same == name && *had >= needed);
    let lacking =
        amounts_of(new).into_iter().find(|(name, needed)| total.scalar(name) < *needed && has_grown(name, *needed));
    if let Some((name, needed)) = lacking {
        return Some((
            format!("/{name}"),
            format!("it needs {needed} {name}, and the agent has {}", total.scalar(&name)),
        ));
    }
    let offered = total.ports();
    let field = if new.is_pod() { "/containers" } else { "/portDefinitions" };
    let [before, after] = [old, new].map(|spec| ports::fixed(&ports::requests(spec)));
    let why = after.difference(&before).find_map(|&port| match ports::is_free(&offered, port) {
        false => Some(format!("it needs port {port}, and the agent offers the ports {offered}")),
        true => is_taken(port).then(|| format!("another app uses port {port} there")),
    });
    why.map(|why| (field.to_owned(), why))
}

/// How much more `count` instances of `new` need than those of `old`.
pub(crate) fn growth(old: &RunSpec, new: &RunSpec, count: u64) -> Vec<(ResourceName, Scalar)> {
    let before = amounts_of(old);
    let more = |(name, needed): (ResourceName, Scalar)| {
        let had = before.iter().find(|(same, _)| *same == name).map_or(0, |(_, had)| had.milli());
        (needed.milli() > had).then(|| (name, Scalar::from_milli((needed.milli() - had).saturating_mul(count))))
    };
    amounts_of(new).into_iter().filter_map(more).collect()
}

/// The amounts of one instance that are not zero, its volumes included, in the order of the funnel.
pub(crate) fn amounts_of(spec: &RunSpec) -> Vec<(ResourceName, Scalar)> {
    let resources = spec.resources();
    let volumes: Scalar = spec.persistent_volumes().into_iter().map(|(_, size)| size).sum();
    let amounts = [
        (ResourceName::Cpus, resources.cpus),
        (ResourceName::Mem, resources.mem),
        (ResourceName::Disk, resources.disk + volumes),
        (ResourceName::Gpus, Scalar::from_units(u64::from(resources.gpus))),
    ];
    amounts.into_iter().filter(|(_, amount)| *amount > Scalar::ZERO).collect()
}

impl Accepted {
    pub(crate) fn of(spec: &RunSpec, settings: &Settings) -> Self {
        if spec.is_resident() {
            // Its reservation is made of what is for everybody.
            return Self { shared: true, reserved: false };
        }
        let own = spec.accepted_resource_roles();
        let roles = if own.is_empty() { &settings.default_accepted_roles } else { own };
        let has = |role: &str| roles.is_empty() || roles.contains(role);
        let role = settings.role_name(spec);
        Self { shared: has("*"), reserved: role != "*" && has(role) }
    }

    pub(crate) const fn admits(self, reserved: bool) -> bool {
        if reserved { self.reserved } else { self.shared }
    }
}
