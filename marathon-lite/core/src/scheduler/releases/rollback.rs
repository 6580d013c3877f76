//! Undoes a release, and leaves the number of instances and the values of secrets alone.

use crate::{
    app::{AppDefinition, PathId, Timestamp, VersionInfo},
    deployment::{ActionKind, Deployment, revert},
    group::Root,
    pods::PodDefinition,
    run_spec::RunSpec,
    scheduler::{
        Marathon, Refused, View,
        requests::edit::{Edited, Editor},
    },
    scope::is_within,
    secrets::{Source, Use},
};
use std::{collections::BTreeMap, sync::Arc};

impl View {
    /// The definition after a rollback: the last good version, or the one before it if that is the current one.
    #[must_use]
    pub fn rollback_target(&self, spec: &RunSpec) -> Option<RunSpec> {
        let accepted = &self.releases.get(spec.id())?.accepted;
        let earlier = accepted.iter().rev().filter_map(|one| self.release(spec.id(), *one));
        let mut earlier = earlier.filter(|one| one.is_pod() == spec.is_pod());
        if self.is_unfinished(spec) {
            // If only a secret has changed, an earlier release would not help.
            let good = earlier.next()?;
            let target = self.restored(&good, spec);
            return (good.runs_the_same_as(spec) || !target.runs_the_same_as(spec)).then_some(target);
        }
        earlier.find(|one| self.is_rollback_step(one, spec)).map(|one| self.restored(&one, spec))
    }

    /// Restarts and new values of secrets are no steps for a rollback, unless they have followed a moved tag.
    pub(super) fn is_rollback_step(&self, earlier: &RunSpec, current: &RunSpec) -> bool {
        !self.restored(earlier, current).runs_the_same_as(current) || self.have_different_images(earlier, current)
    }

    /// The apps and pods of a rollback to this version that would get a release that has failed or was undone.
    #[must_use]
    pub fn unproven_in(&self, rollback: &Deployment, version: Timestamp) -> Vec<PathId> {
        let Some(root) = self.root_versions.get(&version) else { return Vec::new() };
        let earlier = rollback.affected().into_iter().filter_map(|id| RunSpec::find(root, id));
        earlier.filter(|one| one.instances() > 0 && self.is_unproven(one)).map(|one| one.id().clone()).collect()
    }

    fn is_unproven(&self, earlier: &RunSpec) -> bool {
        let id = earlier.id();
        let Some((current, releases)) = RunSpec::find(&self.root, id).zip(self.releases.get(id)) else { return false };
        // The list of accepted releases may begin later. A service then counts as good, but a migration does not.
        let is_known = releases.accepted.first().is_some_and(|first| *first < earlier.config_version());
        (is_known || earlier.run_once().is_some()) && !self.has_worked(earlier, &current)
    }

    /// Whether an accepted release runs the same as this version, apart from the values of secrets.
    fn has_worked(&self, earlier: &RunSpec, current: &RunSpec) -> bool {
        let (id, restored) = (earlier.id(), self.restored(earlier, current));
        let accepted = self.releases.get(id).into_iter().flat_map(|all| &all.accepted);
        let mut accepted = accepted.filter_map(|one| self.release(id, *one));
        accepted.any(|good| self.restored(&good, current).runs_the_same_as(&restored))
    }

    /// An earlier version with the number of instances and the secrets of today.
    fn restored(&self, earlier: &RunSpec, current: &RunSpec) -> RunSpec {
        let today = |text: &String| {
            let is_changed = current.secrets().values().all(|used| used != text);
            let name = Source::valid(text).filter(|_| is_changed)?.name;
            Some(name.at(self.secrets.entry(&name).ok()?.current))
        };
        let secrets =
            earlier.secrets().iter().map(|(key, text)| (key.clone(), today(text).unwrap_or_else(|| text.clone())));
        scaled_like(earlier, current, secrets.collect())
    }

    /// The root without a deployment's changes. If that deployment has replaced an unfinished release, the app returns
    /// to its last good version instead of that release.
    pub(crate) fn without(&self, deployment: &Deployment, version: Timestamp) -> Root {
        let mut root = revert(&self.root, deployment, version);
        for action in deployment.unfinished().filter(|action| action.kind == ActionKind::RestartApplication) {
            if let Some(before) = RunSpec::find(&root, &action.id).filter(|before| before.instances() > 0)
                && let Some(good) = self.last_good(&before)
            {
                put(&mut root, &scaled_like(&good, &before, good.secrets().clone()), version, good.config_version());
            }
        }
        root
    }

    /// Whether new versions of other apps wait for this app's release. Its rollback alone would let them start.
    pub(crate) fn holds_up_others(&self, id: &PathId) -> bool {
        let deployment = self.deployment_of(id).filter(|one| one.progress.open(id).is_some());
        deployment.is_some_and(|one| one.ahead().any(|step| step.id != *id && step.kind != ActionKind::StopApplication))
    }

    /// Whether a deployment only has this app's release left to do, so that a rollback may cancel it.
    pub(crate) fn only_releases(&self, id: &PathId) -> bool {
        let deployment = self.deployment_of(id).filter(|one| !one.is_rollback);
        deployment.is_some_and(|one| {
            one.unfinished().all(|step| step.id == *id && step.kind == ActionKind::RestartApplication)
        })
    }

    fn rollback_to(&self, spec: &RunSpec, version: Option<Timestamp>) -> Result<RunSpec, Refused> {
        let id = spec.id();
        if let Some(version) = version {
            let kept = self.versions_of(id).find(|one| one.version() == version && one.is_pod() == spec.is_pod());
            let missing = || Refused::NotFound(format!("{id} does not exist in version {version}"));
            return kept.map(|kept| self.restored(&kept, spec)).ok_or_else(missing);
        }
        self.rollback_target(spec).ok_or_else(|| {
            let changed = |good: RunSpec| Use::all_of(spec).into_iter().find(|one| !Use::all_of(&good).contains(one));
            Refused::Conflict(match self.fallback(spec).and_then(changed) {
                Some(Use { name, .. }) => format!(
                    "the release of {id} only changes {}; `proffer {} rollback {}` reverts that",
                    name.in_words(),
                    name.kind.word(),
                    name.path
                ),
                None => {
                    format!("{id} has no earlier version that worked and differs in more than instances and secrets")
                }
            })
        })
    }
}

impl Editor<'_> {
    /// The root with an app, a pod or a group rolled back.
    pub(crate) fn roll_back(&self, id: &PathId, to: Option<Timestamp>) -> Result<Edited, Refused> {
        let view = self.view;
        let (mut root, targets) = match (RunSpec::find(&view.root, id), to) {
            (Some(spec), _) => (view.root.clone(), vec![view.rollback_to(&spec, to)?]),
            (None, Some(version)) => {
                let root = self.with_group_of(id, version)?;
                let apps = root.apps_below(id).cloned().map(RunSpec::App);
                let all = apps.chain(root.pods_below(id).cloned().map(RunSpec::Pod));
                let restored = |one: RunSpec| match RunSpec::find(&view.root, one.id()) {
                    Some(current) => view.restored(&one, &current),
                    None => view.restored(&one, &scaled_like(&one, &one, BTreeMap::new())),
                };
                let targets: Vec<RunSpec> = all.map(restored).collect();
                (root, targets)
            }
            (None, None) => return Err(Refused::NotFound(format!("there is no app or pod {id}"))),
        };
        targets.iter().for_each(|target| put(&mut root, target, self.version, target.config_version()));
        let mut edited = self.finalized(root)?;
        for target in targets.iter().filter_map(|one| view.release(one.id(), one.config_version())) {
            let Some(after) = RunSpec::find(&edited.root, target.id()) else { continue };
            let changes_images = view.have_different_images(&target, &after);
            let is_deployed = changes_images || after.version() == self.version || view.is_unfinished(&after);
            if is_deployed && after.runs_the_same_as(&target) {
                // With its earlier `lastConfigChangeAt`, the remaining instances of a release stay.
                put(&mut edited.root, &after, self.version, target.config_version());
            } else if changes_images {
                put(&mut edited.root, &after, self.version, self.version);
            }
        }
        Ok(edited)
    }
}

impl Marathon {
    /// With today's secrets, an earlier version becomes a new release. It still gets the earlier images.
    pub(crate) fn restore_images(&mut self, before: &View, id: &PathId, to: Option<Timestamp>) {
        let version = self.view.root.version();
        let renewed = self.view.specs().filter(|spec| spec.config_version() == version && is_within(spec.id(), id));
        for spec in renewed.filter(|_| version != before.root.version()).collect::<Vec<_>>() {
            let earlier = match RunSpec::find(&before.root, id) {
                Some(undone) => before.rollback_to(&undone, to).ok(),
                None => to.and_then(|to| RunSpec::find(before.root_versions.get(&to)?, spec.id())),
            };
            earlier.into_iter().for_each(|earlier| self.copy_images(spec.id(), earlier.config_version(), version));
        }
    }

    /// Counts the run-once apps that a rollback has restored as done, if they have succeeded before. An old migration
    /// cannot undo a newer one, and may fail on its schema.
    pub(crate) fn keep_finished_runs(&mut self, before: &View) {
        for change in self.view.root.changed_apps(&before.root) {
            let (Some(undone), Some(restored)) = (change.before.map(RunSpec::App), change.after.map(RunSpec::App))
            else {
                continue;
            };
            let is_other_release = undone.config_version() != restored.config_version();
            if restored.run_once().is_some() && is_other_release && before.has_worked(&restored, &undone) {
                self.count_as_succeeded(&restored);
            }
        }
    }

    /// Keeps later rollbacks from returning to the releases that a rollback from this root has undone.
    pub(crate) fn forget_undone_releases(&mut self, before: &Root) {
        let apps = self.view.root.changed_apps(before).into_iter().filter_map(|one| one.before.map(RunSpec::App));
        let pods = self.view.root.changed_pods(before).into_iter().filter_map(|one| one.before.map(RunSpec::Pod));
        for undone in apps.chain(pods) {
            let (id, config_version) = (undone.id(), undone.config_version());
            if RunSpec::find(&self.view.root, id).is_some_and(|now| now.config_version() != config_version) {
                self.change_releases(id, |all| {
                    all.accepted.retain(|one| *one != config_version);
                    all.previous = all.previous.filter(|one| one.config_version != config_version);
                });
            }
        }
    }
}

/// A version with these secrets, and with the number of instances and the autoscaling of another.
fn scaled_like(spec: &RunSpec, other: &RunSpec, secrets: BTreeMap<String, String>) -> RunSpec {
    let instances = other.instances();
    match spec {
        RunSpec::App(app) => {
            let may_autoscale = !spec.is_exclusive() && !app.every_agent;
            let autoscale = other.app().filter(|_| may_autoscale).and_then(|other| other.autoscale.clone());
            let instances = if spec.is_single_instance() { instances.min(1) } else { instances };
            RunSpec::App(Arc::new(AppDefinition { instances, autoscale, secrets, ..AppDefinition::clone(app) }))
        }
        RunSpec::Pod(pod) => RunSpec::Pod(Arc::new(PodDefinition { instances, secrets, ..PodDefinition::clone(pod) })),
    }
}

/// Puts a definition into a root as a new version of an earlier release.
fn put(root: &mut Root, spec: &RunSpec, version: Timestamp, config_version: Timestamp) {
    let version_info = VersionInfo { last_scaling_at: version, last_config_change_at: config_version };
    match spec {
        RunSpec::App(app) => {
            root.put_app(Arc::new(AppDefinition { version, version_info, ..AppDefinition::clone(app) }), version);
        }
        RunSpec::Pod(pod) => {
            root.put_pod(Arc::new(PodDefinition { version, version_info, ..PodDefinition::clone(pod) }), version);
        }
    }
}
