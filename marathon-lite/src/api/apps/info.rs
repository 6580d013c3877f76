//! Writes an app as Marathon's `AppInfo`: its definition and its state.

use super::embeds::AppEmbed;
use crate::{
    api::{VisibleView, request::errors::identified},
    clock,
};
use imbl::OrdMap;
use marathon_lite_core::{
    app::AppDefinition,
    instances::{Counts, Instance, TaskInfo, statistics},
    run_spec::RunSpec,
};
use proto_types::TaskId;
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::Map;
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
            out.serialize_entry("readinessCheckResults", &self.view.readiness_results(app))?;
        }
        if self.embed.releases {
            let render = |spec: &RunSpec| Some(self.view.visibility.app(spec.app()?).into());
            out.serialize_entry("releases", &self.view.render_releases(&app.id, render))?;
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
