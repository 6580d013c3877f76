//! Decides what a caller may see of the cluster, and which tasks they own.

use crate::read_model::Snapshot;
use access::{Identity, Kind, Permission, tasks};
use proffer_proto::v1;
use proto_types::{FrameworkId, TaskKey, TaskOptions};
use std::sync::Arc;

/// What a caller may see: with `view` everything, otherwise their own frameworks, roles, tasks and reservations.
#[derive(Debug, Clone)]
pub(crate) struct Visibility {
    caller: Arc<Identity>,
    is_complete: bool,
}

impl Visibility {
    pub(crate) fn of(caller: Arc<Identity>) -> Self {
        Self { is_complete: caller.may(&Permission::View), caller }
    }

    pub(crate) fn is_complete(&self) -> bool {
        self.is_complete
    }

    /// Users also see marathon-lite and the batch framework, so that their commands find them.
    pub(crate) fn framework(&self, framework: &v1::FrameworkRecord) -> bool {
        let is_service = || Kind::of(&framework.principal) == Kind::Service;
        self.is_complete || self.is(&framework.principal) || self.caller.kind == Kind::User && is_service()
    }

    pub(crate) fn role(&self, role: &str) -> bool {
        self.is_complete || self.caller.may(&Permission::Framework(role.to_owned()))
    }

    pub(crate) fn volume(&self, volume: &v1::VolumeRecord) -> bool {
        self.is_complete
            || self.owns_reservation(&volume.reserved_by)
            || !volume.role.is_empty() && self.role(&volume.role)
    }

    pub(crate) fn offer(&self, offer: &v1::Offer) -> bool {
        self.role(&offer.role)
    }

    pub(crate) fn task(&self, task: &v1::TaskRecord) -> bool {
        let is_itself = |own: &TaskKey| own.framework.as_str() == task.framework_id && own.task.as_str() == task.id;
        self.is_complete
            || self.is(&task.principal)
            || self.caller.task.as_ref().is_some_and(is_itself)
            || task.info.as_ref().is_some_and(|info| self.controls(&task.principal, &ownership(info)))
    }

    /// Whether a reservation with this recorded owner is the caller's. Services manage theirs as schedulers.
    pub(crate) fn owns_reservation(&self, owner: &str) -> bool {
        self.caller.kind == Kind::User && !self.caller.is_for_leftovers && self.is(owner)
    }

    pub(crate) fn owns_framework(&self, snapshot: &Snapshot, id: &FrameworkId) -> bool {
        let framework = snapshot.frameworks.get(id).filter(|_| !self.caller.is_for_leftovers);
        framework.is_some_and(|framework| self.is(framework.principal.as_str()))
    }

    /// Whether a task is of the caller's framework, or is run for the caller. They may kill it and read its files.
    pub(crate) fn owns_task(&self, snapshot: &Snapshot, key: &TaskKey) -> bool {
        let task = snapshot.tasks.get(key).and_then(|task| Some((&task.principal, task.info.as_ref()?)));
        self.owns_framework(snapshot, &key.framework)
            || task.is_some_and(|(principal, info)| self.controls(principal.as_str(), &info.options))
    }

    fn is(&self, principal: &str) -> bool {
        self.caller.kind != Kind::Anonymous && self.caller.principal.as_str() == principal
    }

    /// Whether the caller controls the tasks that `principal` has launched with these options.
    pub(crate) fn controls(&self, principal: &str, options: &TaskOptions) -> bool {
        tasks::controls(&self.caller, principal, options)
    }
}

fn ownership(task: &v1::TaskInfo) -> TaskOptions {
    let [owner, app_id] = [&task.owner, &task.app_id].map(|name| (!name.is_empty()).then(|| name.clone()));
    TaskOptions { owner, app_id, ..TaskOptions::default() }
}
