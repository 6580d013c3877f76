//! Secrets: what they hold is put in when a task is made, and is stored nowhere.

use super::Secrets;
use crate::{
    app::{EnvironmentValue, Volume},
    instances::container_task_id,
    run_spec::RunSpec,
};
use proto_types::TaskId;
use std::collections::BTreeMap;

/// A UUID, for its length.
pub(super) const SOME_UUID: &str = "00000000-0000-0000-0000-000000000000";

/// What keeps an app or a pod from being launched whatever is offered, in words; none: nothing.
pub(in crate::launch) fn blocked(spec: &RunSpec, secrets: Secrets<'_>) -> Option<String> {
    match spec {
        RunSpec::App(app) => {
            let docker = app.container.as_ref().and_then(|container| container.docker.as_ref());
            let pull = docker.and_then(|docker| docker.pull_secret.as_ref());
            let mut needed = app.env.values().filter_map(secret_of).chain(pull);
            let needed = needed.find_map(|secret| held(secret, &app.secrets, secrets).err());
            let files = || {
                app.volumes().iter().find_map(|volume| match volume {
                    Volume::Secret(volume) => file(&app.secrets, &volume.secret).err(),
                    Volume::Host(_) | Volume::Persistent(_) => None,
                })
            };
            needed.or_else(files)
        }
        RunSpec::Pod(pod) => {
            let environments = pod.containers.iter().map(|container| &container.environment);
            let values = std::iter::once(&pod.environment).chain(environments).flat_map(BTreeMap::values);
            let images = pod.containers.iter().filter_map(|container| container.image.as_ref());
            let mut needed = values.filter_map(secret_of).chain(images.filter_map(|image| image.pull_secret.as_ref()));
            needed.find_map(|secret| held(secret, &pod.secrets, secrets).err()).or_else(|| {
                let instance = TaskId::new(format!("{}.{SOME_UUID}", pod.id.safe_path())).ok()?;
                pod.containers.iter().find_map(|container| {
                    let why = container_task_id(&instance, &container.name).err()?;
                    Some(format!("the task id of container '{}' {why}; use shorter names", container.name))
                })
            })
        }
    }
}

/// An environment with what its secrets hold.
pub(super) fn resolve(
    environment: BTreeMap<String, EnvironmentValue>,
    sources: &BTreeMap<String, String>,
    secrets: Secrets<'_>,
) -> Result<BTreeMap<String, String>, String> {
    let text = |(name, value)| match value {
        EnvironmentValue::Plain(text) => Ok((name, text)),
        EnvironmentValue::Secret(secret) => held(&secret, sources, secrets).map(|text| (name, text)),
    };
    environment.into_iter().map(text).collect()
}

/// What a secret holds.
pub(super) fn held(secret: &str, sources: &BTreeMap<String, String>, secrets: Secrets<'_>) -> Result<String, String> {
    sources.get(secret).and_then(|source| secrets(source)).ok_or_else(|| absent(secret, sources))
}

/// Where a secret that is mounted as a file is on the agents.
pub(super) fn file<'a>(sources: &'a BTreeMap<String, String>, secret: &str) -> Result<&'a str, String> {
    let source = sources.get(secret).ok_or_else(|| absent(secret, sources))?;
    let path = source.strip_prefix("file://").unwrap_or(source);
    if path.starts_with('/') {
        return Ok(path);
    }
    Err(format!(
        "secret '{secret}' is mounted as a file, but its source '{source}' is not a file; write file:///path for a \
         file on the agents"
    ))
}

fn secret_of(value: &EnvironmentValue) -> Option<&String> {
    match value {
        EnvironmentValue::Secret(secret) => Some(secret),
        EnvironmentValue::Plain(_) => None,
    }
}

fn absent(secret: &str, sources: &BTreeMap<String, String>) -> String {
    match sources.get(secret) {
        Some(source) => format!("secret '{secret}' was not found at its source '{source}'"),
        None => format!("secret '{secret}' is not defined in '/secrets'"),
    }
}
