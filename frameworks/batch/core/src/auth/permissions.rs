//! Checks the permissions for jobs in a secured cluster.

use crate::{Command, Job, Refused, View};
use access::{Forbidden, Identity, Kind, NOBODY, OWNER, Permission};
use batch_api::{ANONYMOUS, JobId, RankId, Spec, Update, owner, spec::Dependencies};
use std::collections::BTreeMap;

/// A job that names no Unix user was submitted without a credential, and may run as the user of the agents.
const AGENTS_USER: &str = "root";

/// A caller with a credential, and the jobs that they ask about.
#[derive(Clone, Copy)]
pub(crate) struct Checked<'a> {
    pub(crate) identity: &'a Identity,
    pub(crate) view: &'a View,
}

impl From<Forbidden> for Refused {
    fn from(Forbidden(why): Forbidden) -> Self {
        Self::Forbidden(why)
    }
}

/// The Unix user of a user's jobs that name none.
pub(super) fn default_unix_user(identity: &Identity) -> &str {
    identity.unix_user.as_deref().unwrap_or(NOBODY)
}

/// Whether a job has the owner and the Unix user of another, and does not leave that one's container.
fn has_no_more_rights(user: &str, spec: &Spec, other: &Job) -> bool {
    user == other.user && spec.run_as == other.spec.run_as && (spec.docker.is_some() || other.spec.docker.is_none())
}

/// Whether a change puts more than a plain name into the variables with the job's partition, account, QOS, reservation or licences.
fn has_free_text(update: &Update) -> bool {
    let names = ["partition", "account", "qos", "reservation"].into_iter().filter_map(|kind| update.labels.get(kind));
    let licenses = update.resources.iter().flat_map(|resources| resources.licenses.iter().flat_map(BTreeMap::keys));
    let is_plain = |one: char| one.is_alphanumeric() || "_.@-,".contains(one);
    names.chain(licenses).any(|name| name.starts_with(['.', '-']) || !name.chars().all(is_plain))
}

impl<'a> Checked<'a> {
    /// The job of a task's credential, if it may submit others. One from before the cluster was secured may not.
    pub(super) fn parent(self) -> Option<&'a Job> {
        let job = self.view.jobs.get(&self.own_job()?)?;
        job.spec.run_as.is_some().then_some(job)
    }

    pub(crate) fn require_lists(self) -> Result<(), Refused> {
        if self.own_job().is_some() || self.identity.may(&Permission::View) {
            return Ok(());
        }
        Ok(self.identity.require(&Permission::Jobs)?)
    }

    pub(crate) fn sees(self, job: &Job) -> bool {
        self.identity.may(&Permission::View) || self.controls(job)
    }

    pub(crate) fn require_view(self, job: &Job) -> Result<(), Refused> {
        if self.sees(job) { Ok(()) } else { Err(self.not_own(job, &Permission::View)) }
    }

    pub(crate) fn controls(self, job: &Job) -> bool {
        let needed = if self.owns(job) { Permission::Jobs } else { Permission::AllJobs };
        self.acts_for(job) || self.identity.may(&needed)
    }

    /// Checks that the caller may act as the Unix user of a job.
    pub(crate) fn require_user_of(self, job: &Job) -> Result<(), Refused> {
        if self.acts_for(job) {
            return Ok(());
        }
        let user = job.spec.run_as.as_deref().unwrap_or(AGENTS_USER);
        self.require_for(&format!("job {} runs as {user}", job.id), &Permission::RunAs(user.to_owned()))?;
        self.require_id_of(&job.user, user)
    }

    /// Checks that the caller may run code as `unix_user` in a job of this owner.
    fn require_id_of(self, user: &str, unix_user: &str) -> Result<(), Refused> {
        if unix_user != OWNER || user == owner(self.identity) {
            return Ok(());
        }
        let refuse = |lack| Refused::Forbidden(format!("the job runs under the Unix id of {user:.128}, and {lack}"));
        self.identity.require_ids_of_others().map_err(refuse)
    }

    /// Checks a submission, and fills in the users that it leaves open.
    pub(crate) fn authorise_submission(self, user: &mut String, spec: &mut Spec) -> Result<(), Refused> {
        if let Some(parent) = self.parent() {
            return self.authorise_child(parent, user, spec);
        }
        self.identity.require(&Permission::Jobs)?;
        if user == ANONYMOUS || (self.identity.kind == Kind::User && user == self.identity.name()) {
            owner(self.identity).clone_into(user);
        } else if user != owner(self.identity) {
            self.require_for(&format!("the job is for {user:.128}"), &Permission::AllJobs)?;
            if self.view.users.is_removed(user) {
                let why =
                    format!("the user {user} was removed; a later user with this name has an id such as {user}~2");
                return Err(crate::commands::invalid("user", why));
            }
        }
        let unix_user = spec.run_as.get_or_insert_with(|| default_unix_user(self.identity).to_owned());
        self.identity.require(&Permission::RunAs(unix_user.clone()))?;
        self.require_id_of(user, unix_user)?;
        self.require_priority(0, spec.priority)?;
        self.require_dependencies(&spec.dependency)
    }

    /// A job submits jobs for its own owner and Unix user.
    fn authorise_child(self, parent: &Job, user: &mut String, spec: &mut Spec) -> Result<(), Refused> {
        if let Some(why) = self.view.lost_permission(parent) {
            return Err(Refused::Forbidden(format!("job {} cannot submit jobs: {why}", parent.id)));
        }
        if user == ANONYMOUS || user == access::name_of(&parent.user) {
            user.clone_from(&parent.user);
        }
        spec.run_as = spec.run_as.take().or_else(|| parent.spec.run_as.clone());
        if !has_no_more_rights(user, spec, parent) {
            let container = if parent.spec.docker.is_some() { ", and in a container" } else { "" };
            let Job { id, user: owner, .. } = parent;
            return Err(Refused::Forbidden(format!(
                "job {id} can only submit jobs for {owner}, as its own Unix user{container}"
            )));
        }
        self.require_priority(0, spec.priority)?;
        self.require_dependencies(&spec.dependency)
    }

    /// Whether the caller is a task of this job, or of one that could have submitted it.
    fn acts_for(self, job: &Job) -> bool {
        self.own_job() == Some(job.id)
            || self.parent().is_some_and(|parent| has_no_more_rights(&job.user, &job.spec, parent))
    }

    /// Checks a command that changes this job.
    pub(crate) fn require_change(self, job: &Job, command: &Command) -> Result<(), Refused> {
        if !self.controls(job) {
            return Err(self.not_own(job, &Permission::AllJobs));
        }
        match command {
            Command::Prioritise { priority, .. } => self.require_priority(job.spec.priority, *priority),
            // Owners would run their own code as a user whom they have lost. Others only repeat the owner's code.
            Command::Requeue { .. } if self.owns(job) => self.require_user_of(job),
            Command::Update { update, .. } => {
                // The name can be a part of the paths of output files, and names end up in the job's variables.
                if update.name.is_some() || has_free_text(update) {
                    self.require_user_of(job)?;
                }
                update.dependency.iter().try_for_each(|dependencies| self.require_dependencies(dependencies))
            }
            _ => Ok(()),
        }
    }

    fn require_priority(self, before: i32, wanted: i32) -> Result<(), Refused> {
        if wanted <= before {
            return Ok(());
        }
        self.require_for(&format!("the priority would be above {before}"), &Permission::AllJobs)
    }

    /// A dependency tells when and how the other job ends, and keeps it from being forgotten.
    fn require_dependencies(self, dependencies: &Dependencies) -> Result<(), Refused> {
        let mut others = dependencies.jobs.iter().filter_map(|dependency| self.view.resolve(dependency.job));
        others.try_for_each(|(other, _)| self.require_view(other))
    }

    pub(super) fn require_for(self, reason: &str, permission: &Permission) -> Result<(), Refused> {
        self.identity.require(permission).map_err(|lack| Refused::Forbidden(format!("{reason}, and {lack}")))
    }

    /// The refusal of a job, for which others than its owner need this permission. It does not name the owner.
    pub(crate) fn not_own(self, job: &Job, permission: &Permission) -> Refused {
        if self.owns(job) {
            return self.identity.lacks(&Permission::Jobs).into();
        }
        Refused::Forbidden(format!("job {} is not yours, and {}", job.id, self.identity.lacks(permission)))
    }

    fn owns(self, job: &Job) -> bool {
        job.user == owner(self.identity)
    }

    /// The job of a task's credential. Other frameworks choose the ids of their tasks freely.
    fn own_job(self) -> Option<JobId> {
        let key = self.identity.task.as_ref().filter(|key| self.view.framework.as_ref() == Some(&key.framework))?;
        RankId::of(&key.task).map(|rank| rank.element.job)
    }
}
