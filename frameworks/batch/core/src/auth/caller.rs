//! The caller of a request, and the authorisation of its commands.

use super::permissions::Checked;
use crate::{Batch, Command, Job, Refused, View, commands::update::needs_operator};
use access::{Identity, Permission};
use batch_api::{ANONYMOUS, JobId, Spec};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Caller {
    /// A client that needs no credential, and that nobody has identified. It may do everything.
    Unknown,
    /// A client that needs no credential, and calls through the Unix socket.
    Local(UnixUser),
    /// A client of a secured cluster.
    Checked(Arc<Identity>),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnixUser {
    pub name: String,
    pub uid: u32,
    /// Whether the user may act for all others.
    pub is_operator: bool,
}

impl UnixUser {
    /// Whether the user may change a job, start steps in it, and read its environment. Only jobs that run as their owner
    /// are closed to others: the owner of any other job is just a name for fair shares, which a team may have in common.
    fn controls(&self, job: &Job) -> bool {
        self.is_operator || job.user == self.name || job.spec.run_as.as_ref() != Some(&job.user)
    }

    /// Fills in the users that a submission leaves open. It may name others, such as the user of the agents, but not root.
    fn authorise_submission(&self, user: &mut String, spec: &mut Spec) -> Result<(), Refused> {
        if user == ANONYMOUS {
            user.clone_from(&self.name);
        }
        if self.is_operator {
            return Ok(());
        }
        if spec.slurm.is_some() {
            spec.run_as.get_or_insert_with(|| self.name.clone());
        }
        // The user of a container is one of its image.
        if spec.docker.is_none() && spec.run_as.as_deref() == Some("root") {
            return Err(Refused::Forbidden(format!("{} cannot run a job as root", self.name)));
        }
        Ok(())
    }
}

impl Caller {
    pub fn require_lists(&self, view: &View) -> Result<(), Refused> {
        self.checked(view).map_or(Ok(()), Checked::require_lists)
    }

    /// Checks that the caller may submit any job at all.
    pub fn require_submission(&self, view: &View) -> Result<(), Refused> {
        let user = self.checked(view).filter(|checked| checked.parent().is_none());
        user.map_or(Ok(()), |checked| Ok(checked.identity.require(&Permission::Jobs)?))
    }

    /// Checks that the caller's credential allows any change of this job.
    pub fn require_control(&self, view: &View, number: JobId) -> Result<(), Refused> {
        let Some((job, _)) = view.resolve(number) else { return self.require_lists(view) };
        let other = self.checked(view).filter(|checked| !checked.controls(job));
        other.map_or(Ok(()), |checked| Err(checked.not_own(job, &Permission::AllJobs)))
    }

    /// Checks that the caller is an operator. `what` completes "only operators can".
    pub fn require_operator(&self, view: &View, what: &str) -> Result<(), Refused> {
        let reason = format!("only operators can {what}");
        match (self, self.checked(view)) {
            (_, Some(checked)) => checked.require_for(&reason, &Permission::Operate),
            (Self::Local(user), _) if !user.is_operator => {
                Err(Refused::Forbidden(format!("{reason}, and {} is neither root nor the framework's user", user.name)))
            }
            _ => Ok(()),
        }
    }

    /// Whoever may submit jobs or change the policy may read it.
    pub fn require_policy_view(&self, view: &View) -> Result<(), Refused> {
        self.require_operator(view, "read it").or_else(|_| self.require_lists(view))
    }

    #[must_use]
    pub fn sees(&self, view: &View, job: &Job) -> bool {
        self.checked(view).is_none_or(|checked| checked.sees(job))
    }

    #[must_use]
    pub fn sees_all(&self) -> bool {
        let Self::Checked(identity) = self else { return true };
        identity.may(&Permission::View) || identity.may(&Permission::AllJobs)
    }

    #[must_use]
    pub fn sees_user(&self, view: &View, user: &str) -> bool {
        self.only_user(view).is_none_or(|own| own == user)
    }

    /// The only user whose records and usage the caller may see. For a job, that is its owner. None: all.
    #[must_use]
    pub fn only_user<'a>(&'a self, view: &'a View) -> Option<&'a str> {
        let checked = self.checked(view).filter(|_| !self.sees_all())?;
        Some(checked.parent().map_or(batch_api::owner(checked.identity), |job| job.user.as_str()))
    }

    #[must_use]
    pub fn may_change(&self, view: &View, job: &Job, command: &Command) -> bool {
        let checked = self.checked(view);
        checked.map_or_else(|| self.controls(view, job), |checked| checked.require_change(job, command).is_ok())
    }

    pub fn require_view(&self, view: &View, job: &Job) -> Result<(), Refused> {
        self.checked(view).map_or(Ok(()), |checked| checked.require_view(job))
    }

    /// Checks that the caller may see a job on which they are about to act.
    ///
    /// # Errors
    /// The permission for acting on it, because that for seeing it would only lead to the next refusal.
    pub fn require_view_to_act(&self, view: &View, job: &Job) -> Result<(), Refused> {
        let hidden = self.checked(view).filter(|checked| !checked.sees(job));
        hidden.map_or(Ok(()), |checked| Err(checked.not_own(job, &Permission::AllJobs)))
    }

    /// Whether the caller may read a job's environment.
    #[must_use]
    pub fn controls(&self, view: &View, job: &Job) -> bool {
        match self {
            Self::Unknown => true,
            Self::Local(user) => user.controls(job),
            Self::Checked(identity) => Checked { identity, view }.controls(job),
        }
    }

    /// Whether the job's script and the values of its options are hidden from the caller, besides its environment.
    #[must_use]
    pub fn only_views(&self, view: &View, job: &Job) -> bool {
        self.checked(view).is_some_and(|checked| !checked.controls(job))
    }

    #[must_use]
    pub fn may_start_steps(&self, view: &View, job: &Job) -> bool {
        self.controls(view, job) && self.checked(view).is_none_or(|checked| checked.require_user_of(job).is_ok())
    }

    fn authorise_submission(&self, view: &View, user: &mut String, spec: &mut Spec) -> Result<(), Refused> {
        match self {
            Self::Unknown => Ok(()),
            Self::Local(local) => local.authorise_submission(user, spec),
            Self::Checked(identity) => Checked { identity, view }.authorise_submission(user, spec),
        }
    }

    /// Whether the caller may submit a job with the default settings.
    #[must_use]
    pub fn may_submit(&self, view: &View) -> bool {
        self.authorise_submission(view, &mut ANONYMOUS.to_owned(), &mut Spec::default()).is_ok()
    }

    /// The owner of a job that the caller submits for `user`, who may be [`ANONYMOUS`].
    #[must_use]
    pub fn owner_of_submission(&self, view: &View, user: &str) -> String {
        let mut owner = user.to_owned();
        // Whether the job is allowed is the answer to the submission itself.
        let _ = self.authorise_submission(view, &mut owner, &mut Spec::default());
        owner
    }

    /// The principal whose permissions the caller's new jobs need. None: the caller has no credential.
    #[must_use]
    pub fn submitter(&self, view: &View) -> Option<String> {
        let checked = self.checked(view)?;
        checked.parent().map_or_else(|| Some(checked.identity.principal.to_string()), |job| job.submitter.clone())
    }

    /// The caller's Unix id, if it counts.
    pub(crate) const fn uid(&self) -> Option<u32> {
        if let Self::Local(user) = self { Some(user.uid) } else { None }
    }

    fn checked<'a>(&'a self, view: &'a View) -> Option<Checked<'a>> {
        if let Self::Checked(identity) = self { Some(Checked { identity, view }) } else { None }
    }
}

impl Batch {
    /// Checks that the caller may give a command, and completes it with the caller's name and Unix user.
    pub(crate) fn authorise(&self, caller: &Caller, command: &mut Command) -> Result<(), Refused> {
        let view = &self.view;
        let number = match command {
            Command::Submit { user, spec } | Command::Test { user, spec } => {
                return caller.authorise_submission(view, user, spec);
            }
            Command::As { command, .. } | Command::Once { command, .. } | Command::With { command, .. } => {
                return self.authorise(caller, command);
            }
            Command::ApplyPolicy(_) => return caller.require_operator(view, "change the policy"),
            // The report has the job's key.
            Command::RecordSteps { .. } => return Ok(()),
            Command::UpdateNodes(change) => return change.authorise(caller),
            Command::ReleaseQueue => {
                return caller
                    .checked(view)
                    .map_or(Ok(()), |checked| Ok(checked.identity.require(&Permission::Operate)?));
            }
            Command::Cancel { job, .. }
            | Command::Hold(job)
            | Command::Release(job)
            | Command::Requeue { job, .. }
            | Command::Update { job, .. }
            | Command::Prioritise { job, .. } => *job,
        };
        let Some((job, _)) = view.resolve(number) else { return caller.require_lists(view) };
        if let Command::Update { update, .. } = &*command
            && caller.controls(view, job)
            && let Some(what) = needs_operator(update, job)
        {
            caller.require_operator(view, what)?;
        }
        match caller.checked(view) {
            Some(checked) => checked.require_change(job, command),
            None if caller.controls(view, job) => Ok(()),
            None => Err(Refused::Forbidden(format!("job {number} belongs to {}", job.user))),
        }
    }
}
