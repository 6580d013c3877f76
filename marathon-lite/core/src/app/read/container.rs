//! An app's container, without its networks and ports.

use super::volume;
use crate::{
    app::{Container, Docker, Engine, LinuxInfo, Parameter},
    json::{Fields, Item},
};
use proto_types::container::EngineOption;

/// Options of `docker run` for which a task has fields.
const PARAMETERS: [&str; 7] = ["hostname", "label", "entrypoint", "env", "user", "volume", "workdir"];

/// `container`.
pub(super) fn read(item: &Item<'_>) -> Option<Container> {
    let fields = item.object()?;
    let engines = [("DOCKER", Engine::Docker), ("MESOS", Engine::Mesos)];
    let engine = fields.read("type", |item| item.choice(&engines)).unwrap_or(Engine::Docker);
    let docker = fields.read("docker", docker);
    if engine == Engine::Docker && fields.get("docker").is_none() {
        fields.report().refuse(&fields.path_of("docker"), "not defined; a DOCKER container needs an image");
    }
    let volumes = fields.read("volumes", |item| item.each(volume::read)).unwrap_or_default();
    let linux_info = LinuxInfo::read(&fields);
    Some(Container { engine, docker, linux_info, volumes, port_mappings: Vec::new() })
}

fn docker(item: &Item<'_>) -> Option<Docker> {
    let fields = item.object()?;
    let image = fields.required("image").as_ref().and_then(Item::non_empty_text);
    let why = "is not supported; set registry credentials either with 'pullConfig', or on the agents, or in a \
               fetched '.docker/config.json'";
    fields.refuse_if_present("credential", |item| item.object()?.required("principal")?.text(), why);
    let flag = |key| fields.read(key, Item::flag).unwrap_or(false);
    Some(Docker {
        force_pull_image: flag("forcePullImage"),
        privileged: flag("privileged"),
        parameters: fields.read("parameters", |item| item.each(parameter)).unwrap_or_default(),
        pull_secret: pull_secret(&fields),
        image: image?,
    })
}

/// `pullConfig`.
pub(crate) fn pull_secret(fields: &Fields<'_>) -> Option<String> {
    fields.read("pullConfig", |item| item.object()?.required("secret").as_ref().and_then(Item::non_empty_text))
}

fn parameter(item: &Item<'_>) -> Option<Parameter> {
    let fields = item.object()?;
    let key = fields.required("key").as_ref().and_then(Item::non_empty_text);
    let value = fields.required("value").and_then(|value| value.text().map(str::to_owned));
    let parameter = Parameter { key: key?, value: value? };
    if let Some(wrong) = fault(&parameter) {
        item.refuse(wrong);
    }
    Some(parameter)
}

/// What is wrong with an option.
fn fault(parameter: &Parameter) -> Option<String> {
    let Parameter { key, value } = parameter;
    let (is_right, form) = match key.as_str() {
        "label" | "env" => (value.contains('='), "name=value"),
        "volume" => (parameter.volume().is_some(), "source:/path/in/container, with :ro for read-only"),
        "user" => (!value.is_empty(), "name or number"),
        "workdir" => (value.starts_with('/'), "/path/in/container"),
        known if PARAMETERS.contains(&known) => return None,
        known if EngineOption::NAMES.contains(&known) => return parameter.engine_option().setting().err(),
        other => {
            let known = [PARAMETERS.as_slice(), &EngineOption::NAMES].concat().join(", ");
            return Some(format!("the option '{other}' is not supported; the supported options are {known}"));
        }
    };
    (!is_right).then(|| format!("the option '{key}' must be written {form}"))
}
