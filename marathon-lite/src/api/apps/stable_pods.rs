//! Writes pods with stable addresses in the form of apps, for `embed=apps.stablePods`. Proxies and DNS servers then need
//! only one list.

use super::info::all;
use marathon_lite_core::{
    group::STABLE_ADDRESSES_LABEL,
    instances::{Instance, TaskInfo},
    pods::{Endpoint, PodDefinition},
    run_spec::RunSpec,
    scheduler::View,
};
use serde_json::{Value, json};

/// The pod as an app whose ports are the endpoints of all containers. None if it has no stable address.
pub(crate) fn as_app(pod: &PodDefinition, view: &View) -> Option<Value> {
    pod.labels.get(STABLE_ADDRESSES_LABEL)?;
    let own_task =
        |instance| task(instance, view.spec_of(instance).as_ref().and_then(RunSpec::pod).map_or(pod, |own| own));
    let mut app = definition(pod);
    app["tasks"] = all(view.instances.get(&pod.id)).map(own_task).collect();
    app["releases"] = view.render_releases(&pod.id, |spec| Some(definition(spec.pod()?))).into();
    Some(app)
}

fn definition(pod: &PodDefinition) -> Value {
    let addresses = pod.labels.get(STABLE_ADDRESSES_LABEL).map_or("", String::as_str);
    let endpoints: Vec<&Endpoint> = endpoints(pod).collect();
    let is_checked = pod.containers.iter().any(|container| container.health_check.is_some());
    let is_on_agent = endpoints.iter().all(|endpoint| endpoint.host_port.is_some());
    let port = |endpoint: &&Endpoint| {
        let protocol = endpoint.transport().name();
        json!({"name": endpoint.name, "containerPort": endpoint.container_port.unwrap_or(0), "protocol": protocol})
    };
    let ports: Vec<Value> = endpoints.iter().map(port).collect();
    json!({
        "id": pod.id.as_str(),
        "instances": pod.instances,
        "labels": {STABLE_ADDRESSES_LABEL: addresses, "PROFFER_POD": "true"},
        "networks": [{"mode": if is_on_agent || pod.uses_host_network() { "container/bridge" } else { "container" }}],
        "container": {"portMappings": ports},
        "healthChecks": if is_checked { json!([{"protocol": "COMMAND"}]) } else { json!([]) },
    })
}

fn endpoints(pod: &PodDefinition) -> impl Iterator<Item = &Endpoint> {
    pod.containers.iter().flat_map(|container| &container.endpoints)
}

fn task(instance: &Instance, pod: &PodDefinition) -> Value {
    let mut task = TaskInfo { instance, service_ports: &[], role: "" }.render();
    let mut given = instance.host_ports.iter().copied();
    let ports = endpoints(pod).map(|endpoint| endpoint.host_port.and_then(|_| given.next()).unwrap_or(0));
    task["ports"] = ports.collect::<Vec<u16>>().into();
    // The pod shows one check for all its containers.
    task["healthCheckResults"] = json!([{"alive": instance.is_healthy(instance.health.len())}]);
    task
}
