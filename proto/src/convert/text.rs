//! Texts, ids, paths and numbers that obey a rule.

use super::{Invalid, field_path::FieldPath};
use proto_types::{ExecutorId, FrameworkId, KillPolicy, Labels, Principal, Role, ids::InvalidId, task::TaskKey};
use std::{collections::BTreeMap, str::FromStr, time::Duration};

/// An id that must be there.
pub(crate) fn id<T: FromStr<Err = InvalidId>>(text: &str, at: &FieldPath<'_>) -> Result<T, Invalid> {
    text.parse().map_err(|error| at.invalid(error))
}

/// An id that is empty if there is none.
pub(crate) fn optional_id<T: FromStr<Err = InvalidId>>(text: &str, at: &FieldPath<'_>) -> Result<Option<T>, Invalid> {
    if text.is_empty() { Ok(None) } else { id(text, at).map(Some) }
}

/// Ids of a list.
pub(crate) fn ids<T: FromStr<Err = InvalidId>>(texts: Vec<String>, at: &FieldPath<'_>) -> Result<Vec<T>, Invalid> {
    super::field_path::list(texts, at, |text, at| id(&text, at))
}

/// A task among all tasks, from the two fields of `at` that name it.
pub(crate) fn task_key(framework: &str, task: &str, at: &FieldPath<'_>) -> Result<TaskKey, Invalid> {
    Ok(TaskKey { framework: framework_id(framework, at)?, task: id(task, &at.field("task_id"))? })
}

/// The field `framework_id` of `at`.
pub(crate) fn framework_id(text: &str, at: &FieldPath<'_>) -> Result<FrameworkId, Invalid> {
    id(text, &at.field("framework_id"))
}

/// The field `executor_id` of `at`.
pub(crate) fn executor_id(text: &str, at: &FieldPath<'_>) -> Result<ExecutorId, Invalid> {
    id(text, &at.field("executor_id"))
}

/// A principal; empty: whoever has not said who they are.
pub(crate) fn principal(text: &str, at: &FieldPath<'_>) -> Result<Principal, Invalid> {
    if text.is_empty() { Ok(Principal::anonymous()) } else { id(text, at) }
}

/// A role that must be there.
pub(crate) fn role(text: &str, at: &FieldPath<'_>) -> Result<Role, Invalid> {
    let role = if at.is_stored() { Role::stored(text) } else { Role::new(text) };
    role.map_err(|error| at.invalid(error))
}

/// Roles, each once.
pub(crate) fn roles(texts: Vec<String>, at: &FieldPath<'_>) -> Result<Vec<Role>, Invalid> {
    let mut roles: Vec<Role> = Vec::with_capacity(texts.len());
    for (index, text) in texts.iter().enumerate() {
        let at = at.index(index);
        let role = role(text, &at)?;
        if roles.contains(&role) {
            return Err(at.invalid(format_args!("role {role} appears twice; name each role once")));
        }
        roles.push(role);
    }
    Ok(roles)
}

/// A text that must not be empty.
pub(crate) fn filled(text: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    if text.is_empty() { Err(at.missing()) } else { without_nul(text, at) }
}

/// A text that is absent rather than empty.
pub(crate) fn optional_filled(text: Option<String>, at: &FieldPath<'_>) -> Result<Option<String>, Invalid> {
    match text {
        Some(text) if text.is_empty() => Err(at.invalid("must not be empty; leave it out instead")),
        Some(text) => without_nul(text, at).map(Some),
        None => Ok(None),
    }
}

/// The name of a user.
pub(crate) fn user(text: Option<String>, at: &FieldPath<'_>) -> Result<Option<String>, Invalid> {
    match optional_filled(text, at)? {
        Some(user) if !proto_types::unix_id::is_user_name(&user) => {
            Err(at.invalid(format_args!("{user:?} is not a valid user; write a name or a number")))
        }
        user => Ok(user),
    }
}

/// A text that a program can take as an argument or a variable.
pub(crate) fn without_nul(text: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    if text.contains('\0') { Err(at.invalid("must not contain a NUL character")) } else { Ok(text) }
}

/// The variables of a process.
pub(crate) fn environment(
    variables: BTreeMap<String, String>,
    at: &FieldPath<'_>,
) -> Result<BTreeMap<String, String>, Invalid> {
    for (name, value) in &variables {
        if name.is_empty() || name.contains(['=', '\0']) {
            return Err(at.key(name).invalid("a variable's name must not be empty or contain '=' or NUL"));
        }
        if value.contains('\0') {
            return Err(at.key(name).invalid("must not contain a NUL character"));
        }
    }
    Ok(variables)
}

/// Labels: names must not be empty.
pub(crate) fn labels(labels: Labels, at: &FieldPath<'_>) -> Result<Labels, Invalid> {
    if labels.contains_key("") { Err(at.key("").invalid("a label's name must not be empty")) } else { Ok(labels) }
}

/// Whether a relative path stays below where it starts.
pub(crate) fn stays_inside(path: &str) -> bool {
    !path.starts_with('/') && !path.contains('\0') && path.split('/').all(|part| part != "..")
}

/// A path that stays in the sandbox.
pub(crate) fn sandbox_path(path: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    if stays_inside(&path) {
        Ok(path)
    } else {
        Err(at.invalid(format_args!("{path:?} leads out of the sandbox; write a relative path without '..'")))
    }
}

/// A path from the root.
pub(crate) fn absolute_path(path: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    if path.starts_with('/') && !path.contains('\0') {
        Ok(path)
    } else {
        Err(at.invalid(format_args!("{path:?} must be an absolute path, such as /data")))
    }
}

/// A TCP or UDP port.
pub(crate) fn port(number: u32, at: &FieldPath<'_>) -> Result<u16, Invalid> {
    match u16::try_from(number) {
        Ok(port) if port > 0 => Ok(port),
        _ => Err(at.invalid(format_args!("{number} is not a valid port; ports are 1 to 65535"))),
    }
}

/// Milliseconds as a duration.
pub(crate) const fn millis(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// A duration in milliseconds; what is longer than the wire can say becomes the longest it can.
pub(crate) fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// How long tasks get to end.
pub(crate) fn kill_policy(drain_ms: Option<u64>, grace_ms: Option<u64>) -> KillPolicy {
    KillPolicy { drain: drain_ms.map(millis), grace: grace_ms.map(millis) }
}

/// An id or nothing, as the wire has it: empty is none.
pub(crate) fn or_empty(id: Option<impl ToString>) -> String {
    id.map_or_else(String::new, |id| id.to_string())
}

/// Checks that a thing stays so small that it can be stored, or sent among others, whole.
pub(crate) fn check_size(thing: &impl prost::Message, most: usize, at: &FieldPath<'_>) -> Result<(), Invalid> {
    let length = thing.encoded_len();
    if length > most {
        return Err(at.invalid(format_args!("has {length} bytes in total, but at most {most} are allowed")));
    }
    Ok(())
}

/// The bytes of a message between a scheduler and an executor.
pub(crate) fn message_data(data: Vec<u8>, at: &FieldPath<'_>) -> Result<Vec<u8>, Invalid> {
    if data.len() > super::MESSAGE_BYTES_MAX {
        let length = data.len();
        let most = super::MESSAGE_BYTES_MAX;
        return Err(at.invalid(format_args!("has {length} bytes, at most {most} are allowed")));
    }
    Ok(data)
}

/// Texts of things.
pub(crate) fn texts<T: ToString>(things: impl IntoIterator<Item = T>) -> Vec<String> {
    things.into_iter().map(|thing| thing.to_string()).collect()
}
