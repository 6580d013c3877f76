//! The state that haproxy-gen saves in `memory.json`, so that a restart changes nothing for clients.

use crate::{
    config::Texts,
    haproxy::files::{Error, Files},
};
use haproxy_gen_core::{
    apply::StoppingTasks,
    certificates::Version,
    model::Owners,
    source::{AppId, Apps, TaskId, task_health},
};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

const FILE: &str = "memory.json";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct SavedState {
    /// The fingerprint of the topology with which HAProxy runs.
    pub(crate) loaded: Option<String>,
    /// The ports that were given to services without one: app, index, port.
    pub(crate) assigned: Vec<(String, u32, u16)>,
    /// The addresses of agents that are known by a name.
    pub(crate) hosts: BTreeMap<String, IpAddr>,
    /// The tasks whose health is known.
    pub(crate) healthy: BTreeMap<String, bool>,
    /// Who has the ports and routes. Release 0.2 did not store this.
    pub(crate) owners: Option<Owners>,
    /// The last good version of each certificate file.
    pub(crate) certificates: BTreeMap<String, Version>,
    /// The last templates that HAProxy accepted.
    pub(crate) templates: Option<Texts>,
    /// The tasks that were served and whose apps are gone.
    departed: BTreeMap<String, StoppedTask>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct StoppedTask {
    app: String,
    servers: BTreeSet<String>,
}

impl SavedState {
    /// What was left; nothing if that cannot be read.
    pub(crate) fn read(files: &Files) -> Self {
        let text = files.read(FILE).ok().flatten().unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    pub(crate) fn write(&self, files: &Files) -> Result<(), Error> {
        files.write(FILE, &serde_json::to_string(self).unwrap_or_default())
    }

    pub(crate) fn ports(&self) -> BTreeMap<(AppId, u32), u16> {
        let known = |(app, index, port): &(String, u32, u16)| Some(((AppId::new(app).ok()?, *index), *port));
        self.assigned.iter().filter_map(known).collect()
    }

    pub(crate) fn owners(&self) -> Owners {
        let has_served = self.loaded.is_some();
        self.owners.clone().unwrap_or_else(|| if has_served { Owners::by_id() } else { Owners::default() })
    }

    pub(crate) fn task_health(&self) -> BTreeMap<TaskId, bool> {
        self.healthy.iter().map(|(task, healthy)| (TaskId(task.clone()), *healthy)).collect()
    }

    pub(crate) fn stopping_tasks(&self) -> StoppingTasks {
        let mut stopping_tasks = StoppingTasks::default();
        for (task, departed) in &self.departed {
            if let Ok(app) = AppId::new(&departed.app) {
                stopping_tasks.restore(TaskId(task.clone()), app, departed.servers.clone());
            }
        }
        stopping_tasks
    }

    pub(crate) fn note(&mut self, apps: &Apps, stopping_tasks: &StoppingTasks) {
        let departed = stopping_tasks.abandoned(apps).map(|(task, app, servers)| {
            (task.0.clone(), StoppedTask { app: app.to_string(), servers: servers.clone() })
        });
        self.departed = departed.collect();
        self.healthy = task_health(apps).into_iter().map(|(task, healthy)| (task.0, healthy)).collect();
    }
}
