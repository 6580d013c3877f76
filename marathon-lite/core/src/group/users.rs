//! As whom apps and pods run that name no user.

use super::Root;
use crate::{
    app::{AppDefinition, Timestamp},
    pods::PodDefinition,
    run_spec::RunSpec,
};
use access::{Identity, NOBODY, OWNER};
use std::sync::Arc;

/// Gives changed apps and pods that name no user this one. Root is never kept, but another user that they had may be:
///
/// - With [`OWNER`], always. Their files on the agents may belong to it.
/// - Otherwise if they are as before, or only scaled, so that a colleague can send the same definition again without
///   restarting it.
pub(super) fn assign(before: &Root, after: &mut Root, version: Timestamp, user: &str) {
    let keeps = |old: &Option<String>| user == OWNER && old.is_some();
    for change in after.changed_apps(before) {
        let Some(app) = change.after.filter(|app| app.user.is_none()) else { continue };
        let with = |user| Arc::new(AppDefinition { user, ..AppDefinition::clone(&app) });
        let kept = change.before.filter(|old| !is_root(old.user.as_deref())).and_then(|old| {
            let same = with(old.user.clone());
            (keeps(&old.user) || RunSpec::App(Arc::clone(&same)).runs_the_same_as(&RunSpec::App(old))).then_some(same)
        });
        after.put_app(kept.unwrap_or_else(|| with(Some(user.to_owned()))), version);
    }
    for change in after.changed_pods(before) {
        let Some(pod) = change.after.filter(|pod| pod.user.is_none()) else { continue };
        let with = |user| Arc::new(PodDefinition { user, ..PodDefinition::clone(&pod) });
        let kept = change.before.filter(|old| !is_root(old.user.as_deref())).and_then(|old| {
            let same = with(old.user.clone());
            (keeps(&old.user) || RunSpec::Pod(Arc::clone(&same)).runs_the_same_as(&RunSpec::Pod(old))).then_some(same)
        });
        after.put_pod(kept.unwrap_or_else(|| with(Some(user.to_owned()))), version);
    }
}

/// The user of the apps and pods that this caller deploys without naming one.
pub(crate) fn default_user(caller: &Identity) -> &str {
    if caller.separates_users { OWNER } else { caller.unix_user.as_deref().unwrap_or(NOBODY) }
}

/// A user is a name or a number, and may be followed by a colon and a group.
fn is_root(user: Option<&str>) -> bool {
    user.and_then(|user| user.split(':').next()).is_some_and(|name| name == "root" || name.parse() == Ok(0_u32))
}
