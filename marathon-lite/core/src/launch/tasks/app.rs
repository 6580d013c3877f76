//! The task of an app's instance.

use super::{
    LaunchContext, LaunchError,
    command::{self, Run},
    container, health, keep_place, port, secrets, task_labels,
};
use crate::{
    app::{AppDefinition, TaskLocation},
    instances::Instance,
};
use proto_types::{
    Resources, TaskInfo, TaskOptions,
    container::Container,
    task::{Command, Discovery},
};

/// The task of an instance. Nothing in it starts it again: an app that runs once is not launched a second time, because
/// nobody asks for it.
pub(super) fn task(
    app: &AppDefinition,
    instance: &Instance,
    host_ports: &[Option<u16>],
    resources: Resources,
    context: &LaunchContext<'_>,
) -> Result<TaskInfo, LaunchError> {
    let id = instance.id.as_str();
    let ports = app.task_ports(host_ports);
    let prefix = &context.settings.environment_prefix;
    let environment = app.task_environment(&TaskLocation { task_id: id, host: &instance.host, host_ports, prefix });
    let run = app.cmd.as_deref().map_or(Run::Arguments(&app.args), Run::Line);
    let (ran, container) = match container::of_app(app, id, &ports, context.secrets)? {
        None => (command::process(run), None),
        Some((image, docker)) => {
            let (ran, entrypoint) = command::in_image(run, container::parameters(docker, "entrypoint").next_back());
            (ran, Some(Container::Docker(proto_types::container::Docker { entrypoint, ..image })))
        }
    };
    let mut command = Command {
        environment: secrets::resolve(environment, &app.secrets, context.secrets)?,
        uris: command::uris(&app.fetch),
        user: app.user.clone(),
        directories: container::directories(app, instance)?,
        ..ran
    };
    command.uris.extend(secrets::files_of_app(app, context.secrets)?);
    if let Some(docker) = app.container.as_ref().and_then(|container| container.docker.as_ref()) {
        container::set_options(docker, &mut command);
    }
    let ipc = app.container.as_ref().and_then(|container| container.linux_info.as_ref()?.private_ipc());
    let options = TaskOptions {
        app_id: Some(app.id.to_string()),
        demand_id: Some(app.id.to_string()),
        on_every_agent: app.every_agent,
        limits: app.limits(),
        health_check_host: app.health_check_host.clone(),
        keep_place: keep_place(&app.backoff, instance).filter(|_| app.run_once.is_none()),
        private_ipc: ipc.filter(|_| container.is_none()),
        ..TaskOptions::default()
    };
    Ok(TaskInfo {
        id: instance.id.clone(),
        name: app.id.host_name(),
        resources,
        command,
        container,
        health_check: health::of_app(app, &ports),
        kill_policy: app.kill_policy(),
        max_completion_time: None,
        labels: task_labels(app.labels.clone()),
        options,
        data: Vec::new(),
        discovery: Some(Discovery {
            name: app.id.host_name(),
            ports: port::discovered(&ports),
            labels: Default::default(),
        }),
    })
}
