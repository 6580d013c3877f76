//! The master's metrics: values handed in, no globals.
//!
//! What happens is counted where it happens; how much there is of what is read from the read model when somebody asks.

use crate::{
    driver::{handle::Handle, metrics::Metrics},
    read_model::Counts,
    shared::Shared,
};
use master_core::effect::AgentState;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelSet},
    metrics::MetricType,
    registry::Registry,
};
use proto_types::{ConditionKind, TaskState, agent::AdminState, resources::Quantities};
use std::{fmt, sync::Arc};

pub(crate) fn registry(shared: &Shared, driver: &Metrics) -> Arc<Registry> {
    let mut registry = Registry::default();
    let master = registry.sub_registry_with_prefix("master");
    driver.register(master);
    master.register_collector(Box::new(State(Arc::clone(&shared.handle))));
    registry.register_collector(Box::new(Capacity(Arc::clone(&shared.handle))));
    shared.monitor.register(&mut registry);
    shared.usages.register(&mut registry);
    Arc::new(registry)
}

fn narrow(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// How much there is of what in the present term.
#[derive(Debug)]
struct State(Arc<Handle>);

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Label {
    state: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Resource {
    resource: String,
}

impl Collector for State {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let model = self.0.model().ok();
        let leads = u64::from(model.is_some());
        gauge(&mut encoder, "leads", "Whether this master leads", leads)?;
        gauge(&mut encoder, "inputs_waiting", "Inputs waiting to be processed", self.0.waiting() as u64)?;
        let Some(model) = model else { return Ok(()) };
        gauge(&mut encoder, "epoch", "The leader's epoch", model.epoch.0)?;
        show(&mut encoder, &model.snapshot().counts)
    }
}

fn show(encoder: &mut DescriptorEncoder<'_>, counts: &Counts) -> fmt::Result {
    let agents = AgentState::ALL.map(|state| (state.name(), counts.agents.get(&state)));
    family(encoder, "agents", "Agents by state", agents)?;
    let duties = AdminState::NAMES.map(|name| (name, counts.duties.get(name)));
    family(encoder, "agent_duties", "Agents by the state that operators have set, excluding gone agents", duties)?;
    let with = |kind| counts.conditions.get(&kind).copied().unwrap_or(0);
    gauge(encoder, "agents_disk_full", "Connected agents whose disk is full", with(ConditionKind::DiskFull))?;
    let help = "Connected agents with each kind of condition";
    let mut conditions = encoder.encode_descriptor("agent_conditions", help, None, MetricType::Gauge)?;
    for kind in ConditionKind::ALL {
        conditions.encode_family(&[("kind", kind.name())])?.encode_gauge(&narrow(with(*kind)))?;
    }
    let tasks = TaskState::ALL.map(|state| (state.name(), counts.tasks.get(&state)));
    family(encoder, "tasks", "Tasks by state, including ended tasks that the master still keeps", tasks)?;
    let frameworks =
        [("connected", Some(&counts.frameworks_connected)), ("disconnected", Some(&counts.frameworks_disconnected))];
    family(encoder, "frameworks", "Frameworks by state", frameworks)?;
    gauge(encoder, "offers", "Offers outstanding", counts.offers)?;
    for (name, help, amounts) in [
        ("resources_total", "Old name of proffer_master_resources_capacity", &counts.total),
        ("resources_used", "Resources that tasks and executors have requested; mem and disk in MiB", &counts.used),
        ("resources_offered", "Resources in outstanding offers; mem and disk in MiB", &counts.offered),
    ] {
        resources(encoder, name, help, amounts)?;
    }
    Ok(())
}

/// The resources of connected agents, under a name that does not look like a counter's. It is registered with its full
/// name, so that it gets no second one without the prefix.
#[derive(Debug)]
struct Capacity(Arc<Handle>);

impl Collector for Capacity {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Ok(model) = self.0.model() else { return Ok(()) };
        let help = "Resources of connected agents; mem and disk in MiB";
        resources(&mut encoder, "proffer_master_resources_capacity", help, &model.snapshot().counts.total)
    }
}

fn resources(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, amounts: &Quantities) -> fmt::Result {
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (name, amount) in amounts.iter() {
        metric.encode_family(&Resource { resource: name.to_string() })?.encode_gauge(&amount.as_f64())?;
    }
    Ok(())
}

fn gauge(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, value: u64) -> fmt::Result {
    encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&narrow(value))
}

fn family<const N: usize>(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    counts: [(&'static str, Option<&u64>); N],
) -> fmt::Result {
    let mut metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
    for (state, count) in counts {
        let count = narrow(count.copied().unwrap_or(0));
        metric.encode_family(&Label { state })?.encode_gauge(&count)?;
    }
    Ok(())
}
