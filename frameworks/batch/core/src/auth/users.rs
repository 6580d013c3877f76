//! Checks stored jobs against the permissions that their users have now.

use super::permissions::default_unix_user;
use crate::{Batch, Job, View, secrets::require_file_paths};
use access::{Forbidden, Identity, Owner, Permission};
use batch_api::{JobId, Spec};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// What the master says about a user's id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UserState {
    /// The user's identity, or that of the user who has got their work.
    Present(Arc<Identity>),
    Removed,
}

/// The users that the master knows, by their ids. The owners of other jobs are only names.
#[derive(Debug, Clone, Default)]
pub(crate) struct Users {
    states: Arc<BTreeMap<String, UserState>>,
    /// No job starts until the master has answered for the first time.
    pub(crate) is_awaited: bool,
}

impl Users {
    pub(crate) fn new(is_awaited: bool) -> Self {
        Self { is_awaited, ..Self::default() }
    }

    /// Adds what is known about the users of jobs that return from the archive.
    pub(crate) fn add_missing(&mut self, states: BTreeMap<String, UserState>) {
        for (id, state) in states {
            Arc::make_mut(&mut self.states).entry(id).or_insert(state);
        }
    }

    pub(super) fn is_removed(&self, id: &str) -> bool {
        self.states.get(id) == Some(&UserState::Removed) || self.successor(id).is_some()
    }

    /// The user who has got the work of this one.
    fn successor(&self, id: &str) -> Option<&Arc<Identity>> {
        let UserState::Present(identity) = self.states.get(id)? else { return None };
        (identity.id() != id).then_some(identity)
    }
}

impl Job {
    /// The user whose permissions the job needs. Without a record of its submitter, that is its owner.
    fn responsible_user(&self) -> Option<&str> {
        self.submitter.as_deref().map_or(Some(&self.user), Owner::user)
    }

    /// The ids of the users whose removal keeps it from starting.
    pub fn users(&self) -> impl Iterator<Item = &str> {
        [Some(self.user.as_str()), self.responsible_user()].into_iter().flatten().filter(|id| !id.contains(':'))
    }

    fn require_permissions_of(&self, identity: &Identity) -> Result<(), Forbidden> {
        identity.require(&Permission::Jobs)?;
        // Without a record of the submitter, an administrator may have chosen the Unix user.
        if let Some(user) = self.spec.run_as.as_ref().filter(|_| self.submitter.is_some()) {
            identity.require(&Permission::RunAs(user.clone()))?;
        }
        require_file_paths(&self.spec, identity)?;
        self.spec.sources().try_for_each(|source| identity.require(&Permission::Deploy(source.path().to_owned())))
    }
}

impl View {
    /// The ids of the users that [`crate::Input::Users`] has to cover. Ended jobs count, because they can be requeued.
    #[must_use]
    pub fn users(&self) -> BTreeSet<&str> {
        self.jobs.values().flat_map(|job| job.users()).collect()
    }

    /// Why a job may not start any more, although its submission was allowed.
    pub(crate) fn lost_permission(&self, job: &Job) -> Option<String> {
        if self.users.is_removed(&job.user) {
            return Some(format!("its owner {} was removed", job.user));
        }
        let id = job.responsible_user()?;
        match self.users.states.get(id)? {
            UserState::Removed => Some(format!("its submitter {id} was removed")),
            UserState::Present(identity) => job.require_permissions_of(identity).err().map(|Forbidden(why)| why),
        }
    }
}

impl Batch {
    pub(crate) fn on_users(&mut self, states: BTreeMap<String, UserState>) {
        if self.view.users.is_awaited || *self.view.users.states != states {
            self.view.users = Users { states: Arc::new(states), is_awaited: false };
            self.view.unended.iter().for_each(|id| self.dependencies.touch(*id));
        }
        let users = &self.view.users;
        if users.states.keys().any(|id| users.successor(id).is_some()) {
            // A running attempt is charged to its owner, so a job moves once none runs.
            let idle: Vec<JobId> = self.view.unended().filter(|job| job.tally.active == 0).map(|job| job.id).collect();
            idle.into_iter().for_each(|id| self.hand_over(id));
        }
    }

    fn hand_over(&mut self, id: JobId) {
        let Some(job) = self.job(id).cloned() else { return };
        let Some(successor) = self.view.users.successor(&job.user).cloned() else { return };
        let mut spec = Spec::clone(&job.spec);
        if spec.run_as.clone().is_none_or(|user| !successor.may(&Permission::RunAs(user))) {
            spec.run_as = Some(default_unix_user(&successor).to_owned());
        }
        self.change_job(id, |job| {
            job.user = successor.id().to_owned();
            job.submitter = Some(successor.principal.to_string());
        });
        self.replace_spec(&job, spec);
    }

    /// Notes in a job why it may not start, where its listings find it.
    pub(crate) fn check_permissions(&mut self, id: JobId) {
        let Some(job) = self.view.jobs.get(&id) else { return };
        let lost = self.view.lost_permission(job);
        if lost != job.lost_permission {
            self.view.job_mut(id).into_iter().for_each(|job| job.lost_permission.clone_from(&lost));
        }
    }
}
