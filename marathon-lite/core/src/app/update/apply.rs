//! Applies an [`AppUpdate`] to an [`AppDefinition`]. Missing fields keep their value, or get their default in a new
//! app.

use super::UpgradeUpdate;
use crate::{
    app::{
        AppDefinition, AppUpdate, CheckedPort, Container, Engine, HealthCheck, HealthProtocol, Network, PathId,
        PortDefinition, PortMapping, Residency, UnreachableStrategy, UpgradeStrategy, Volume,
    },
    capabilities::Capabilities,
    validate::repeated,
};

impl AppUpdate {
    /// The app as it is to be. Versions stay as they are; who puts the app into the root sets them.
    ///
    /// Without `existing`, everything that was not sent has its default.
    #[must_use]
    pub fn apply(self, id: &PathId, existing: Option<&AppDefinition>, capabilities: &Capabilities) -> AppDefinition {
        let mut app = existing.cloned().unwrap_or_else(|| AppDefinition::new(id.clone()));
        let is_new = existing.is_none();
        let update = apply_command(self, &mut app);
        let update = apply_amounts(update, &mut app);
        let update = apply_placement(update, &mut app);
        let update = apply_networking(update, &mut app, is_new);
        let update = apply_checks(update, &mut app);
        apply_strategies(update, &mut app, is_new);
        if is_new && app.role.is_none() {
            app.role = capabilities.enforced_role(id).map(str::to_owned);
        }
        app
    }
}

/// Replaces a value if another one was sent.
fn set<T>(value: &mut T, sent: Option<T>) {
    if let Some(sent) = sent {
        *value = sent;
    }
}

/// `cmd` and `args` exclude each other, so whichever is sent alone drives the other out.
fn apply_command(mut update: AppUpdate, app: &mut AppDefinition) -> AppUpdate {
    match (update.cmd.take(), update.args.take()) {
        (Some(cmd), None) => {
            app.cmd = Some(cmd);
            app.args = Vec::new();
        }
        (None, Some(args)) => {
            if !args.is_empty() {
                app.cmd = None;
            }
            app.args = args;
        }
        (Some(cmd), Some(args)) => {
            app.cmd = Some(cmd);
            app.args = args;
        }
        (None, None) => {}
    }
    set(&mut app.executor, update.executor.take());
    set(&mut app.env, update.env.take());
    set(&mut app.labels, update.labels.take());
    set(&mut app.secrets, update.secrets.take());
    set(&mut app.fetch, update.fetch.take());
    set(&mut app.run_once, update.run_once.take());
    set(&mut app.balanced_drain, update.balanced_drain.take());
    app.is_user_named |= update.user.is_some();
    app.user = update.user.take().or(app.user.take());
    app.tty = update.tty.take().or(app.tty);
    update
}

fn apply_amounts(update: AppUpdate, app: &mut AppDefinition) -> AppUpdate {
    set(&mut app.resources.cpus, update.cpus);
    set(&mut app.resources.mem, update.mem);
    set(&mut app.resources.disk, update.disk);
    set(&mut app.resources.gpus, update.gpus);
    set(&mut app.resource_limits, update.resource_limits);
    set(&mut app.instances, update.instances);
    update
}

fn apply_placement(mut update: AppUpdate, app: &mut AppDefinition) -> AppUpdate {
    set(&mut app.constraints, update.constraints.take());
    set(&mut app.placement_strategy, update.placement_strategy.take());
    set(&mut app.autoscale, update.autoscale.take());
    set(&mut app.every_agent, update.every_agent);
    set(&mut app.accepted_resource_roles, update.accepted_resource_roles.take());
    set(&mut app.dependencies, update.dependencies.take());
    app.role = update.role.take().or(app.role.take());
    update
}

/// Networks, then the container and its ports, or the ports of the host; only one of the two has any. As in Marathon, ports
/// of the other kind are left out: clients of before 1.5 send both.
fn apply_networking(mut update: AppUpdate, app: &mut AppDefinition, is_new: bool) -> AppUpdate {
    let was_host = !is_new && app.uses_host_network();
    set(&mut app.networks, update.networks.take());
    let sent_container = update.container.is_some();
    let kept = app.container.take();
    let kept_mappings = kept.as_ref().map(|container| container.port_mappings.clone());
    app.container = update.container.take().or(kept);
    if app.uses_host_network() {
        let definitions = update.port_definitions.take().or_else(|| legacy_ports(update.ports.take()));
        match definitions {
            Some(definitions) => app.port_definitions = definitions,
            None if was_host => {}
            None => app.port_definitions = default_ports(),
        }
        if let Some(container) = &mut app.container {
            container.port_mappings = Vec::new();
        }
        // Requirements for ports mean nothing in another network.
        app.require_ports = update.require_ports.unwrap_or(app.require_ports && was_host);
    } else {
        app.port_definitions = Vec::new();
        app.require_ports = false;
        let ports = ports_of_containers(&mut update);
        let mappings = update.port_mappings.take();
        let kept = kept_mappings.filter(|_| !sent_container && !was_host && !is_new);
        let mut mappings = mappings.or(kept).unwrap_or_else(default_mappings);
        service_ports_of_legacy(&mut mappings, &ports);
        host_ports_of_bridges(&mut mappings, &app.networks);
        container_of(app).port_mappings = mappings;
    }
    update
}

fn container_of(app: &mut AppDefinition) -> &mut Container {
    let none = Container {
        engine: Engine::Mesos,
        docker: None,
        linux_info: None,
        volumes: Vec::new(),
        port_mappings: Vec::new(),
    };
    app.container.get_or_insert(none)
}

fn legacy_ports(ports: Option<Vec<u16>>) -> Option<Vec<PortDefinition>> {
    let definition = |port| PortDefinition { port, ..PortDefinition::default() };
    ports.map(|ports| ports.into_iter().map(definition).collect())
}

fn default_ports() -> Vec<PortDefinition> {
    vec![PortDefinition { name: Some("default".into()), ..PortDefinition::default() }]
}

fn default_mappings() -> Vec<PortMapping> {
    vec![PortMapping { name: Some("default".into()), ..PortMapping::default() }]
}

/// Behind a bridge a port that has no number on the agent gets one; elsewhere it is reached directly.
fn host_ports_of_bridges(mappings: &mut [PortMapping], networks: &[Network]) {
    if networks.iter().any(|network| matches!(network, Network::Bridge { .. })) {
        for mapping in mappings {
            mapping.host_port.get_or_insert(0);
        }
    }
}

/// The legacy ports of an app that is not in the host's network: `ports`, or `portDefinitions`, which Marathon 1.4 wrote for
/// containers too.
fn ports_of_containers(update: &mut AppUpdate) -> Vec<u16> {
    let definitions = update.port_definitions.take();
    let defined = definitions.map(|definitions| definitions.iter().map(|one| one.port).collect());
    defined.or(update.ports.take()).unwrap_or_default()
}

/// A container has at least as many ports as are listed in legacy form, as in Marathon. Their numbers are service ports if
/// they agree with the container's ports, and mean nothing otherwise.
fn service_ports_of_legacy(mappings: &mut Vec<PortMapping>, ports: &[u16]) {
    let pairs = || ports.iter().copied().zip(mappings.iter().map(|mapping| mapping.service_port));
    let agree = pairs().all(|(port, own)| port == 0 || own == 0 || port == own);
    let merged: Vec<u16> = pairs().map(|(port, own)| if own == 0 { port } else { own }).collect();
    if ports.len() == mappings.len() && agree && repeated(merged.iter().filter(|port| **port != 0)).is_none() {
        mappings.iter_mut().zip(merged).for_each(|(mapping, port)| mapping.service_port = port);
    }
    if mappings.len() < ports.len() {
        mappings.resize_with(ports.len(), PortMapping::default);
    }
}

fn apply_checks(mut update: AppUpdate, app: &mut AppDefinition) -> AppUpdate {
    set(&mut app.health_checks, update.health_checks.take());
    set(&mut app.readiness_checks, update.readiness_checks.take());
    set(&mut app.health_check_host, update.health_check_host.take());
    let has_ports = !app.service_ports().is_empty();
    for check in &mut app.health_checks {
        default_port(check, has_ports);
    }
    update
}

/// A check that names no port asks the first one.
fn default_port(check: &mut HealthCheck, has_ports: bool) {
    if check.port.is_none() && has_ports && check.protocol != HealthProtocol::Command {
        check.port = Some(CheckedPort::Index(0));
    }
}

fn apply_strategies(update: AppUpdate, app: &mut AppDefinition, is_new: bool) {
    set(&mut app.backoff.initial, update.backoff_initial);
    set(&mut app.backoff.factor, update.backoff_factor);
    set(&mut app.backoff.max, update.backoff_max);
    set(&mut app.kill_selection, update.kill_selection);
    app.kill_grace = update.kill_grace.or(app.kill_grace);
    app.residency = update.residency.or(app.residency);
    let persistent = app.volumes().iter().any(|volume| matches!(volume, Volume::Persistent(_)));
    if persistent && app.residency.is_none() {
        app.residency = Some(Residency::default());
    }
    let resident = app.is_resident();
    match update.unreachable_strategy {
        Some(strategy) => app.unreachable_strategy = strategy,
        None if is_new && resident => app.unreachable_strategy = UnreachableStrategy::Disabled,
        None => {}
    }
    let defaults = if resident { UpgradeStrategy::of_residents() } else { UpgradeStrategy::of_services() };
    let strategy = &mut app.upgrade_strategy;
    if let Some(sent) = update.upgrade_strategy.or_else(|| is_new.then(UpgradeUpdate::default)) {
        strategy.minimum_health_capacity = sent.minimum_health_capacity.unwrap_or(defaults.minimum_health_capacity);
        strategy.maximum_over_capacity = sent.maximum_over_capacity.unwrap_or(defaults.maximum_over_capacity);
    }
    set(&mut strategy.min_healthy_time, update.extensions.min_healthy_time);
    set(&mut strategy.progress_deadline, update.extensions.progress_deadline);
    set(&mut strategy.rollback_on_failure, update.extensions.rollback_on_failure);
    set(&mut strategy.canary_steps, update.extensions.canary_steps);
}

/// Changes the number of instances as `scaleBy` does: the product, rounded up.
#[must_use]
pub fn scaled_by(instances: u32, factor: f64) -> u32 {
    let scaled = (f64::from(instances) * factor).ceil();
    if scaled >= f64::from(i32::MAX) { i32::MAX as u32 } else { scaled.max(0.0) as u32 }
}
