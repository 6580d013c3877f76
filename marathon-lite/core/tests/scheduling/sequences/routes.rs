//! Where haproxy-gen's model sends the shop's requests.

use super::file::HOST_NAME;
use crate::{known_apps::KnownApps, world::World};
use haproxy_gen_core::model::{Model, Options, ServerState, build};
use marathon_lite_core::scheduler::View;

pub(super) struct Routes {
    known: KnownApps,
    options: Options,
    model: Model,
}

impl Routes {
    pub(super) fn new(view: &View) -> Self {
        let known = KnownApps::new(view);
        let options = Options::default();
        let model = build(known.apps(), &options).model;
        Self { known, options, model }
    }

    pub(super) fn follow(&mut self, world: &mut World) {
        if self.known.follow(world) {
            self.rebuild();
        }
    }

    pub(super) fn reconnect(&mut self, view: &View) {
        self.known.ask(view);
        self.rebuild();
    }

    fn rebuild(&mut self) {
        self.model = build(self.known.apps(), &self.options).model;
        self.options.assigned.clone_from(&self.model.assigned);
        self.options.owners.clone_from(&self.model.owners);
    }

    /// The app that gets the requests for a path, and whether it has a server for them.
    pub(super) fn target(&self, path: &str) -> Option<(&str, bool)> {
        let routes = &self.model.routes;
        let backend = routes.paths.get(&format!("{HOST_NAME}{path}")).or_else(|| routes.domains.get(HOST_NAME))?;
        let service = &self.model.services[backend];
        Some((service.app.as_str(), service.servers.values().any(|server| server.state == ServerState::Ready)))
    }
}
