//! Tells load balancers, proxies and DNS servers which release each instance has, and whose routes count.

use crate::{
    app::{AppDefinition, PathId, Timestamp},
    group::{STABLE_ADDRESSES_LABEL, remaining_stable_addresses},
    health::readiness_result,
    instances::Instance,
    run_spec::RunSpec,
    scheduler::View,
};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// A release other than the current one that has instances, or may get some.
struct OtherRelease {
    spec: RunSpec,
    /// The versions that its instances show. Scaling makes a new version, but no new release.
    versions: BTreeSet<Timestamp>,
    /// Whether its host names, service ports and stable addresses count instead of the current ones.
    has_routes: bool,
}

impl View {
    /// The list `releases` of an app. `render` writes a definition in the form of an app, if it has one.
    pub fn render_releases(&self, id: &PathId, render: impl Fn(&RunSpec) -> Option<Value>) -> Vec<Value> {
        let Some(current) = RunSpec::find(&self.root, id) else { return Vec::new() };
        let entry = |OtherRelease { spec, versions, has_routes }| {
            let mut definition = render(&spec)?;
            if let Some(addresses) = has_routes.then(|| remaining_stable_addresses(&self.root, &spec)).flatten() {
                definition["labels"][STABLE_ADDRESSES_LABEL] = addresses.into();
            }
            let versions: Vec<String> = versions.iter().map(ToString::to_string).collect();
            Some(json!({"versions": versions, "hasRoutes": has_routes, "definition": definition}))
        };
        self.other_releases(&current).filter_map(entry).collect()
    }

    /// What readiness checks say of the instances of an app that is being deployed. Those that are not ready are always
    /// listed, because load balancers must also skip them after a drain or a failure.
    #[must_use]
    pub fn readiness_results(&self, app: &AppDefinition) -> Vec<Value> {
        let is_deployed = self.locks.contains_key(&app.id) && !app.readiness_checks.is_empty();
        let is_current = |one: &Instance| one.config_version == app.version_info.last_config_change_at;
        let is_shown = |one: &&Instance| one.runs() && (!one.readiness.ready || (is_deployed && is_current(one)));
        let result = |one| Some(readiness_result(self.spec_of(one)?.app()?.readiness_checks.first()?, one));
        self.instances_of(&app.id).filter(is_shown).filter_map(result).collect()
    }

    fn other_releases(&self, current: &RunSpec) -> impl Iterator<Item = OtherRelease> {
        let mut releases = BTreeMap::new();
        if let Some(good) = self.fallback(current) {
            let versions = [good.version()].into();
            let has_routes = self.keeps_routes(&good, current);
            releases.insert(good.config_version(), OtherRelease { spec: good, versions, has_routes });
        }
        for one in self.instances_of(current.id()).filter(|one| one.config_version != current.config_version()) {
            if let Some(release) = releases.get_mut(&one.config_version) {
                release.versions.insert(one.version);
            } else if let Some(spec) = self.spec_of(one) {
                let release = OtherRelease { spec, versions: [one.version].into(), has_routes: false };
                releases.insert(one.config_version, release);
            }
        }
        releases.into_values()
    }

    /// The routes of the working release stay until the new one has passed its trial, or has the only instances that serve.
    /// A rollback does not wait, because those routes may be what it has to repair.
    fn keeps_routes(&self, good: &RunSpec, current: &RunSpec) -> bool {
        let has = |spec: &RunSpec, is_so: fn(&Instance) -> bool| {
            self.instances_of(spec.id()).any(|one| one.config_version == spec.config_version() && is_so(one))
        };
        let returns =
            self.is_in_history(current) && self.objection(current.id()).is_none() && has(current, Instance::serves);
        let is_trusted = (returns || self.has_passed_trial(current)) && self.failed_release(current).is_none();
        !is_trusted && (has(good, Instance::is_wanted) || !has(current, Instance::serves))
    }
}
