//! The rules of one pod.

use super::{
    PodContainer, PodDefinition, PodProbe, PodVolumeSource,
    read_container::{NAME_RULE, is_name},
};
use crate::{
    app::{Network, UnreachableStrategy, resource_limits},
    capabilities::Capabilities,
    json::Report,
    validate::{
        accepted_roles, disk, host_path, identifier, mount_path, named_networks, patterns, repeated, resident_role,
        role, secret_reference, secret_references, time_labels, unreachable, volumes_available,
    },
};
use std::collections::{BTreeMap, BTreeSet};

/// Checks one pod. `previous` is the role that it has already.
pub(super) fn pod(pod: &PodDefinition, previous: Option<&str>, capabilities: &Capabilities, report: &Report) {
    identifier(&pod.id, "", report);
    let own = pod.role.as_deref().unwrap_or(&capabilities.role);
    role(&pod.id, own, previous, "/role", capabilities, report);
    accepted_roles(
        &pod.accepted_resource_roles,
        own,
        "/scheduling/placement/acceptedResourceRoles",
        capabilities,
        report,
    );
    patterns(&pod.constraints, "/scheduling/placement/constraints", report);
    unreachable(&pod.unreachable_strategy, "/scheduling/unreachableStrategy", report);
    time_labels(&pod.labels, "", report);
    secret_references(&pod.environment, &pod.secrets, "/environment", capabilities, report);
    if pod.containers.is_empty() {
        report.refuse("/containers", "must not be empty");
    }
    if repeated(pod.containers.iter().map(|container| &container.name)).is_some() {
        report.refuse("/containers", "container names must be unique");
    }
    let endpoints = || pod.containers.iter().flat_map(|container| &container.endpoints);
    if repeated(endpoints().map(|endpoint| &endpoint.name)).is_some() {
        report.refuse("/containers", "endpoint names must be unique across all containers");
    }
    if repeated(endpoints().filter_map(|endpoint| endpoint.host_port).filter(|port| *port != 0)).is_some() {
        report.refuse("/containers", "host ports must be unique across all containers");
    }
    if repeated(pod.volumes.iter().map(|volume| &volume.name)).is_some() {
        report.refuse("/volumes", "volume names must be unique");
    }
    for (index, volume) in pod.volumes.iter().enumerate().filter(|(_, volume)| !is_name(&volume.name)) {
        report.refuse(&format!("/volumes({index})/name"), format!("'{}' {NAME_RULE}", volume.name));
    }
    networks(pod, report);
    if let Some(linux) = &pod.linux_info {
        linux.check(pod.containers.iter().all(|container| container.image.is_some()), "", report);
        let images = pod.containers.iter().filter(|container| container.image.is_some()).count();
        if linux.private_ipc().is_some() && (1..pod.containers.len()).contains(&images) {
            let why = "PRIVATE needs an image in all containers or in none, because plain processes cannot share \
                       memory with Docker containers";
            report.refuse("/linuxInfo/ipcInfo/mode", why);
        }
    }
    for (index, one) in pod.containers.iter().enumerate() {
        container(pod, one, &format!("/containers({index})"), capabilities, report);
    }
    endpoint_numbers(pod, report);
    mounts(pod, report);
    for (index, volume) in pod.volumes.iter().enumerate() {
        if let PodVolumeSource::Secret(secret) = &volume.source {
            secret_reference(secret, &pod.secrets, &format!("/volumes({index})/secret"), capabilities, report);
        }
    }
    if pod.is_resident() {
        resident_role(own, "/role", capabilities, report);
        resident(pod, capabilities, report);
    }
}

/// Checks that an update keeps the pod's persistent volumes.
pub(crate) fn check_change(before: &PodDefinition, after: &PodDefinition, report: &Report) {
    if before.is_resident() && before.persistent_volumes() != after.persistent_volumes() {
        let why =
            format!("persistent volumes cannot be updated; to change them, remove {} and create it again", after.id);
        report.refuse("/volumes", why);
    }
}

fn resident(pod: &PodDefinition, capabilities: &Capabilities, report: &Report) {
    for (index, volume) in pod.volumes.iter().enumerate() {
        if let PodVolumeSource::Persistent(persistent) = &volume.source {
            let path = format!("/volumes({index})/persistent");
            volumes_available(&path, capabilities, report);
            disk(persistent, &path, report);
        }
    }
    if pod.upgrade_strategy.maximum_over_capacity != 0.0 {
        report.refuse("/scheduling/upgrade/maximumOverCapacity", "must be 0 for pods with persistent volumes");
    }
    if pod.unreachable_strategy != UnreachableStrategy::Disabled {
        report.refuse("/scheduling/unreachableStrategy", "must be 'disabled' for pods with persistent volumes");
    }
}

fn networks(pod: &PodDefinition, report: &Report) {
    let host = pod.networks.iter().filter(|network| matches!(network, Network::Host)).count();
    if pod.networks.len() > 1 {
        let why = if host > 0 {
            "a host network cannot be combined with others"
        } else {
            "Docker starts a container in one network"
        };
        report.refuse("/networks", format!("may contain one network only: {why}"));
    }
    if pod.uses_host_network() {
        return;
    }
    if pod.containers.iter().any(|container| container.image.is_none()) {
        report.refuse("/networks", "must be [{\"mode\": \"host\"}] for containers without an image");
    }
}

fn container(pod: &PodDefinition, container: &PodContainer, at: &str, capabilities: &Capabilities, report: &Report) {
    secret_references(&container.environment, &pod.secrets, &format!("{at}/environment"), capabilities, report);
    if let Some(secret) = container.image.as_ref().and_then(|image| image.pull_secret.as_ref()) {
        secret_reference(secret, &pod.secrets, &format!("{at}/image/pullConfig/secret"), capabilities, report);
    }
    resource_limits::check(container.resource_limits, &container.resources, at, report);
    if let Some(linux) = &container.linux_info {
        linux.check(container.image.is_some(), at, report);
    }
    if container.command.is_none() && container.image.is_none() {
        report.refuse(&format!("{at}/exec"), "not defined; a container needs a command or an image");
    }
    if container.resources.gpus > 0 && !capabilities.gpus {
        let why = "must be 0, because this cluster offers no GPUs";
        report.refuse(&format!("{at}/resources/gpus"), why);
    }
    let probed = container.health_check.as_ref().and_then(|check| match &check.probe {
        PodProbe::Http { endpoint, .. } => Some(("http", endpoint)),
        PodProbe::Tcp { endpoint } => Some(("tcp", endpoint)),
        PodProbe::Command(_) => None,
    });
    if let Some((kind, name)) = probed
        && container.endpoints.iter().all(|endpoint| endpoint.name != *name)
    {
        let why = format!("'{name}' is not an endpoint of this container");
        report.refuse(&format!("{at}/healthCheck/{kind}/endpoint"), why);
    }
}

fn endpoint_numbers(pod: &PodDefinition, report: &Report) {
    let host = pod.uses_host_network();
    let names: BTreeSet<&str> = named_networks(&pod.networks).collect();
    for (path, _, endpoint) in parts(pod, "endpoints", |container| &container.endpoints) {
        if host && endpoint.container_port.is_some() {
            report.refuse(&format!("{path}/containerPort"), "is not allowed with host networking; use 'hostPort'");
        }
        if host && endpoint.host_port.is_none() {
            report.refuse(
                &format!("{path}/hostPort"),
                "not defined; it is needed with host networking (0 means any free port)",
            );
        }
        if !host && endpoint.container_port.is_none() {
            report.refuse(
                &format!("{path}/containerPort"),
                "not defined; it is needed unless the pod uses host networking",
            );
        }
        if endpoint.network_names.iter().any(|name| !names.contains(name.as_str())) {
            report.refuse(&format!("{path}/networkNames"), "must only name networks from '/networks'");
        }
    }
}

fn mounts(pod: &PodDefinition, report: &Report) {
    let volumes: BTreeMap<&str, usize> =
        pod.volumes.iter().enumerate().map(|(index, volume)| (volume.name.as_str(), index)).collect();
    for (path, container, mount) in parts(pod, "volumeMounts", |container| &container.volume_mounts) {
        let has_image = container.image.is_some();
        match volumes.get(mount.name.as_str()) {
            None => report.refuse(&format!("{path}/name"), format!("'{}' is not a volume of '/volumes'", mount.name)),
            Some(index) => {
                if let PodVolumeSource::Host(host) = &pod.volumes[*index].source {
                    host_path(host, has_image, &format!("/volumes({index})/host"), report);
                }
            }
        }
        mount_path(&mount.mount_path, &format!("{path}/mountPath"), report);
        let source = volumes.get(mount.name.as_str()).map(|index| &pod.volumes[*index].source);
        let is_secret = matches!(source, Some(PodVolumeSource::Secret(_)));
        if mount.read_only == Some(true) && !is_secret && !has_image && !mount.mount_path.starts_with('/') {
            let why = "needs an image or an absolute 'mountPath', because a process's sandbox cannot be made read-only";
            report.refuse(&format!("{path}/readOnly"), why);
        }
    }
}

/// The elements of a list of all containers, with where each stands.
fn parts<'a, T: 'a>(
    pod: &'a PodDefinition,
    list: &str,
    of: impl Fn(&'a PodContainer) -> &'a Vec<T>,
) -> impl Iterator<Item = (String, &'a PodContainer, &'a T)> {
    pod.containers.iter().enumerate().flat_map(move |(number, container)| {
        let part = move |(index, part)| (format!("/containers({number})/{list}({index})"), container, part);
        of(container).iter().enumerate().map(part)
    })
}
