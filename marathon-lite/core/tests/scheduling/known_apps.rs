//! What haproxy-gen knows about the apps. It gets them as the JSON that the real processes exchange.

use crate::world::World;
use haproxy_gen_core::source::{AppCache, Apps, EVENT_TYPES, Next, read_apps, read_event};
use marathon_lite_core::{app::AppDefinition, instances::TaskInfo, run_spec::RunSpec, scheduler::View};
use serde_json::{Value, json};

pub(crate) struct KnownApps {
    cache: AppCache,
}

impl KnownApps {
    pub(crate) fn new(view: &View) -> Self {
        let mut known = Self { cache: AppCache::default() };
        known.ask(view);
        known
    }

    pub(crate) fn apps(&self) -> &Apps {
        self.cache.apps()
    }

    /// Reads the new events, and asks only if they leave something open. Returns whether the apps have changed.
    pub(crate) fn follow(&mut self, world: &mut World) -> bool {
        let before = self.cache.apps().clone();
        let mut asks = self.cache.unready_apps().next().is_some();
        for event in world.events.drain(..).filter(|event| EVENT_TYPES.contains(&event.kind)) {
            asks |= self.cache.apply(read_event(event.json.as_bytes()).unwrap()).1 != Next::Nothing;
        }
        if asks {
            self.ask(&world.view());
        }
        *self.cache.apps() != before
    }

    /// Reads all apps, as after a new connection.
    pub(crate) fn ask(&mut self, view: &View) {
        let apps: Vec<Value> = view.root.apps().map(|app| info(view, app)).collect();
        assert_eq!(self.cache.merge(read_apps(json!({"apps": apps}).to_string().as_bytes()).unwrap()).refused, []);
    }
}

fn info(view: &View, app: &AppDefinition) -> Value {
    let mut info = Value::Object(app.render());
    let task = |instance| TaskInfo { instance, service_ports: &[], role: "*" }.render();
    info["tasks"] = view.instances_of(&app.id).map(task).collect();
    info["readinessCheckResults"] = view.readiness_results(app).into();
    info["releases"] = view.render_releases(&app.id, |spec: &RunSpec| Some(spec.app()?.render().into())).into();
    info
}
