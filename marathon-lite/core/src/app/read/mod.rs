//! JSON to [`AppUpdate`]: types, names and ranges of every field; legacy forms are put into today's.

mod checks;
mod container;
mod environment;
mod networking;
mod placement;
mod strategy;
mod volume;

pub(crate) use checks::{SCHEMES, pod_seconds, refuse_generic_check};
pub(crate) use container::pull_secret;
pub(crate) use environment::{artifact, environment, secrets};
pub(crate) use networking::{is_port_name, network};
pub(crate) use placement::constraint_of;
pub(crate) use strategy::{canary_steps, executor_resources, kill_selection, unreachable_strategy};
pub(crate) use volume::persistent_disk;

use super::{AppUpdate, PathId, RunOnce, extensions, resource_limits};
use crate::{
    capabilities::Capabilities,
    json::{Fields, Item},
};

/// Whether a body describes an app, or what is to change of one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// The whole app: a version is the server's affair.
    Definition,
    /// A change; a version means going back to it, and stands alone.
    Change,
}

/// Reads an app from a body or a part of it. Relative ids, its own and those of its dependencies, belong to the group
/// `base`. `known` is its id where the body may leave it out. What is wrong goes to the item's report.
#[must_use]
pub fn read(
    item: &Item<'_>,
    base: &PathId,
    known: Option<&PathId>,
    purpose: Purpose,
    capabilities: &Capabilities,
) -> AppUpdate {
    let Some(fields) = item.object() else { return AppUpdate::default() };
    let mut update = AppUpdate::default();
    let id = if known.is_some() { fields.get("id") } else { fields.required("id") };
    update.id = id.and_then(|id| id.path_id(base));
    command_fields(&fields, &mut update);
    resource_fields(&fields, &mut update);
    placement::read(&fields, &mut update);
    networking::read(&fields, &mut update, capabilities);
    checks::read(&fields, &mut update);
    strategy::read(&fields, &mut update);
    environment::read(&fields, &mut update);
    update.dependencies =
        fields.read("dependencies", |item| item.each(|one| one.path_id(base))).map(|ids| ids.into_iter().collect());
    run_once(&fields, &mut update);
    super::policy::scaling::read(&fields, &mut update);
    extensions::read(&fields, &mut update);
    update.balanced_drain = Some(capabilities.drain);
    strategy::executor_resources(&fields);
    version(&fields, &mut update, purpose);
    checks::refuse_generic_check(&fields, "check");
    update
}

fn command_fields(fields: &Fields<'_>, update: &mut AppUpdate) {
    update.cmd = fields.read("cmd", Item::non_empty_text);
    update.args = fields.read("args", |item| item.each(|one| Some(one.text()?.to_owned())));
    update.executor = fields.read("executor", |item| {
        let executor = item.text()?;
        if !matches!(executor, "" | "//cmd") {
            item.refuse("custom executors are not supported; leave it out, or use '' or '//cmd' for the built-in one");
        }
        Some(executor.to_owned())
    });
    update.user = fields.read("user", Item::non_empty_text);
    update.role = fields.read("role", Item::non_empty_text);
    update.tty = fields.read("tty", |item| {
        let tty = item.flag()?;
        if tty {
            item.refuse("a terminal cannot be attached; leave it out or set it to false");
        }
        Some(tty)
    });
}

fn resource_fields(fields: &Fields<'_>, update: &mut AppUpdate) {
    update.cpus = fields.read("cpus", |item| item.amount(1));
    update.mem = fields.read("mem", |item| item.amount(0));
    update.disk = fields.read("disk", |item| item.amount(0));
    update.gpus = fields.read("gpus", Item::count);
    update.resource_limits = resource_limits::read(fields);
    update.instances = fields.read("instances", Item::count);
}

/// The extension `runOnce`, with its policy.
fn run_once(fields: &Fields<'_>, update: &mut AppUpdate) {
    let asked = fields.read("runOnce", Item::flag);
    let policy = fields.read("runOncePolicy", |item| {
        let policy = item.object()?;
        let attempts = policy.read("maxAttempts", |item| item.whole(1..=10_000)).unwrap_or(1);
        if asked != Some(true) {
            item.refuse("needs \"runOnce\": true");
        }
        Some(RunOnce { max_attempts: u32::try_from(attempts).unwrap_or(1) })
    });
    update.run_once = asked.map(|asked| asked.then(|| policy.unwrap_or_default()));
}

/// Fields that the server sets are looked at for their types only, so that what it answered can be sent back.
fn version(fields: &Fields<'_>, update: &mut AppUpdate, purpose: Purpose) {
    update.version = fields.read("version", Item::timestamp);
    if let Some(info) = fields.read("versionInfo", Item::object) {
        for key in ["lastScalingAt", "lastConfigChangeAt"] {
            let _ = info.read(key, Item::timestamp);
        }
    }
    let alone = fields.has_only(&["version", "id"]);
    if purpose == Purpose::Change && update.version.is_some() && !alone {
        fields
            .report()
            .refuse(&fields.path_of("version"), "The 'version' field may only be combined with the 'id' field.");
    }
}
