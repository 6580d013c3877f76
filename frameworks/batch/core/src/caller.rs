//! Who asks, and what they may do.

use crate::{Batch, Command, Job, Refused, Spec};
use serde::{Deserialize, Serialize};

/// The owner of jobs whose submitter names no user.
pub const ANONYMOUS: &str = "anonymous";

/// A user whom the operating system has identified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// The user's name.
    pub name: String,
    /// The user's id.
    pub uid: u32,
    /// Whether the user may act for all others.
    pub is_operator: bool,
}

impl Caller {
    /// Whether the caller may change a job, start steps in it, and read its environment. Only jobs that run as their owner
    /// are closed to others: the owner of any other job is just a name for fair shares, which a team may have in common.
    #[must_use]
    pub fn controls(&self, job: &Job) -> bool {
        self.is_operator || job.user == self.name || job.spec.run_as.as_ref() != Some(&job.user)
    }

    /// Fills in the users that a submission leaves open. It may name others, such as the user of the agents, but not root.
    fn sign(&self, user: &mut String, spec: &mut Spec) -> Result<(), Refused> {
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

impl Batch {
    /// Checks that the caller may give a command, and completes it with the caller's name.
    pub(crate) fn authorise(&self, caller: &Caller, command: &mut Command) -> Result<(), Refused> {
        let number = match command {
            Command::Submit { user, spec } => return caller.sign(user, spec),
            Command::As { command, .. } => return self.authorise(caller, command),
            // The report has the job's key.
            Command::RecordSteps { .. } => return Ok(()),
            Command::Cancel { job, .. }
            | Command::Hold(job)
            | Command::Release(job)
            | Command::Requeue { job, .. }
            | Command::Update { job, .. }
            | Command::Prioritise { job, .. } => *job,
        };
        match self.view.resolve(number).filter(|(job, _)| !caller.controls(job)) {
            Some((job, _)) => Err(Refused::Forbidden(format!("job {number} belongs to {}", job.user))),
            None => Ok(()),
        }
    }
}
