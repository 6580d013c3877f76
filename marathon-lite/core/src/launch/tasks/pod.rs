//! The tasks of a pod's instance, one for each container.

use super::{
    LaunchContext, LaunchError,
    command::{self, Run},
    container, health, keep_place, port, secrets,
    sharing::{self, Shared},
    task_labels,
};
use crate::{
    app::TaskPort,
    instances::{ContainerTask, Instance, container_task_id},
    pods::{PodCommand, PodContainer, PodDefinition, PodVolume, PodVolumeSource, VolumeMount},
};
use proto_types::{
    DirectoryId, KillPolicy, Labels, Resources, TaskId, TaskInfo, TaskOptions,
    container::{Container, Docker, Mount, Network, PortMapping},
    task::{Command, Directory, DirectorySource, Discovery},
};
use std::{collections::BTreeMap, sync::Arc};

/// The tasks of an instance, which is told of them. `host_ports` are those of all endpoints, `take` gives a container
/// its resources.
pub(super) fn tasks(
    pod: &PodDefinition,
    instance: &mut Instance,
    host_ports: &[Option<u16>],
    context: &LaunchContext<'_>,
    mut take: impl FnMut(&PodContainer, &[u16]) -> Option<Resources>,
) -> Result<Vec<Arc<TaskInfo>>, LaunchError> {
    let mut rest = host_ports.iter().copied();
    let ports: Vec<Vec<TaskPort<'_>>> = pod
        .containers
        .iter()
        .map(|container| {
            let endpoints = container.endpoints.iter();
            endpoints.map(|endpoint| port::of_endpoint(pod, endpoint, rest.next().flatten())).collect()
        })
        .collect();
    let by_name: BTreeMap<String, u16> =
        ports.iter().flatten().filter_map(|port| Some((port.name.to_owned(), port.on_host?))).collect();
    let published: Vec<PortMapping> = ports.iter().flat_map(|ports| port::published(ports)).collect();
    let mut shared = Shared::default();
    let ports_of_all = ports.as_slice();
    let mut tasks = Vec::with_capacity(pod.containers.len());
    for (container, ports) in pod.containers.iter().zip(&ports) {
        let id = container_task_id(&instance.id, &container.name)
            .map_err(|why| LaunchError::ContainerId(container.name.clone(), why))?;
        // The container that has the network of all has their ports.
        let own = match (sharing::has_own_network(pod), tasks.is_empty()) {
            (false, _) => std::slice::from_ref(ports),
            (true, true) => ports_of_all,
            (true, false) => &[],
        };
        let on_host: Vec<u16> = own.iter().flatten().filter_map(|port| port.on_host).collect();
        let resources = take(container, &on_host).ok_or(LaunchError::ResourcesTaken)?;
        let environment = pod.task_environment(container, id.as_str(), &instance.host, &by_name);
        let environment = secrets::resolve(environment, &pod.secrets, context.secrets)?;
        let pull_secret = container.image.as_ref().and_then(|image| image.pull_secret.as_ref());
        let credentials = pull_secret.map(|secret| secrets::held(secret, &pod.secrets, context.secrets));
        let mut task = task(pod, container, id, ports, resources, environment);
        task.options.keep_place = keep_place(&pod.backoff, instance);
        task.options.demand_id = Some(pod.id.to_string());
        task.command.directories = directories(pod, container, instance)?;
        task.command.uris.extend(secrets::files_of_pod(pod, container, context.secrets)?);
        if let Some(Container::Docker(docker)) = &mut task.container {
            docker.credentials = credentials.transpose()?;
            shared.apply(pod, container, &task.id, docker, &published);
        } else {
            task.options.private_ipc = sharing::ipc_of_process(pod, container, &instance.id);
        }
        tasks.push(Arc::new(task));
    }
    let container_task = |(container, task): (&PodContainer, &Arc<TaskInfo>)| {
        ContainerTask::new(container.name.clone(), task.id.clone())
    };
    instance.containers = pod.containers.iter().zip(&tasks).map(container_task).collect();
    Ok(tasks)
}

fn task(
    pod: &PodDefinition,
    container: &PodContainer,
    id: TaskId,
    ports: &[TaskPort<'_>],
    resources: Resources,
    environment: BTreeMap<String, String>,
) -> TaskInfo {
    let (ran, image) = command_and_image(pod, container, &id, ports);
    let labels: Labels = pod.labels.iter().chain(&container.labels).map(|(k, v)| (k.clone(), v.clone())).collect();
    TaskInfo {
        id,
        name: container.name.clone(),
        resources,
        command: Command {
            environment,
            uris: command::uris(&container.artifacts),
            user: container.user.clone().or_else(|| pod.user.clone()),
            ..ran
        },
        container: image.map(Container::Docker),
        health_check: container.health_check.as_ref().and_then(|check| health::of_container(check, ports)),
        kill_policy: KillPolicy { grace: container.kill_grace, ..pod.kill_policy() },
        max_completion_time: None,
        labels: task_labels(labels),
        options: TaskOptions {
            app_id: Some(pod.id.to_string()),
            limits: container.resource_limits,
            health_check_host: pod.labels.get(crate::app::check_host::LABEL).cloned(),
            ..TaskOptions::default()
        },
        data: Vec::new(),
        discovery: Some(Discovery {
            name: pod.id.host_name(),
            ports: port::discovered(ports),
            labels: Labels::default(),
        }),
    }
}

/// What a container runs, and in what.
fn command_and_image(
    pod: &PodDefinition,
    container: &PodContainer,
    id: &TaskId,
    ports: &[TaskPort<'_>],
) -> (Command, Option<Docker>) {
    let run = match &container.command {
        Some(PodCommand::Shell(line)) => Run::Line(line),
        Some(PodCommand::Argv(arguments)) => Run::Arguments(arguments),
        None => Run::Arguments(&[]),
    };
    let Some(image) = &container.image else { return (command::process(run), None) };
    let (ran, entrypoint) = match (run, container.override_entrypoint) {
        // The line is given to the image's own entrypoint, as its arguments.
        (Run::Line(_), Some(false)) => {
            let (ran, shell) = command::in_image(run, None);
            let arguments = shell.into_iter().flatten().chain(ran.arguments).collect();
            (Command { arguments, ..Command::default() }, None)
        }
        (Run::Arguments(_), Some(true)) => command::in_image(run, Some("")),
        _ => command::in_image(run, None),
    };
    let network = container::network(&pod.networks);
    let port_mappings = if network == Network::Host { Vec::new() } else { port::published(ports) };
    let docker = Docker {
        network,
        port_mappings,
        entrypoint,
        volumes: container.volume_mounts.iter().filter_map(|mount| mounted(pod, mount)).collect(),
        ..container::image(&image.id, image.force_pull.unwrap_or(false), id.as_str(), image.labels.clone())
    };
    (ran, Some(docker))
}

/// What an image mounts of the agent.
fn mounted(pod: &PodDefinition, mount: &VolumeMount) -> Option<Mount> {
    let PodVolumeSource::Host(source) = volume(pod, mount)?.source.clone() else { return None };
    Some(Mount { source, container_path: mount.mount_path.clone(), read_only: mount.read_only.unwrap_or(false) })
}

/// What a container has in common with the others of its instance, and what a process finds of the agent in its sandbox.
fn directories(
    pod: &PodDefinition,
    container: &PodContainer,
    instance: &Instance,
) -> Result<Vec<Directory>, LaunchError> {
    let directory = |mount: &VolumeMount| {
        let source = match &volume(pod, mount)?.source {
            PodVolumeSource::Host(_) if container.image.is_some() => return None,
            PodVolumeSource::Secret(_) => return None,
            PodVolumeSource::Host(path) => Ok(DirectorySource::Host(path.clone())),
            PodVolumeSource::Persistent(_) => super::container::persistent_volume(instance, &mount.name),
            PodVolumeSource::Ephemeral => DirectoryId::new(format!("{}.{}", instance.id, mount.name))
                .map(DirectorySource::Shared)
                .map_err(|why| LaunchError::SharedVolumeId(mount.name.clone(), why)),
        };
        let read_only = mount.read_only.unwrap_or(false);
        Some(source.map(|source| Directory { source, path: mount.mount_path.clone(), read_only }))
    };
    container.volume_mounts.iter().filter_map(directory).collect()
}

fn volume<'a>(pod: &'a PodDefinition, mount: &VolumeMount) -> Option<&'a PodVolume> {
    pod.volumes.iter().find(|volume| volume.name == mount.name)
}
