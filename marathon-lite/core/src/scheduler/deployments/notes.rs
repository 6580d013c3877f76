//! What a user must know about a change before it stops anything.

use super::change::{Change, Purpose};
use crate::{deployment::Note, group::dependencies_of, run_spec::RunSpec, scheduler::View};

impl View {
    pub(super) fn notes_on(&self, change: &Change) -> Vec<Note> {
        let mut notes = change.notes.clone();
        for spec in change.released(&self.root) {
            notes.extend(self.older_code_note(&spec, change.purpose));
            notes.extend(self.skipped_migration_note(&spec, change));
        }
        for before in self.root.changed_specs(&change.target).iter().filter(|before| before.run_once().is_some()) {
            notes.extend(self.stopped_run_note(before, change));
        }
        for spec in change.target.changed_specs(&self.root) {
            notes.extend(self.empty_volume_note(&spec));
        }
        notes.truncate(Note::LISTED_MAX);
        notes
    }

    /// A file may also bring an earlier definition back, without being a rollback.
    fn older_code_note(&self, spec: &RunSpec, purpose: Purpose) -> Option<Note> {
        let id = spec.id();
        let newer = self.release(id, self.newest_on_volumes(id)?)?;
        let mut earlier = self.versions_of(id).filter(|version| version.config_version() < newer.config_version());
        let goes_back = match purpose {
            Purpose::Rollback => self.is_rollback_step(spec, &newer),
            Purpose::Definition | Purpose::Secret => {
                !spec.differs_only_in_secrets(&newer) && earlier.any(|version| version.runs_the_same_as(spec))
            }
        };
        let text = format!(
            "{id} returns to an earlier release, although the release {} has started on its volume and may have \
             converted the data",
            newer.config_version()
        );
        goes_back.then(|| Note::new(id, text))
    }

    fn skipped_migration_note(&self, spec: &RunSpec, change: &Change) -> Option<Note> {
        let id = spec.id();
        let runs = |other: &RunSpec| other.run_once().is_some() && change.is_release_of(&self.root, other);
        let is_skipped = self.lacks_migration(spec) && !dependencies_of(&change.target, id).iter().any(runs);
        is_skipped.then(|| {
            let text = format!(
                "{id} starts without the migration that it waited for, which was rolled back or removed. To run that \
                 first, apply both definitions together"
            );
            Note::new(id, text)
        })
    }

    /// Scaling a whole group also doubles its database, which few users intend.
    fn empty_volume_note(&self, spec: &RunSpec) -> Option<Note> {
        let id = spec.id();
        let before = RunSpec::find(&self.root, id).filter(RunSpec::is_resident)?;
        let owned = self.reservations.of_app(id).filter(|volume| volume.status.is_owned()).count();
        let gets_second = owned == 1 && before.instances() <= 1 && spec.instances() > 1;
        let text =
            || format!("the additional instances of {id} start with empty volumes, because instances share no data");
        gets_second.then(|| Note::new(id, text()))
    }

    fn stopped_run_note(&self, before: &RunSpec, change: &Change) -> Option<Note> {
        let id = before.id();
        let after = RunSpec::find(&change.target, id);
        let stays =
            after.is_some_and(|after| after.config_version() == before.config_version() && after.instances() > 0);
        let running = self.instances_of(id).find(|instance| instance.is_wanted() && instance.has_started())?;
        let text =
            format!("the run-once app {id} is stopped while it runs as {}, so its work may be half done", running.id);
        (!stays).then(|| Note::new(id, text))
    }
}
