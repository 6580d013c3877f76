//! An upper estimate of a task's size on the wire. [`proto_types::weight`] leaves out containers and health checks.

use proto_types::{
    Labels, TaskInfo,
    container::{Container, Docker, Network},
    health::Probe,
    old_forms,
    task::{Command, Directory, DirectorySource},
    weight::BASE,
};

/// Bytes for a task's ids, resources, host name and numbers.
const FIXED: usize = 4096;

/// Bytes for the tags and lengths around a text.
const FRAME: usize = 6;

/// The task's size in bytes.
pub(super) fn task_size(task: &TaskInfo) -> usize {
    let container = task.container.as_ref().map_or(0, |Container::Docker(image)| docker(image));
    let ports: usize =
        task.discovery.iter().flat_map(|found| &found.ports).map(|port| 3 * FRAME + port.name.len()).sum();
    let check = match task.health_check.as_ref().map(|check| &check.probe) {
        Some(Probe::Command { command, .. }) => texts(command),
        Some(Probe::Http { path, .. }) => path.len(),
        _ => 0,
    };
    FIXED + pairs(&task.labels) + old_forms::weight(&task.options) + command(&task.command) + container + ports + check
}

fn command(command: &Command) -> usize {
    let uris = command.uris.iter().map(|uri| BASE + uri.value.len() + texts(&uri.output_file));
    let parts: usize = uris.chain(command.directories.iter().map(directory)).sum();
    let words = command.arguments.iter().chain(&command.user).chain(&command.working_directory);
    command.value.len() + texts(words) + pairs(&command.environment) + parts
}

fn directory(directory: &Directory) -> usize {
    let source = match &directory.source {
        DirectorySource::Host(path) => path.as_str(),
        DirectorySource::Shared(id) => id.as_str(),
        DirectorySource::Volume(id) => id.as_str(),
    };
    BASE + source.len() + directory.path.len()
}

fn docker(docker: &Docker) -> usize {
    let network = if let Network::Named(name) = &docker.network { name.len() } else { 0 };
    let mounts = docker.volumes.iter().flat_map(|mount| [&mount.source, &mount.container_path]);
    let options = docker.options.iter().flat_map(|option| [&option.name, &option.value]);
    let words = docker.entrypoint.iter().flatten().chain(&docker.hostname).chain(&docker.required_sources);
    let listed = texts(words.chain(mounts).chain(options)) + pairs(&docker.labels);
    docker.image.len() + network + listed + docker.port_mappings.len() * BASE
}

/// The size of labels or variables in bytes.
pub(super) fn pairs(pairs: &Labels) -> usize {
    texts(pairs.keys().chain(pairs.values()))
}

/// The size of a list of texts in bytes.
pub(super) fn texts<'a>(texts: impl IntoIterator<Item = &'a String>) -> usize {
    texts.into_iter().map(|text| FRAME + text.len()).sum()
}
