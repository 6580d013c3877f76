//! Refuses apps and pods that could never run, because the master or the kernel would reject their tasks.

use super::task_size::{pairs, task_size, texts};
use crate::{
    app::{EnvironmentValue, PathId},
    json::Report,
    launch::sample_tasks,
    pods::PodDefinition,
    run_spec::RunSpec,
};
use proto_types::{
    TaskInfo, container::Container, health::Probe, scheduling::ACCEPT_BYTES_MAX, task::ARGUMENT_BYTES_MAX,
};

/// The most instances of one app or pod.
const INSTANCES_MAX: u32 = 100_000;

/// The largest task that the master accepts, in bytes.
const TASK_BYTES_MAX: usize = 512 * 1024;

/// The most bytes of all tasks of a pod's instance. An Accept keeps this much room for its last instance.
const POD_BYTES_MAX: usize = ACCEPT_BYTES_MAX / 2;

/// The most containers of one pod.
const CONTAINERS_MAX: usize = 256;

const REMEDY: &str = "put large data into a file that the task fetches";

/// Checks a new or changed app or pod. A stored one that exceeds the limits can still be scaled down.
pub(crate) fn limits(before: Option<&RunSpec>, spec: &RunSpec, report: &Report) {
    let id = spec.id();
    let instances = spec.instances();
    if instances > before.map_or(0, RunSpec::instances).max(INSTANCES_MAX) {
        let path = if spec.is_pod() { "/scaling/instances" } else { "/instances" };
        report.refuse(
            path,
            format!("{id} would have {instances} instances, and the limit is {INSTANCES_MAX}; ask for fewer"),
        );
    }
    if before.is_none_or(|before| before.config_version() != spec.config_version()) {
        launch(spec, report);
    }
}

fn launch(spec: &RunSpec, report: &Report) {
    let id = spec.id();
    if let Some(why) = spec.pod().and_then(|pod| too_large_to_sample(pod)) {
        return report.refuse("/containers", why);
    }
    let tasks = match sample_tasks(spec) {
        Ok(tasks) => tasks,
        Err(why) => return report.refuse("/id", format!("{id} cannot be launched: {why}")),
    };
    for (index, task) in tasks.iter().enumerate() {
        check_task(spec, index, task, report);
    }
    if let Some(why) = spec.pod().and_then(|_| pod_too_large(id, tasks.iter().map(|task| task_size(task)).sum())) {
        report.refuse("/containers", why);
    }
}

/// Each container gets a copy of the pod's settings and of all endpoints, so a small request could make a huge sample.
fn too_large_to_sample(pod: &PodDefinition) -> Option<String> {
    let id = &pod.id;
    let containers = pod.containers.len();
    if containers > CONTAINERS_MAX {
        return Some(format!("{id} has {containers} containers, and the limit is {CONTAINERS_MAX}; split the pod"));
    }
    let values = pod.environment.values().map(|(EnvironmentValue::Plain(text) | EnvironmentValue::Secret(text))| text);
    let endpoints = pod.containers.iter().flat_map(|container| &container.endpoints).map(|endpoint| &endpoint.name);
    let copied = pairs(&pod.labels) + texts(pod.environment.keys().chain(values).chain(endpoints).chain(&pod.user));
    pod_too_large(id, copied * containers)
}

fn pod_too_large(id: &PathId, bytes: usize) -> Option<String> {
    (bytes > POD_BYTES_MAX).then(|| format!(
        "the tasks of one instance of {id} would have about {bytes} bytes together, and the limit is {POD_BYTES_MAX} \
         (1.5 MiB); {REMEDY}"
    ))
}

/// Checks the task of an app, or of a pod's container with this index.
fn check_task(spec: &RunSpec, index: usize, task: &TaskInfo, report: &Report) {
    let (at, command, environment, check) = match spec {
        RunSpec::App(app) => (String::new(), if app.cmd.is_some() { "cmd" } else { "args" }, "env", "healthChecks"),
        RunSpec::Pod(_) => (format!("/containers({index})"), "exec", "environment", "healthCheck"),
    };
    let id = spec.id();
    let bytes = task_size(task);
    if bytes > TASK_BYTES_MAX {
        let why = format!(
            "a task of {id} would have about {bytes} bytes with its command, variables and labels, and the limit is \
             {TASK_BYTES_MAX} (512 KiB); {REMEDY}"
        );
        report.refuse(&at, why);
    }
    let entrypoint = task.container.iter().flat_map(|Container::Docker(docker)| docker.entrypoint.iter().flatten());
    if let Some(why) = bad_argument(id, entrypoint.chain([&task.command.value]).chain(&task.command.arguments)) {
        report.refuse(&format!("{at}/{command}"), why);
    }
    if let Some(Probe::Command { command, .. }) = task.health_check.as_ref().map(|check| &check.probe)
        && let Some(why) = bad_argument(id, command.iter())
    {
        report.refuse(&format!("{at}/{check}"), why);
    }
    for (name, value) in &task.command.environment {
        if let Some(why) = unusable(value, name.len() + 1) {
            report.refuse(&format!("{at}/{environment}"), format!("the variable {name:.100} of {id} {why}"));
        }
    }
}

fn bad_argument<'a>(id: &PathId, mut arguments: impl Iterator<Item = &'a String>) -> Option<String> {
    arguments.find_map(|argument| unusable(argument, 0)).map(|why| format!("a command or argument of {id} {why}"))
}

/// Why Linux cannot pass a text to a program. `prefix` counts the bytes before the text, such as `NAME=`.
fn unusable(text: &str, prefix: usize) -> Option<String> {
    let bytes = prefix + text.len();
    if bytes > ARGUMENT_BYTES_MAX {
        return Some(format!("has {bytes} bytes, and Linux's limit is {ARGUMENT_BYTES_MAX} (128 KiB); {REMEDY}"));
    }
    text.contains('\0').then(|| "contains a NUL character, which no program can receive; remove it".to_owned())
}
