//! Secrets: what they hold is put in when a task is made, and is stored nowhere.

use super::{LaunchError, Secrets};
use crate::{
    app::{AppDefinition, EnvironmentValue, Volume},
    instances::container_task_id,
    pods::{PodContainer, PodDefinition, PodVolumeSource, VolumeMount},
    run_spec::RunSpec,
};
use proto_types::{TaskId, task::Uri};
use std::{collections::BTreeMap, sync::Arc};

/// Why a source gives no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unavailable {
    NotFound,
    /// There is one, but it cannot be used for this reason.
    Unusable(String),
}

/// A UUID, for its length.
pub(super) const SOME_UUID: &str = "00000000-0000-0000-0000-000000000000";

/// What keeps an app or a pod from being launched whatever is offered, in words; none: nothing.
pub(in crate::launch) fn blocked(spec: &RunSpec, secrets: Secrets<'_>) -> Option<String> {
    let error = match spec {
        RunSpec::App(app) => {
            let docker = app.container.as_ref().and_then(|container| container.docker.as_ref());
            let pull = docker.and_then(|docker| docker.pull_secret.as_ref());
            let mut needed = app.env.values().filter_map(secret_of).chain(pull);
            let needed = needed.find_map(|secret| held(secret, &app.secrets, secrets).err());
            needed.or_else(|| files_of_app(app, secrets).err())
        }
        RunSpec::Pod(pod) => {
            let environments = pod.containers.iter().map(|container| &container.environment);
            let values = std::iter::once(&pod.environment).chain(environments).flat_map(BTreeMap::values);
            let images = pod.containers.iter().filter_map(|container| container.image.as_ref());
            let mut needed = values.filter_map(secret_of).chain(images.filter_map(|image| image.pull_secret.as_ref()));
            let files = || pod.containers.iter().find_map(|container| files_of_pod(pod, container, secrets).err());
            needed.find_map(|secret| held(secret, &pod.secrets, secrets).err()).or_else(files).or_else(|| {
                let instance = TaskId::new(format!("{}.{SOME_UUID}", pod.id.safe_path())).ok()?;
                pod.containers.iter().find_map(|container| {
                    let why = container_task_id(&instance, &container.name).err()?;
                    Some(LaunchError::ContainerId(container.name.clone(), why))
                })
            })
        }
    };
    error.as_ref().map(LaunchError::to_string)
}

/// An environment with what its secrets hold.
pub(super) fn resolve(
    environment: BTreeMap<String, EnvironmentValue>,
    sources: &BTreeMap<String, String>,
    secrets: Secrets<'_>,
) -> Result<BTreeMap<String, String>, LaunchError> {
    let text = |(name, value)| match value {
        EnvironmentValue::Plain(text) => Ok((name, text)),
        EnvironmentValue::Secret(secret) => held(&secret, sources, secrets).map(|text| (name, text)),
    };
    environment.into_iter().map(text).collect()
}

/// What a secret holds, as the text of a variable.
pub(super) fn held(
    secret: &str,
    sources: &BTreeMap<String, String>,
    secrets: Secrets<'_>,
) -> Result<String, LaunchError> {
    let content = content(secret, sources, secrets)?;
    let source = &sources[secret];
    let text = text(&content, |why| unusable(secret, source, why))?;
    // Editors add these to a file.
    let bare = text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    Ok(if source.starts_with("env:") { text } else { bare }.to_owned())
}

fn content(secret: &str, sources: &BTreeMap<String, String>, secrets: Secrets<'_>) -> Result<Arc<[u8]>, LaunchError> {
    let source = sources.get(secret).ok_or_else(|| LaunchError::SecretUndefined(secret.to_owned()))?;
    secrets(source).map_err(|unavailable| match unavailable {
        Unavailable::NotFound => LaunchError::SecretNotFound { secret: secret.to_owned(), origin: source.clone() },
        Unavailable::Unusable(why) => unusable(secret, source, &why),
    })
}

fn text(content: &[u8], unusable: impl FnOnce(&str) -> LaunchError) -> Result<&str, LaunchError> {
    Err(unusable(match str::from_utf8(content) {
        Ok(text) if text.contains('\0') => "it has a zero byte, which a variable cannot hold; mount it as a file",
        Ok(text) => return Ok(text),
        Err(_) if matches!(content, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => "it is UTF-16; save it as UTF-8",
        Err(_) => "it is not UTF-8; save it as UTF-8, or mount it as a file",
    }))
}

fn unusable(secret: &str, source: &str, why: &str) -> LaunchError {
    LaunchError::SecretUnusable { secret: secret.to_owned(), origin: source.to_owned(), why: why.to_owned() }
}

/// The secret volumes of an app whose contents this server provides.
pub(super) fn files_of_app(app: &AppDefinition, secrets: Secrets<'_>) -> Result<Vec<Uri>, LaunchError> {
    let file = |volume: &Volume| match volume {
        Volume::Secret(volume) if app.secret_on_agents(&volume.secret).is_none() => {
            Some(file(&volume.secret, &volume.container_path, &app.secrets, secrets))
        }
        Volume::Secret(_) | Volume::Host(_) | Volume::Persistent(_) => None,
    };
    app.volumes().iter().filter_map(file).collect()
}

/// The secret volumes that a container of a pod mounts.
pub(super) fn files_of_pod(
    pod: &PodDefinition,
    container: &PodContainer,
    secrets: Secrets<'_>,
) -> Result<Vec<Uri>, LaunchError> {
    let file = |mount: &VolumeMount| {
        let volume = pod.volumes.iter().find(|volume| volume.name == mount.name)?;
        let PodVolumeSource::Secret(secret) = &volume.source else { return None };
        Some(file(secret, &mount.mount_path, &pod.secrets, secrets))
    };
    container.volume_mounts.iter().filter_map(file).collect()
}

fn file(
    secret: &str,
    path: &str,
    sources: &BTreeMap<String, String>,
    secrets: Secrets<'_>,
) -> Result<Uri, LaunchError> {
    content(secret, sources, secrets).map(|content| Uri::secret(path, &content))
}

fn secret_of(value: &EnvironmentValue) -> Option<&String> {
    match value {
        EnvironmentValue::Secret(secret) => Some(secret),
        EnvironmentValue::Plain(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variable(source: &str, content: &[u8]) -> Result<String, LaunchError> {
        held("pw", &[("pw".to_owned(), source.to_owned())].into(), &|_| Ok(content.into()))
    }

    #[test]
    fn a_variable_has_the_text_of_a_file_however_it_was_saved() {
        for saved in ["a b", "a b\n", "a b\r\n", "\u{feff}a b\r\n", "a b\n\n"] {
            assert_eq!(variable("file:pw", saved.as_bytes()).unwrap(), "a b", "{saved:?}");
        }
        assert_eq!(variable("file:pw", b" a\nb \n").unwrap(), " a\nb ");
        assert_eq!(variable("env:PW", b"a\n").unwrap(), "a\n");
        for (saved, why) in
            [(&b"\xff\xfea\0"[..], "UTF-16"), (&b"caf\xe9"[..], "not UTF-8"), (&b"a\0"[..], "zero byte")]
        {
            assert!(variable("file:pw", saved).unwrap_err().to_string().contains(why), "{why}");
        }
    }
}
