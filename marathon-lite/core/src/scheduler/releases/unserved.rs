//! Warns of apps that a load balancer does not serve as they ask.

use super::objections::VALID_FOR;
use crate::{
    app::{PathId, Timestamp},
    group::routes_of,
    run_spec::RunSpec,
    scheduler::{Answer, Marathon, View},
};
use std::collections::BTreeMap;

impl View {
    pub(crate) fn unserved_warning(&self, spec: &RunSpec, now: Timestamp) -> Option<String> {
        let (warning, until) = self.unserved.get(spec.id())?;
        if self.awaits_route(spec) {
            return None;
        }
        // A report from before the last change may be about labels that are corrected now.
        (now < *until && spec.version().after(VALID_FOR) < *until).then(|| warning.clone())
    }

    /// Whether an app that its deployment will remove still has one of its routes. That conflict ends by itself.
    fn awaits_route(&self, spec: &RunSpec) -> bool {
        let routes = routes_of(spec);
        let removals = self.deployment_of(spec.id()).into_iter().flat_map(|deployment| deployment.pending_removals());
        let mut removed = removals.filter_map(|id| RunSpec::find(&self.root, id));
        removed.any(|removed| !routes.is_disjoint(&routes_of(&removed)))
    }
}

impl Marathon {
    /// This only gives a warning, because the app may have other clients, or other load balancers.
    pub(crate) fn on_unserved(&mut self, balancer: &str, apps: BTreeMap<PathId, String>) -> Answer {
        let until = self.wall().after(VALID_FOR);
        for (id, why) in apps {
            if self.view.root.app(&id).is_some() {
                let warning = format!("the load balancer {balancer} does not serve it as it asks: {why}");
                self.view.unserved.insert(id, (warning, until));
            }
        }
        Answer::Done
    }
}
