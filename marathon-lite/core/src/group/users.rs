//! As whom apps and pods run that name no user.

use super::Root;
use crate::{
    app::{AppDefinition, Timestamp},
    pods::PodDefinition,
    run_spec::RunSpec,
};
use access::{Identity, NOBODY, OWNER};
use std::sync::Arc;

/// A definition's user, and whether a client has chosen it.
#[derive(Clone, Copy, PartialEq, Eq)]
struct User<'a> {
    name: Option<&'a str>,
    is_named: bool,
}

impl<'a> User<'a> {
    fn of(spec: &'a RunSpec) -> Self {
        match spec {
            RunSpec::App(app) => Self { name: app.user.as_deref(), is_named: app.is_user_named },
            RunSpec::Pod(pod) => Self { name: pod.user.as_deref(), is_named: pod.is_user_named },
        }
    }

    fn put_into(self, spec: &RunSpec) -> RunSpec {
        let user = self.name.map(str::to_owned);
        let is_user_named = self.is_named;
        match spec {
            RunSpec::App(app) => {
                RunSpec::App(Arc::new(AppDefinition { user, is_user_named, ..AppDefinition::clone(app) }))
            }
            RunSpec::Pod(pod) => {
                RunSpec::Pod(Arc::new(PodDefinition { user, is_user_named, ..PodDefinition::clone(pod) }))
            }
        }
    }
}

/// Decides the user of each changed app and pod. Without a `default`, those that name no user get none.
pub(super) fn assign(before: &Root, after: &mut Root, version: Timestamp, default: Option<&str>) {
    for spec in after.changed_specs(before) {
        let old = RunSpec::find(before, spec.id()).filter(|old| old.is_pod() == spec.is_pod());
        let user = choose(&spec, old.as_ref(), default);
        if user != User::of(&spec) {
            after.put_spec(user.put_into(&spec), version);
        }
    }
}

fn choose<'a>(spec: &'a RunSpec, old: Option<&'a RunSpec>, default: Option<&'a str>) -> User<'a> {
    let sent = User::of(spec);
    if sent.name.is_some() {
        // Marathon's clients send back what they have read, which does not make the user their choice.
        return old.map(User::of).filter(|earlier| earlier.name == sent.name).unwrap_or(sent);
    }
    let kept = old.filter(|old| default.is_some_and(|default| keeps_earlier_default(spec, old, default)));
    kept.map_or(User { name: default, is_named: false }, User::of)
}

/// Whether a definition without a user keeps the one that the server gave it earlier, unless that is root:
///
/// - With the default [`OWNER`], it always does, because its files on the agents may belong to that user.
/// - Otherwise it does if it is as before, or only scaled, so that a colleague can send the same definition again
///   without restarting it.
fn keeps_earlier_default(spec: &RunSpec, old: &RunSpec, default: &str) -> bool {
    let earlier = User::of(old);
    if earlier.is_named || is_root(earlier.name) {
        return false;
    }
    (default == OWNER && earlier.name.is_some()) || earlier.put_into(spec).runs_the_same_as(old)
}

/// The user of the apps and pods that this caller deploys without naming one.
pub(crate) fn default_user(caller: &Identity) -> &str {
    if caller.separates_users { OWNER } else { caller.unix_user.as_deref().unwrap_or(NOBODY) }
}

/// A user is a name or a number, and may be followed by a colon and a group.
fn is_root(user: Option<&str>) -> bool {
    user.and_then(|user| user.split(':').next()).is_some_and(|name| name == "root" || name.parse() == Ok(0_u32))
}
