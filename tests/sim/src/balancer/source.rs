//! How haproxy-gen follows marathon-lite. Events and answers travel as the JSON that the real processes exchange.
//!
//! It asks for all apps only when it connects or when an event calls for it, and polls only the apps that wait for
//! readiness. So any other change without an event is noticed by the checker.

use crate::{kernel::hosts::SchedulerIndex, world::World};
use anyhow::{Context, Result, anyhow};
use haproxy_gen_core::source::{AppCache, Apps, EVENT_TYPES, Next, TaskId, read_app, read_apps, read_event};
use marathon_lite_core::{
    app::{AppDefinition, PathId},
    events::Event,
    instances::TaskInfo,
    scheduler::View,
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// What haproxy-gen knows about marathon-lite.
#[derive(Debug, Default)]
pub(super) struct Source {
    known: AppCache,
    /// The leader whose event stream is open.
    leader: Option<SchedulerIndex>,
    unread: Vec<Event>,
    wants_all: bool,
}

impl Source {
    pub(super) fn new(task_health: BTreeMap<TaskId, bool>) -> Self {
        Self { known: AppCache::with_task_health(task_health), ..Self::default() }
    }

    /// The apps, once marathon-lite has answered.
    pub(super) fn apps(&self) -> Option<Apps> {
        self.known.is_answered().then(|| self.known.apps().clone())
    }

    pub(super) fn disconnect(&mut self) {
        self.leader = None;
        self.unread.clear();
    }

    /// Reads the new events, and asks the leader what they leave open. Fails on JSON that the core cannot read.
    pub(super) fn follow(&mut self, leader: Option<(SchedulerIndex, &View)>) -> Result<()> {
        let mut wanted: BTreeSet<_> = self.known.unready_apps().cloned().collect();
        for event in std::mem::take(&mut self.unread) {
            let read = read_event(event.json.as_bytes()).with_context(|| event.json.to_string())?;
            match self.known.apply(read).1 {
                Next::Nothing => {}
                Next::Apps(apps) => wanted.extend(apps),
                Next::All => self.wants_all = true,
            }
        }
        let Some((index, view)) = leader else { return Ok(()) };
        self.wants_all |= self.leader.replace(index) != Some(index);
        let mut merges = Vec::new();
        if self.wants_all {
            let apps: Vec<Value> = view.root.apps().map(|app| app_info(view, app)).collect();
            let reading = read_apps(json!({"apps": apps}).to_string().as_bytes());
            merges.push(self.known.merge(reading?));
            wanted.clear();
        }
        for id in wanted {
            merges.push(match PathId::parse(id.as_str()).ok().and_then(|path| view.root.app(&path)) {
                Some(app) => {
                    let reading = read_app(json!({"app": app_info(view, app)}).to_string().as_bytes());
                    self.known.merge_app(reading?)
                }
                None => self.known.remove(&id),
            });
        }
        self.wants_all = merges.iter().any(|merge| merge.doubted);
        let refused = merges.iter().flat_map(|merge| &merge.refused).next();
        refused.map_or(Ok(()), |refused| Err(anyhow!("{}", refused.malformed)))
    }
}

/// An app with its tasks, as `GET /v2/apps?embed=apps.tasks` shows it.
fn app_info(view: &View, app: &AppDefinition) -> Value {
    let instances = view.instances.get(&app.id).into_iter().flat_map(|instances| instances.values());
    let tasks = instances.map(|instance| TaskInfo { instance, service_ports: &[], role: "*" }.render());
    let mut info = app.render();
    info.insert("tasks".to_owned(), tasks.collect());
    info.insert("readinessCheckResults".to_owned(), view.readiness_results(app).into());
    info.insert("releases".to_owned(), view.render_releases(&app.id, |spec| Some(spec.app()?.render().into())).into());
    info.into()
}

impl World {
    /// A scheduler of marathon-lite publishes an event.
    pub(crate) fn publish_to_balancer(&mut self, index: SchedulerIndex, event: Event) {
        let Some(source) = self.balancer.as_mut().map(|balancer| &mut balancer.process.source) else { return };
        if source.leader == Some(index) && EVENT_TYPES.contains(&event.kind) {
            source.unread.push(event);
        }
    }
}
