//! Writes an app as Marathon's `AppInfo`: its definition and its state.

use super::embeds::AppEmbed;
use crate::{
    api::{VisibleView, request::errors::identified},
    clock,
};
use imbl::OrdMap;
use marathon_lite_core::{
    app::AppDefinition,
    health::readiness_result,
    instances::{Counts, Instance, TaskInfo, statistics},
    scheduler::View,
};
use proto_types::TaskId;
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::{Map, Value};
use std::sync::Arc;

/// An app, written as Marathon's `AppInfo`.
pub(crate) struct AppInfo<'a> {
    pub(crate) app: &'a AppDefinition,
    /// Where the rest is looked up.
    pub(crate) view: &'a VisibleView,
    pub(crate) embed: AppEmbed,
}

impl Serialize for AppInfo<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let app = self.app;
        let instances = self.view.instances.get(&app.id);
        let mut out = serializer.serialize_map(None)?;
        for (key, value) in self.view.visibility.app(app) {
            out.serialize_entry(&key, &value)?;
        }
        if self.embed.counts {
            let mut shown = Map::new();
            Counts::sum(all(instances)).render(&mut shown);
            for (key, count) in &shown {
                out.serialize_entry(key, count)?;
            }
        }
        if self.embed.deployments {
            let deployment = self.view.locks.get(&app.id).map(|lock| lock.deployment.clone());
            out.serialize_entry("deployments", &identified(deployment.as_slice()))?;
        }
        if self.embed.readiness {
            out.serialize_entry("readinessCheckResults", &readiness_results(app, self.view))?;
        }
        if self.embed.tasks {
            out.serialize_entry("tasks", &Tasks { instances, role: self.view.role_of(&app.id) })?;
        }
        if self.embed.last_task_failure
            && let Some(failure) = self.view.failures.get(&app.id)
        {
            out.serialize_entry("lastTaskFailure", &failure.render(&app.id))?;
        }
        if self.embed.task_stats {
            let instances = instances.into_iter().flat_map(OrdMap::values);
            out.serialize_entry("taskStats", &statistics(instances, app.version_info, clock::timestamp()))?;
        }
        out.end()
    }
}

struct Tasks<'a> {
    instances: Option<&'a OrdMap<TaskId, Arc<Instance>>>,
    role: &'a str,
}

impl Serialize for Tasks<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let info = |instance| TaskInfo { instance, service_ports: &[], role: self.role };
        serializer.collect_seq(all(self.instances).map(info))
    }
}

/// The instances that are there.
pub(crate) fn all(instances: Option<&OrdMap<TaskId, Arc<Instance>>>) -> impl Iterator<Item = &Instance> {
    instances.into_iter().flat_map(|instances| instances.values()).map(|instance| &**instance)
}

/// What readiness checks say of the instances of an app that is being deployed. Those that are not ready are always
/// listed, because load balancers must also skip them after a drain or a failure.
pub(crate) fn readiness_results(app: &AppDefinition, view: &View) -> Vec<Value> {
    let Some(check) = app.readiness_checks.first() else { return Vec::new() };
    let now = app.version_info.last_config_change_at;
    let is_deployed = view.locks.contains_key(&app.id);
    let is_shown = |one: &Instance| !one.readiness.ready || (is_deployed && one.config_version == now);
    let asked = all(view.instances.get(&app.id)).filter(|one| one.runs() && is_shown(one));
    asked.map(|instance| readiness_result(check, instance)).collect()
}
