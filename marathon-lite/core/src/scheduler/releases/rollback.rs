//! Undoes a release, and leaves the number of instances and the values of secrets alone.

use crate::{
    app::{AppDefinition, PathId, Timestamp, VersionInfo},
    deployment::{ActionKind, Deployment, Note},
    group::{Root, dependencies_of},
    pods::PodDefinition,
    release::Releases,
    run_spec::RunSpec,
    scheduler::{
        Marathon, Refused, View,
        deployments::change::Purpose,
        requests::edit::{Edited, Editor},
    },
    scope::is_within,
    secrets::{Kind, Source, Use},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

impl View {
    /// The definition after a rollback: the working release, or the one before it if that is the current one.
    #[must_use]
    pub fn rollback_target(&self, spec: &RunSpec) -> Option<RunSpec> {
        let mut earlier = self.history_of(spec.id()).rev().filter(|earlier| earlier.is_pod() == spec.is_pod());
        if self.is_unfinished(spec) {
            // If only a secret has changed, an earlier release would not help.
            let working = earlier.next()?;
            let target = self.restored(&working, spec);
            return (working.runs_the_same_as(spec) || !target.runs_the_same_as(spec)).then_some(target);
        }
        earlier.find(|earlier| self.is_rollback_step(earlier, spec)).map(|earlier| self.restored(&earlier, spec))
    }

    /// The releases that have succeeded and were not rolled back, the latest last.
    fn history_of<'a>(&'a self, id: &'a PathId) -> impl DoubleEndedIterator<Item = RunSpec> + 'a {
        let history = self.releases.get(id).map(Releases::history).unwrap_or_default();
        history.iter().filter_map(|release| self.release(id, *release))
    }

    /// Restarts and new values of secrets are no steps for a rollback, unless they have followed a moved tag.
    pub(crate) fn is_rollback_step(&self, earlier: &RunSpec, current: &RunSpec) -> bool {
        !self.restored(earlier, current).runs_the_same_as(current) || self.have_different_images(earlier, current)
    }

    /// The apps and pods of a rollback to this version that would get a release that has failed or was undone.
    #[must_use]
    pub fn unproven_in(&self, rollback: &Deployment, version: Timestamp) -> Vec<PathId> {
        let Some(root) = self.root_versions.get(version) else { return Vec::new() };
        // A release that is only deployed again gets a new version, but no action.
        let changed = rollback.target.changed_specs(&rollback.original);
        let mut ids: BTreeSet<&PathId> = changed.iter().map(RunSpec::id).collect();
        ids.extend(rollback.affected());
        let earlier = ids.into_iter().filter_map(|id| RunSpec::find(root, id));
        earlier.filter(|one| one.instances() > 0 && self.is_unproven(one)).map(|one| one.id().clone()).collect()
    }

    fn is_unproven(&self, earlier: &RunSpec) -> bool {
        let id = earlier.id();
        let Some(releases) = self.releases.get(id) else { return false };
        // The history may begin later. A service then counts as good, but a migration does not.
        let is_known = releases.history().first().is_some_and(|first| *first < earlier.config_version());
        (is_known || earlier.run_once().is_some()) && !self.has_worked(earlier)
    }

    /// Whether a release that has succeeded runs the same as this version, apart from the values of secrets.
    pub(crate) fn has_worked(&self, spec: &RunSpec) -> bool {
        self.history_of(spec.id()).any(|earlier| earlier.differs_only_in_secrets(spec))
    }

    /// Whether this version has worked, and has no configuration file that is later than all that have worked. Such a file
    /// may be a program, which may need a newer schema. A new password never does.
    pub(crate) fn needs_no_migration(&self, spec: &RunSpec) -> bool {
        let worked: Vec<Use> = self.history_of(spec.id()).flat_map(|earlier| Use::all_of(&earlier)).collect();
        let is_proven =
            |used: &Use| worked.iter().any(|other| other.name == used.name && other.version >= used.version);
        self.has_worked(spec) && Use::all_of(spec).iter().filter(|used| used.name.kind == Kind::Config).all(is_proven)
    }

    /// `restored` without the values of configuration files that have never worked with its migrations in `root`.
    /// If no working release has used a file, it gets the value of `earlier`. None: nothing changes.
    pub(crate) fn with_proven_files(&self, restored: &RunSpec, earlier: &RunSpec, root: &Root) -> Option<RunSpec> {
        let id = restored.id();
        let worked: Vec<Use> = self.history_of(id).flat_map(|release| Use::all_of(&release)).collect();
        let mut sources = restored.secrets().clone();
        for text in sources.values_mut() {
            let Some(source) = Source::valid(text).filter(|source| source.name.kind == Kind::Config) else { continue };
            let latest =
                |uses: &[Use]| uses.iter().filter(|used| used.name == source.name).map(|used| used.version).max();
            let proven = latest(&worked).or_else(|| latest(&Use::all_of(earlier)));
            if let Some(proven) = proven.filter(|proven| Some(*proven) < source.version) {
                *text = source.name.at(proven);
            }
        }
        if sources == *restored.secrets() {
            return None;
        }
        let is_migration = restored.run_once().is_some() && self.has_dependants(id);
        let has_migration = dependencies_of(root, id).iter().any(|dependency| dependency.run_once().is_some());
        (is_migration || has_migration).then(|| restored.with_secrets(sources))
    }

    /// A rollback runs no migration, so it must not start a file that may need one, or count one as run.
    fn keep_proven_files(&self, restored: RunSpec, earlier: &RunSpec, root: &Root, notes: &mut Vec<Note>) -> RunSpec {
        let Some(proven) = self.with_proven_files(&restored, earlier, root) else { return restored };
        let id = proven.id();
        let kept = Use::all_of(&proven);
        for left_out in Use::all_of(&restored).iter().filter(|used| !kept.contains(used)) {
            let path = &left_out.name.path;
            let text = format!(
                "{id} does not get the latest value of {path}, because that has not worked with its migration. Applying \
                 the definition again brings that value, unless you run `proffer config rollback {path}`"
            );
            notes.push(Note::new(id, text));
        }
        proven
    }

    /// An earlier version with the number of instances and the secrets of today.
    pub(crate) fn restored(&self, earlier: &RunSpec, current: &RunSpec) -> RunSpec {
        let today = |text: &String| {
            let is_changed = current.secrets().values().all(|used| used != text);
            let name = Source::valid(text).filter(|_| is_changed)?.name;
            Some(name.at(self.secrets.entry(&name).ok()?.current))
        };
        let secrets =
            earlier.secrets().iter().map(|(key, text)| (key.clone(), today(text).unwrap_or_else(|| text.clone())));
        // An unfinished release has not lowered the number yet.
        let instances = current.instances().max(self.with_kept_count(current).instances());
        earlier.scaled_like(current, instances).with_secrets(secrets.collect())
    }

    /// Why the rollback of a deployment or group skips an app: a newer release has succeeded on its volume.
    pub(crate) fn taken_over_volume_note(&self, current: &RunSpec, restored: &RunSpec) -> Option<Note> {
        let id = current.id();
        let working = self.releases.get(id)?.working()?;
        let has_taken_over = working > restored.config_version() && self.newest_on_volumes(id) >= Some(working);
        let is_working = self.release(id, working).is_some_and(|working| !self.is_rollback_step(restored, &working));
        let text = format!(
            "{id} is not rolled back, because a newer release has taken over its volume and may have converted the data; \
             `{}` goes back on purpose",
            current.rollback_command()
        );
        (has_taken_over && !is_working).then(|| Note::new(id, text))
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
            Refused::Conflict(match self.new_value_of(spec) {
                Some(value) => value.kept_by_rollback(id),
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
        let mut notes = Vec::new();
        let (mut root, mut targets) = match (RunSpec::find(&view.root, id), to) {
            (Some(spec), _) => {
                let target = view.rollback_to(&spec, to)?;
                let target = view.keep_proven_files(target.clone(), &target, &view.root, &mut notes);
                let kept = view.new_value_of(&spec).filter(|value| value.is_used_by(&target));
                notes.extend(kept.map(|value| Note::new(id, value.kept_by_rollback(id))));
                (view.root.clone(), vec![target])
            }
            (None, Some(version)) => (self.with_group_of(id, version)?, Vec::new()),
            (None, None) => return Err(Refused::NotFound(format!("there is no app or pod {id}"))),
        };
        for earlier in root.specs_below(id) {
            let Some(current) = RunSpec::find(&view.root, earlier.id()) else {
                let restored = view.restored(&earlier, &earlier.with_secrets(BTreeMap::new()));
                targets.push(view.keep_proven_files(restored, &earlier, &root, &mut notes));
                continue;
            };
            let restored = view.restored(&earlier, &current);
            if let Some(note) = view.taken_over_volume_note(&current, &restored) {
                root.put_spec(current, self.version);
                notes.push(note);
            } else {
                targets.push(view.keep_proven_files(restored, &earlier, &root, &mut notes));
            }
        }
        for target in &targets {
            put_as_release(&mut root, target, self.version, target.config_version());
        }
        let mut edited = Edited { purpose: Purpose::Rollback, notes, ..self.finalized(root)? };
        for target in targets.iter().filter_map(|one| view.release(one.id(), one.config_version())) {
            let Some(after) = RunSpec::find(&edited.root, target.id()) else { continue };
            let changes_images = view.have_different_images(&target, &after);
            let is_deployed = changes_images || after.version() == self.version || view.is_unfinished(&after);
            if is_deployed && after.runs_the_same_as(&target) {
                // With its earlier `lastConfigChangeAt`, the remaining instances of a release stay.
                put_as_release(&mut edited.root, &after, self.version, target.config_version());
            } else if changes_images {
                put_as_release(&mut edited.root, &after, self.version, self.version);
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
                None => to.and_then(|to| RunSpec::find(before.root_versions.get(to)?, spec.id())),
            };
            earlier.into_iter().for_each(|earlier| self.copy_images(spec.id(), earlier.config_version(), version));
        }
    }
}

/// Puts a definition into a root as a new version of an earlier release.
pub(crate) fn put_as_release(root: &mut Root, spec: &RunSpec, version: Timestamp, config_version: Timestamp) {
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
