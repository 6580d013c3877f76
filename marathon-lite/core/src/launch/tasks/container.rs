//! The container of an app's task.

use super::{LaunchError, Secrets, port, secrets};
use crate::{
    app::{self, AppDefinition, Container, Docker, Parameter, ReadMode, TaskPort, Volume},
    instances::Instance,
    reservations::volume_id,
};
use proto_types::{
    Labels,
    container::{self, EngineOption, Mount, Network},
    task::{Command, Directory, DirectorySource},
};

/// The label of containers by which tools find their tasks.
const TASK_LABEL: &str = "MESOS_TASK_ID";

/// An image as the engine is asked for it; `labels` are those that the user wants.
pub(super) fn image(image: &str, force_pull: bool, task: &str, mut labels: Labels) -> container::Docker {
    labels.insert(TASK_LABEL.to_owned(), task.to_owned());
    container::Docker {
        image: image.to_owned(),
        force_pull,
        network: Network::Host,
        port_mappings: Vec::new(),
        privileged: false,
        entrypoint: None,
        volumes: Vec::new(),
        labels,
        hostname: None,
        options: Vec::new(),
        credentials: None,
        required_sources: Vec::new(),
    }
}

/// The one network that instances are in.
pub(super) fn network(networks: &[app::Network]) -> Network {
    match networks.first() {
        None | Some(app::Network::Host) => Network::Host,
        Some(app::Network::Bridge { .. }) => Network::Bridge,
        Some(app::Network::Container { name, .. }) => Network::Named(name.clone()),
    }
}

/// The container of an app's task, without its entrypoint; none: a process.
pub(super) fn of_app<'a>(
    app: &'a AppDefinition,
    task: &str,
    ports: &[TaskPort<'_>],
    secrets: Secrets<'_>,
) -> Result<Option<(container::Docker, &'a Docker)>, LaunchError> {
    let Some(Container { docker: Some(docker), volumes, linux_info, .. }) = &app.container else { return Ok(None) };
    let labels = parameters(docker, "label").filter_map(|label| label.split_once('='));
    let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    let network = network(&app.networks);
    let port_mappings = if network == Network::Host { Vec::new() } else { port::published(ports) };
    let volumes = volumes.iter().cloned().chain(option_volumes(docker));
    let mounted = volumes.filter(|volume| !matches!(volume, Volume::Host(host) if host.persistent_name(app).is_some()));
    let secret_file = |volume: &Volume| match volume {
        Volume::Secret(volume) => app.secret_on_agents(&volume.secret).map(str::to_owned),
        Volume::Host(_) | Volume::Persistent(_) => None,
    };
    let pull_secret = docker.pull_secret.as_ref();
    let credentials = pull_secret.map(|secret| secrets::held(secret, &app.secrets, secrets)).transpose()?;
    let further = docker.parameters.iter().filter(|option| EngineOption::NAMES.contains(&option.key.as_str()));
    // The user's own options take precedence.
    let of_kernel = linux_info.iter().flat_map(|linux| linux.options("host"));
    let container = container::Docker {
        network,
        port_mappings,
        privileged: docker.privileged,
        volumes: mounted.filter_map(|volume| mount(app, &volume)).collect(),
        hostname: parameters(docker, "hostname").last().map(str::to_owned),
        options: of_kernel.chain(further.map(Parameter::engine_option)).collect(),
        credentials,
        required_sources: app.volumes().iter().filter_map(secret_file).collect(),
        ..image(&docker.image, docker.force_pull_image, task, labels)
    };
    Ok(Some((container, docker)))
}

/// What an instance finds in its sandbox: its volumes, and a process also what it wants of the agent. An app with an image
/// that mounts a volume from there once more, as Marathon has it done for paths outside of the sandbox, has it there too.
pub(super) fn directories(app: &AppDefinition, instance: &Instance) -> Result<Vec<Directory>, LaunchError> {
    let in_image = app.container.as_ref().is_some_and(|container| container.docker.is_some());
    let volume = |path: &str| persistent_volume(instance, path);
    let mut directories = Vec::new();
    let options = app.container.iter().filter_map(|container| container.docker.as_ref()).flat_map(option_volumes);
    let volumes: Vec<Volume> = app.volumes().iter().cloned().chain(options).collect();
    for one in &volumes {
        let (source, path, read_only) = match one {
            Volume::Persistent(own) => {
                (volume(&own.container_path)?, &own.container_path, own.mode == ReadMode::ReadOnly)
            }
            Volume::Host(host) => match host.persistent_name(app).and_then(|name| volume(name).ok()) {
                Some(source) => (source, &host.container_path, host.mode == ReadMode::ReadOnly),
                None if in_image => continue,
                None => (
                    DirectorySource::Host(host.host_path.clone()),
                    &host.container_path,
                    host.mode == ReadMode::ReadOnly,
                ),
            },
            Volume::Secret(_) => continue,
        };
        let read_only = read_only && (in_image || path.starts_with('/'));
        directories.push(Directory { source, path: path.clone(), read_only });
    }
    Ok(directories)
}

/// The volumes that options of the engine ask for.
fn option_volumes(docker: &Docker) -> impl Iterator<Item = Volume> {
    let options = docker.parameters.iter().filter(|option| option.key == "volume");
    options.filter_map(Parameter::volume).map(Volume::Host)
}

/// Sets what options of the engine say of the command.
pub(super) fn set_options(docker: &Docker, command: &mut Command) {
    let environment = parameters(docker, "env").filter_map(|variable| variable.split_once('='));
    command.environment.extend(environment.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let last = |key| parameters(docker, key).next_back().map(str::to_owned);
    command.user = last("user").or(command.user.take());
    command.working_directory = last("workdir").or(command.working_directory.take());
}

/// The values of an option of the engine, of which the last one counts where there can be one only.
pub(super) fn parameters<'a>(docker: &'a Docker, key: &'a str) -> impl DoubleEndedIterator<Item = &'a str> {
    docker.parameters.iter().filter(move |parameter| parameter.key == key).map(|parameter| parameter.value.as_str())
}

/// How a volume is mounted; none: it is a directory or a secret file of the task.
fn mount(app: &AppDefinition, volume: &Volume) -> Option<Mount> {
    let (source, read_only) = match volume {
        Volume::Host(host) if app.volumes().contains(volume) && host.is_fetched(app) => {
            (format!("./{}", host.host_path), host.mode == ReadMode::ReadOnly)
        }
        Volume::Host(host) => (host.host_path.clone(), host.mode == ReadMode::ReadOnly),
        Volume::Secret(volume) => (app.secret_on_agents(&volume.secret)?.to_owned(), true),
        Volume::Persistent(_) => return None,
    };
    Some(Mount { source, container_path: volume.container_path().to_owned(), read_only })
}

/// The volume with this name in an instance's reservation.
pub(super) fn persistent_volume(instance: &Instance, name: &str) -> Result<DirectorySource, LaunchError> {
    let index = instance.volumes.iter().position(|own| own == name);
    let id = instance.reservation.as_ref().zip(index).and_then(|(reservation, index)| volume_id(reservation, index));
    id.map(DirectorySource::Volume).ok_or_else(|| LaunchError::PersistentVolumeId(name.to_owned()))
}
