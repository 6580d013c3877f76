//! Keeps the number of instances that the server chose for an app, so that deploying its file again does not reset it.

use super::Root;
use crate::app::{AppDefinition, Timestamp};
use std::sync::Arc;

pub(super) fn keep(before: &Root, after: &mut Root, version: Timestamp) {
    for change in after.changed_apps(before) {
        let Some(app) = change.after else { continue };
        let current = change.before.map(|old| old.instances);
        let instances = match &app.autoscale {
            // The agents are counted before the first launch.
            _ if app.every_agent => current.unwrap_or(1),
            // No instances suspend the app, until a request names another number.
            Some(autoscale) if app.instances > 0 => {
                autoscale.bound(current.filter(|current| *current > 0).unwrap_or(app.instances))
            }
            _ => continue,
        };
        if instances != app.instances {
            after.put_app(Arc::new(AppDefinition { instances, ..AppDefinition::clone(&app) }), version);
        }
    }
}
