//! The rules of one app.

use super::{health, networking, storage, strategy};
use crate::{
    app::{AppDefinition, Constraint, Operator, PathId, Volume, resource_limits},
    capabilities::Capabilities,
    constraints,
    json::Report,
};
use std::collections::BTreeSet;

/// Last parts of ids that name resources below an app in the API.
const RESERVED: [&str; 3] = ["restart", "tasks", "versions"];
const NOTHING_TO_RUN: &str = "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.";

/// Checks one app; `at` is where it stands in the body, and `previous` the role that it has already.
pub fn app(app: &AppDefinition, previous: Option<&str>, at: &str, capabilities: &Capabilities, report: &Report) {
    identifier(&app.id, at, report);
    command(app, at, report);
    networking::check(app, at, report);
    storage::check(app, at, capabilities, report);
    health::check(app, at, report);
    strategy::check(app, at, report);
    crate::acme::check(app, at, capabilities, report);
    super::scaling::check(app, at, report);
    resources(app, at, capabilities, report);
    resource_limits::check_app(app, at, report);
    patterns(&app.constraints, &format!("{at}/constraints"), report);
    let own = app.role.as_deref().unwrap_or(&capabilities.role);
    accepted_roles(&app.accepted_resource_roles, own, &format!("{at}/acceptedResourceRoles"), capabilities, report);
    role(&app.id, own, previous, &format!("{at}/role"), capabilities, report);
    if app.is_resident() {
        storage::resident_role(own, &format!("{at}/role"), capabilities, report);
    }
}

/// Checks what must not change in an app that is there.
pub fn app_change(before: &AppDefinition, after: &AppDefinition, at: &str, report: &Report) {
    let persistent = |app: &AppDefinition| -> Vec<Volume> {
        app.volumes().iter().filter(|volume| matches!(volume, Volume::Persistent(_))).cloned().collect()
    };
    if before.is_resident() && persistent(before) != persistent(after) {
        let why = "Persistent volumes can not be changed! Add another app with the new volumes, and copy the data.";
        report.refuse(&format!("{at}/container/volumes"), why);
    }
    if before.is_resident() && !after.is_resident() {
        report.refuse(&format!("{at}/residency"), "Resident apps can not become apps without residency.");
    }
}

/// Checks an id of an app or a pod.
pub(crate) fn identifier(id: &PathId, at: &str, report: &Report) {
    let path = format!("{at}/id");
    match id.name() {
        None => report.refuse(&path, "must not be '/', which is the root group; write an id such as '/web'"),
        Some(name) if RESERVED.contains(&name) => report.refuse(
            &path,
            format!("must not end with any of the following reserved keywords: {}", RESERVED.join(", ")),
        ),
        Some(_) => {}
    }
}

fn command(app: &AppDefinition, at: &str, report: &Report) {
    let image = app.container.as_ref().is_some_and(|container| container.docker.is_some());
    let both = app.cmd.is_some() && !app.args.is_empty();
    let neither = app.cmd.is_none() && app.args.is_empty();
    if both || (neither && !image) {
        report.refuse(at, NOTHING_TO_RUN);
    }
}

fn resources(app: &AppDefinition, at: &str, capabilities: &Capabilities, report: &Report) {
    if app.resources.gpus > 0 && !capabilities.gpus {
        report.refuse(&format!("{at}/gpus"), "must be 0, because this cluster offers no GPUs");
    }
}

/// The most constraints with a pattern. Each may take 1 MiB once it is compiled.
const PATTERNS_MAX: usize = 100;

/// Checks what the form of constraints does not show: whether their patterns can be read.
pub(crate) fn patterns(constraints: &[Constraint], path: &str, report: &Report) {
    let has_pattern = |one: &&Constraint| matches!(one.operator, Operator::Like | Operator::Unlike);
    if constraints.iter().filter(has_pattern).count() > PATTERNS_MAX {
        let why = format!("must have at most {PATTERNS_MAX} with LIKE or UNLIKE; join their patterns with '|'");
        return report.refuse(path, why);
    }
    for (index, constraint) in constraints.iter().enumerate() {
        if let Err(why) = constraints::check(constraint) {
            report.refuse(&format!("{path}({index})"), why.to_string());
        }
    }
}

/// Checks that only resources are accepted that are offered for the role `own`.
pub(crate) fn accepted_roles(
    roles: &BTreeSet<String>,
    own: &str,
    path: &str,
    capabilities: &Capabilities,
    report: &Report,
) {
    let is_same = |role: &str| role == own || (capabilities.is_own_role(own) && capabilities.is_own_role(role));
    if roles.iter().any(|role| role != "*" && !is_same(role)) {
        let own = if own == "*" { String::new() } else { format!(" and '{own}'") };
        report.refuse(path, format!("acceptedResourceRoles can only contain '*'{own}"));
    }
}

/// Checks the role of an app or pod: the server's, the name of its top-level group, or the role that it has already. If the
/// group enforces its role, the server's is none of them.
pub(crate) fn role(
    id: &PathId,
    role: &str,
    previous: Option<&str>,
    path: &str,
    capabilities: &Capabilities,
    report: &Report,
) {
    let own = capabilities.enforced_role(id).is_none().then_some(capabilities.role.as_str());
    let mut allowed: Vec<&str> = Vec::new();
    for one in own.into_iter().chain(id.top_level_group()).chain(previous) {
        if !allowed.contains(&one) {
            allowed.push(one);
        }
    }
    let is_alias = own.is_some() && capabilities.is_own_role(role);
    if !allowed.contains(&role) && !is_alias {
        report.refuse(path, format!("got {role}, expected one of: [{}]", allowed.join(", ")));
    }
}
