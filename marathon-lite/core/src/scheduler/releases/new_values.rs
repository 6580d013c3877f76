//! Finds the value of a secret or configuration file that a release has brought. The rollback of an app keeps that
//! value, so messages name the rollback of the value instead.

use crate::{app::PathId, run_spec::RunSpec, scheduler::View, secrets::Use};

pub(crate) struct NewValue {
    used: Use,
    /// The version that the release before had.
    replaced: u32,
    /// Whether the release has changed nothing but values.
    is_only_change: bool,
}

impl NewValue {
    pub(crate) fn rollback_command(&self) -> String {
        let name = &self.used.name;
        format!("proffer {} rollback {} {}", name.kind.word(), name.path, self.replaced)
    }

    pub(super) fn is_used_by(&self, spec: &RunSpec) -> bool {
        Use::all_of(spec).contains(&self.used)
    }

    pub(super) fn kept_by_rollback(&self, id: &PathId) -> String {
        format!(
            "the latest release of {id} has changed {}, and a rollback of {id} keeps that value; `{}` reverts it",
            self.used.name.in_words(),
            self.rollback_command()
        )
    }
}

impl View {
    /// A current value of which the last successful release before this one had another version.
    pub(super) fn new_value_of(&self, spec: &RunSpec) -> Option<NewValue> {
        let before = self.release_before(spec)?;
        let earlier_uses = Use::all_of(&before);
        let is_current = |used: &Use| self.secrets.entry(&used.name).is_ok_and(|entry| entry.current == used.version);
        Use::all_of(spec).into_iter().filter(is_current).find_map(|used| {
            let replaced =
                earlier_uses.iter().find(|old| old.name == used.name && old.version != used.version)?.version;
            Some(NewValue { used, replaced, is_only_change: before.differs_only_in_secrets(spec) })
        })
    }

    /// The working release, or its predecessor if this is the working one. The history omits steps that only change values.
    fn release_before(&self, spec: &RunSpec) -> Option<RunSpec> {
        let releases = self.releases_of(spec)?;
        let working = releases.working().filter(|working| *working != spec.config_version());
        self.release(spec.id(), working.or_else(|| releases.predecessor())?)
    }

    /// The new value, if the release has changed nothing else.
    pub(crate) fn only_new_value_of(&self, spec: &RunSpec) -> Option<NewValue> {
        self.new_value_of(spec).filter(|value| value.is_only_change)
    }

    /// The command that undoes this release.
    pub(crate) fn undo_command(&self, spec: &RunSpec) -> String {
        self.only_new_value_of(spec).map_or_else(|| spec.rollback_command(), |value| value.rollback_command())
    }
}
