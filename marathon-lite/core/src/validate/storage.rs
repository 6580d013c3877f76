//! Volumes and secrets.

use super::repeated;
use crate::{
    app::{AppDefinition, EnvironmentValue, ReadMode, SecretVolume, Volume},
    capabilities::Capabilities,
    json::Report,
};
use std::collections::BTreeMap;

pub(super) fn check(app: &AppDefinition, at: &str, capabilities: &Capabilities, report: &Report) {
    let image = app.container.as_ref().is_some_and(|container| container.docker.is_some());
    if let Some(linux) = app.container.as_ref().and_then(|container| container.linux_info.as_ref()) {
        linux.check(image, &format!("{at}/container"), report);
    }
    for (index, volume) in app.volumes().iter().enumerate() {
        let path = format!("{at}/container/volumes({index})");
        check_volume(app, volume, image, &path, capabilities, report);
    }
    if repeated(app.volumes().iter().map(Volume::container_path)).is_some() {
        report.refuse(&format!("{at}/container/volumes"), "must not have the same containerPath twice");
    }
    let persistent = app.volumes().iter().any(|volume| matches!(volume, Volume::Persistent(_)));
    if app.residency.is_some() && !persistent {
        report.refuse(&format!("{at}/residency"), "needs a persistent volume in '/container/volumes'");
    }
    secret_references(&app.env, &app.secrets, &format!("{at}/env"), capabilities, report);
    let docker = app.container.as_ref().and_then(|container| container.docker.as_ref());
    if let Some(secret) = docker.and_then(|docker| docker.pull_secret.as_ref()) {
        secret_reference(
            secret,
            &app.secrets,
            &format!("{at}/container/docker/pullConfig/secret"),
            capabilities,
            report,
        );
    }
}

fn check_volume(
    app: &AppDefinition,
    volume: &Volume,
    image: bool,
    path: &str,
    capabilities: &Capabilities,
    report: &Report,
) {
    match volume {
        Volume::Host(host) => {
            mount_path(&host.container_path, &format!("{path}/containerPath"), report);
            host_path(&host.host_path, image, &format!("{path}/hostPath"), report);
            if let [name, _, ..] = host.relative_names()[..]
                && crate::reservations::persistent(app).any(|(own, _)| own == name)
            {
                let why = format!(
                    "the persistent volume can only be mounted as a whole; write '{name}', and let the program use a folder in it"
                );
                report.refuse(&format!("{path}/hostPath"), why);
            }
            if host.mode == ReadMode::ReadOnly && !image && !host.container_path.starts_with('/') {
                let why = "must be RW, because a process's sandbox cannot be made read-only; use an absolute \
                           'containerPath', or an image";
                report.refuse(&format!("{path}/mode"), why);
            }
        }
        Volume::Persistent(volume) => {
            volumes_available(&format!("{path}/persistent"), capabilities, report);
            persistent_path(&volume.container_path, image, &format!("{path}/containerPath"), report);
            if volume.disk.max_size.is_some_and(|most| most < volume.disk.size) {
                report.refuse(&format!("{path}/persistent/maxSize"), "must be at least 'size'");
            }
        }
        Volume::Secret(SecretVolume { secret, container_path }) => {
            if app.secret_on_agents(secret).is_none() {
                secret_reference(secret, &app.secrets, &format!("{path}/secret"), capabilities, report);
            }
            mount_path(container_path, &format!("{path}/containerPath"), report);
        }
    }
}

/// Checks where a persistent volume is mounted: under a name in the sandbox, or at an absolute path of the image.
fn persistent_path(mounted_at: &str, image: bool, path: &str, report: &Report) {
    if !mounted_at.contains('/') {
        return;
    }
    if !image {
        report.refuse(path, "must not contain '/' without an image, because it is a name in the sandbox");
    } else if !mounted_at.starts_with('/') || mounted_at.split('/').all(|part| matches!(part, "" | ".")) {
        report.refuse(path, "must be an absolute path other than '/', or a name in the sandbox without '/'");
    } else {
        mount_path(mounted_at, path, report);
    }
}

/// Checks that this server can create persistent volumes.
pub(crate) fn volumes_available(path: &str, capabilities: &Capabilities, report: &Report) {
    if !capabilities.persistent_volumes {
        let why =
            "persistent volumes are not available: start this server with a --role, so that it can reserve disk space";
        report.refuse(path, why);
    }
}

/// Checks that an app or pod with persistent volumes has the role for which their disk is reserved.
pub(crate) fn resident_role(role: &str, path: &str, capabilities: &Capabilities, report: &Report) {
    if !capabilities.is_own_role(role) {
        let why = format!(
            "must be '{}', because persistent volumes are reserved for that role; a group with enforceRole cannot have them",
            capabilities.role
        );
        report.refuse(path, why);
    }
}

/// Checks where something is mounted: in the sandbox, or at an absolute path.
pub(crate) fn mount_path(mount_path: &str, path: &str, report: &Report) {
    if mount_path.split('/').any(|part| part == "..") {
        report.refuse(path, "must not contain '..'");
    }
}

/// Checks what of the agent is mounted. Engines have volumes with names, too.
pub(crate) fn host_path(host_path: &str, image: bool, path: &str, report: &Report) {
    if !image && !host_path.starts_with('/') {
        report.refuse(path, "must be an absolute path if the container has no image");
    }
}

/// Checks that every secret that the environment names is defined.
pub(crate) fn secret_references(
    environment: &BTreeMap<String, EnvironmentValue>,
    secrets: &BTreeMap<String, String>,
    path: &str,
    capabilities: &Capabilities,
    report: &Report,
) {
    for (name, value) in environment {
        let EnvironmentValue::Secret(secret) = value else { continue };
        secret_reference(secret, secrets, &format!("{path}/{name}"), capabilities, report);
    }
}

/// Checks that a secret is defined and can be looked up.
pub(crate) fn secret_reference(
    secret: &str,
    secrets: &BTreeMap<String, String>,
    path: &str,
    capabilities: &Capabilities,
    report: &Report,
) {
    let is_stored = secrets.get(secret).is_some_and(|source| crate::secrets::Source::parse(source).is_some());
    if !capabilities.secrets && !is_stored {
        report.refuse(
            path,
            "the source must be 'secret:/PATH' or 'config:/PATH', because this server has no --secrets-dir or --secrets-env",
        );
    }
    if !secrets.contains_key(secret) {
        report.refuse(path, undefined_secret(secret));
    }
}

fn undefined_secret(secret: &str) -> String {
    format!("references an undefined secret named '{secret}'; define it in '/secrets'")
}
