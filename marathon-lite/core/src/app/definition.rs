//! An app as a whole.

use super::{
    AppResources, Artifact, Backoff, Constraint, Container, EnvironmentValue, HealthCheck, Network, PathId,
    PortDefinition, PortMapping, ReadinessCheck, Residency, RunOnce, Timestamp, UnreachableStrategy, UpgradeStrategy,
    Volume, drain,
};
use framework_core::placement::Strategy;
use proto_types::{KillPolicy, Labels, limits::ResourceLimits};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// An app: what is to run, how often, and how it is kept running.
#[derive(Debug, Clone, PartialEq)]
pub struct AppDefinition {
    pub id: PathId,
    /// A line for the shell; not with `args`.
    pub cmd: Option<String>,
    /// The program and its arguments, or the arguments of the image's entrypoint.
    pub args: Vec<String>,
    pub resources: AppResources,
    pub resource_limits: ResourceLimits,
    pub instances: u32,
    /// None: `instances` does not follow the load.
    pub autoscale: Option<super::Autoscale>,
    /// Whether `instances` follows the agents that the constraints admit, with one instance on each.
    pub every_agent: bool,
    /// `executor`: empty or `//cmd`, both of which name the built-in one.
    pub executor: String,
    pub env: BTreeMap<String, EnvironmentValue>,
    /// Free-form; read by load balancers.
    pub labels: Labels,
    /// As whom instances run; none: the framework's user.
    pub user: Option<String>,
    /// Whether a client has chosen `user`, and not the server. A change of this alone keeps the version.
    pub is_user_named: bool,
    /// The role whose resources are used; none: the framework's.
    pub role: Option<String>,
    /// What instances run in; none: a process of the agent.
    pub container: Option<Container>,
    /// Never empty.
    pub networks: Vec<Network>,
    /// With host networking only.
    pub port_definitions: Vec<PortDefinition>,
    /// Whether ports on the agent must be those of `port_definitions`.
    pub require_ports: bool,
    pub constraints: Vec<Constraint>,
    /// How to choose among the agents that the constraints rank equally; none: the default placement.
    pub placement_strategy: Option<Strategy>,
    /// Whose resources may be used; empty: the framework's default.
    pub accepted_resource_roles: BTreeSet<String>,
    pub fetch: Vec<Artifact>,
    pub health_checks: Vec<HealthCheck>,
    /// How readiness is found out; at most one.
    pub readiness_checks: Vec<ReadinessCheck>,
    /// The header `Host` of its HTTP checks. None: the instance's address.
    pub health_check_host: Option<String>,
    pub upgrade_strategy: UpgradeStrategy,
    pub backoff: Backoff,
    pub kill_selection: KillSelection,
    pub unreachable_strategy: UnreachableStrategy,
    /// `taskKillGracePeriodSeconds`; none: the agent's.
    pub kill_grace: Option<Duration>,
    /// Apps and groups that are deployed before this one.
    pub dependencies: BTreeSet<PathId>,
    /// For apps with persistent volumes.
    pub residency: Option<Residency>,
    /// Secrets by name: where each is found.
    pub secrets: BTreeMap<String, String>,
    /// Whether a terminal is attached; none: not said.
    pub tty: Option<bool>,
    /// Whether it runs to its end; none: a service.
    pub run_once: Option<RunOnce>,
    /// How long the server has instances drained that a load balancer serves, if their labels do not say it.
    pub balanced_drain: Option<Duration>,
    /// When it last changed in any way.
    pub version: Timestamp,
    pub version_info: VersionInfo,
}

/// When an app was last scaled, and when anything else of it changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct VersionInfo {
    pub last_scaling_at: Timestamp,
    /// `lastConfigChangeAt`: the version that tells old instances from new ones.
    pub last_config_change_at: Timestamp,
}

/// Who goes first when there are too many instances.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum KillSelection {
    #[default]
    YoungestFirst,
    OldestFirst,
}

impl KillSelection {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::YoungestFirst => "YOUNGEST_FIRST",
            Self::OldestFirst => "OLDEST_FIRST",
        }
    }
}

impl AppDefinition {
    /// The label that says that at most one instance may exist at any time.
    pub const SINGLE_INSTANCE_LABEL: &str = "MARATHON_SINGLE_INSTANCE_APP";

    /// An app with Marathon's defaults and nothing to run.
    #[must_use]
    pub fn new(id: PathId) -> Self {
        Self {
            id,
            cmd: None,
            args: Vec::new(),
            resources: AppResources::default(),
            resource_limits: ResourceLimits::default(),
            instances: 1,
            autoscale: None,
            every_agent: false,
            executor: String::new(),
            env: BTreeMap::new(),
            labels: Labels::new(),
            user: None,
            is_user_named: false,
            role: None,
            container: None,
            networks: vec![Network::Host],
            port_definitions: vec![PortDefinition { name: Some("default".into()), ..PortDefinition::default() }],
            require_ports: false,
            constraints: Vec::new(),
            placement_strategy: None,
            accepted_resource_roles: BTreeSet::new(),
            fetch: Vec::new(),
            health_checks: Vec::new(),
            readiness_checks: Vec::new(),
            health_check_host: None,
            upgrade_strategy: UpgradeStrategy::of_services(),
            backoff: Backoff::default(),
            kill_selection: KillSelection::default(),
            unreachable_strategy: UnreachableStrategy::default(),
            kill_grace: None,
            dependencies: BTreeSet::new(),
            residency: None,
            secrets: BTreeMap::new(),
            tty: None,
            run_once: None,
            balanced_drain: None,
            version: Timestamp::default(),
            version_info: VersionInfo::default(),
        }
    }

    /// Whether instances are in the agent's own network.
    #[must_use]
    pub fn uses_host_network(&self) -> bool {
        self.networks.iter().all(|network| matches!(network, Network::Host))
    }

    /// Whether instances stay with their data.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        self.residency.is_some() || self.volumes().iter().any(|volume| matches!(volume, Volume::Persistent(_)))
    }

    #[must_use]
    pub fn volumes(&self) -> &[Volume] {
        self.container.as_ref().map_or(&[], |container| &container.volumes)
    }

    /// How long an instance gets to end.
    #[must_use]
    pub fn kill_policy(&self) -> KillPolicy {
        // The drain of an instance whose replacement has to wait for it would only add to the outage.
        let strategy = &self.upgrade_strategy;
        let stops_first = strategy.minimum_health_capacity == 0.0 && strategy.maximum_over_capacity == 0.0;
        let is_alone = self.is_single_instance() || ((self.is_resident() || stops_first) && self.instances <= 1);
        let has_stable_address = self.labels.contains_key(crate::group::STABLE_ADDRESSES_LABEL) && !self.is_resident();
        let asks_for_balancer = |(name, value): (&String, &String)| {
            name.starts_with("HAPROXY_") && !(name.ends_with("_ENABLED") && value.eq_ignore_ascii_case("false"))
        };
        let is_balanced = || !is_alone && (has_stable_address || self.labels.iter().any(asks_for_balancer));
        let drain = drain(&self.labels).or_else(|| self.balanced_drain.filter(|_| is_balanced()));
        KillPolicy { drain, grace: self.kill_grace }
    }

    /// Whether more than one instance must never exist.
    #[must_use]
    pub fn is_single_instance(&self) -> bool {
        self.labels.get(Self::SINGLE_INSTANCE_LABEL).is_some_and(|value| value == "true")
    }

    /// The ports of its container, which has none with host networking.
    #[must_use]
    pub fn port_mappings(&self) -> &[PortMapping] {
        self.container.as_ref().map_or(&[], |container| &container.port_mappings)
    }

    /// The service ports, in the order of the app's ports; 0 where none is assigned yet.
    #[must_use]
    pub fn service_ports(&self) -> Vec<u16> {
        if self.uses_host_network() {
            return self.port_definitions.iter().map(|definition| definition.port).collect();
        }
        self.port_mappings().iter().map(|mapping| mapping.service_port).collect()
    }

    /// The names of the app's ports, in their order.
    #[must_use]
    pub fn port_names(&self) -> Vec<Option<&str>> {
        if self.uses_host_network() {
            return self.port_definitions.iter().map(|definition| definition.name.as_deref()).collect();
        }
        self.port_mappings().iter().map(|mapping| mapping.name.as_deref()).collect()
    }
}
