//! Prometheus metrics, computed from the read model for each request.

use crate::{
    read_model::Model,
    usage::{Amounts, Current},
};
use proffer_proto::v1;
use prometheus_client::{
    metrics::{
        counter::Counter,
        family::Family,
        gauge::{ConstGauge, Gauge},
    },
    registry::Registry,
};
use proto_types::ConditionKind;
use proto_types::resources::Value;
use std::sync::atomic::{AtomicU32, AtomicU64};

type Labels = Vec<(String, String)>;

pub(crate) fn registry(model: &Model, current: &Current) -> Registry {
    let mut registry = Registry::with_prefix("proffer_agent");
    register(&mut registry, model);
    register_usage(&mut registry, current);
    registry
}

fn register_usage(registry: &mut Registry, current: &Current) {
    let mut gauge = |name: &str, help: &str, value: f64| registry.register(name, help, ConstGauge::new(value));
    let parts = [
        ("", "the agent and its machine", current.machine),
        ("tasks_", "all tasks", Amounts::sum(current.tasks.values())),
        ("executors_", "all executors", Amounts::sum(current.executors.values())),
    ];
    for (prefix, whose, amounts) in parts {
        for metric in v1::Usage::METRICS {
            if let Some(value) = (metric.value)(&amounts.requested, &amounts.used) {
                gauge(&format!("{prefix}{}", metric.name), &format!("{} of {whose}", metric.help), value);
            }
        }
    }
    if let Some(disk) = current.disk {
        gauge("disk_size_bytes", "Size of the disk with the work directory", disk.size_bytes as f64);
        gauge("disk_free_bytes", "Free space on the disk with the work directory", disk.free_bytes as f64);
    }
}

fn register(registry: &mut Registry, model: &Model) {
    let data = model.read();
    let registered: Gauge<u32, AtomicU32> = Gauge::default();
    registered.set(u32::from(data.agent.as_ref().is_some_and(|agent| agent.registered)));
    registry.register("registered", "Whether a master has admitted the agent", registered);

    let full: Gauge<u32, AtomicU32> = Gauge::default();
    full.set(u32::from(data.conditions_since.contains_key(&ConditionKind::DiskFull)));
    registry.register("disk_full", "Whether the disk with the work directory is full", full);

    let conditions = Family::<Labels, Gauge>::default();
    for kind in ConditionKind::ALL {
        let is_present = data.conditions_since.contains_key(kind);
        conditions.get_or_create(&vec![("kind".to_owned(), kind.name().to_owned())]).set(is_present.into());
    }
    registry.register("conditions", "Whether the agent has each kind of condition", conditions);

    let tasks = Family::<Labels, Gauge>::default();
    for task in data.tasks.values() {
        tasks.get_or_create(&vec![("state".to_owned(), task.latest.state.name().to_owned())]).inc();
    }
    registry.register("tasks", "Tasks on the agent, by state", tasks);

    let launched: Counter<u64, AtomicU64> = Counter::default();
    launched.inc_by(data.launched);
    registry.register("tasks_launched", "Tasks accepted since the start of the process", launched);

    let ended = Family::<Labels, Counter>::default();
    for (state, count) in &data.ended {
        ended.get_or_create(&vec![("state".to_owned(), (*state).to_owned())]).inc_by(*count);
    }
    registry.register("tasks_ended", "Tasks that ended since the start of the process, by state", ended);

    let executors = Family::<Labels, Gauge>::default();
    for executor in data.executors.values() {
        executors.get_or_create(&vec![("connected".to_owned(), executor.connected.to_string())]).inc();
    }
    registry.register("executors", "Executors, by whether they are connected", executors);

    let resources = Family::<Labels, Gauge<f64, AtomicU64>>::default();
    if let Some(agent) = &data.agent {
        for (bag, what) in [(&agent.info.resources, "total"), (&agent.used, "used")] {
            for resource in bag.iter() {
                let amount = match &resource.value {
                    Value::Scalar(scalar) => scalar.as_f64(),
                    Value::Ranges(ranges) => ranges.count() as f64,
                    Value::Set(items) => items.len() as f64,
                };
                let labels = vec![
                    ("resource".to_owned(), resource.kind.name.to_string()),
                    ("amount".to_owned(), what.to_owned()),
                ];
                resources.get_or_create(&labels).inc_by(amount);
            }
        }
    }
    registry.register("resources", "Total and used resources of the agent", resources);
}
