//! Apps, pods and groups. Apps and pods are stored as they are shown, in the form that every version of Marathon reads.

use crate::{
    app::{self, AppDefinition, PathId, VersionInfo},
    capabilities::Capabilities,
    group::Group,
    pods::{self, PodDefinition},
    stored::{Malformed, Read, Stored, bytes, moment, or_malformed, parse, path},
};
use serde_json::{Value, json};

/// Clients never see this field. Before 0.6, it was not recorded, so such a user counts as the server's choice.
const IS_USER_NAMED: &str = "namesUser";

pub(crate) fn app(app: &AppDefinition) -> Vec<u8> {
    bytes(&app_value(app))
}

pub(crate) fn read_app(bytes: &[u8], capabilities: &Capabilities) -> Read<AppDefinition> {
    app_of(&parse(bytes)?, capabilities)
}

pub(crate) fn pod(pod: &PodDefinition) -> Vec<u8> {
    bytes(&pod_value(pod))
}

pub(crate) fn read_pod(bytes: &[u8], capabilities: &Capabilities) -> Read<PodDefinition> {
    pod_of(&parse(bytes)?, capabilities)
}

pub(crate) fn group(group: &Group) -> Vec<u8> {
    bytes(&group_value(group))
}

pub(crate) fn read_group(bytes: &[u8]) -> Read<Group> {
    group_of(&parse(bytes)?)
}

pub(super) fn app_value(app: &AppDefinition) -> Value {
    with_user_named(Value::Object(app.render()), app.is_user_named)
}

pub(super) fn app_of(value: &Value, capabilities: &Capabilities) -> Read<AppDefinition> {
    let app = app::restore(value, capabilities).map_err(Malformed::Definition)?;
    Ok(AppDefinition { is_user_named: is_user_named_in(value)?, ..app })
}

/// A pod does not show when what of it changed, so that stands beside it.
pub(super) fn pod_value(pod: &PodDefinition) -> Value {
    let info = pod.version_info;
    let value = json!({
        "pod": pod.render(),
        "lastScalingAt": info.last_scaling_at.millis(),
        "lastConfigChangeAt": info.last_config_change_at.millis(),
    });
    with_user_named(value, pod.is_user_named)
}

pub(super) fn pod_of(value: &Value, capabilities: &Capabilities) -> Read<PodDefinition> {
    let stored = Stored::of(value)?;
    let pod = pods::restore(stored.need("pod", Some)?, capabilities).map_err(Malformed::Definition)?;
    let version_info = VersionInfo {
        last_scaling_at: stored.need("lastScalingAt", moment)?,
        last_config_change_at: stored.need("lastConfigChangeAt", moment)?,
    };
    Ok(PodDefinition { version_info, is_user_named: is_user_named_in(value)?, ..pod })
}

fn with_user_named(mut value: Value, is_user_named: bool) -> Value {
    if is_user_named {
        value[IS_USER_NAMED] = true.into();
    }
    value
}

fn is_user_named_in(value: &Value) -> Read<bool> {
    Ok(Stored::of(value)?.may(IS_USER_NAMED, Value::as_bool)?.unwrap_or(false))
}

pub(super) fn group_value(group: &Group) -> Value {
    let dependencies: Vec<&str> = group.dependencies.iter().map(PathId::as_str).collect();
    let mut value = json!({"id": group.id.as_str(), "version": group.version.millis(), "dependencies": dependencies});
    if group.enforces_role {
        value["enforcesRole"] = true.into();
    }
    value
}

pub(super) fn group_of(value: &Value) -> Read<Group> {
    let stored = Stored::of(value)?;
    let dependencies = stored.each("dependencies", |value| or_malformed(value, path))?.into_iter().collect();
    let enforces_role = stored.may("enforcesRole", Value::as_bool)?.unwrap_or(false);
    Ok(Group { id: stored.need("id", path)?, dependencies, version: stored.need("version", moment)?, enforces_role })
}
