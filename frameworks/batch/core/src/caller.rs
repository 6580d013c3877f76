//! Who asks, and what they may do.

use crate::{Batch, Command, Job, Refused, Spec};
use serde::{Deserialize, Serialize};

/// The owner of jobs whose submitter names no user.
pub const ANONYMOUS: &str = "anonymous";

/// A user whom the operating system has identified.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caller {
    /// The user's name, or the id as text if it has none.
    pub name: String,
    /// The user's id.
    pub uid: u32,
    /// Whether the user may act for all others.
    pub is_operator: bool,
}

impl Caller {
    /// Whether the caller may change a job, start steps in it, and read its environment.
    #[must_use]
    pub fn controls(&self, job: &Job) -> bool {
        // A job's own processes run as `run_as`, and may requeue or cancel it.
        self.is_operator || job.user == self.name || job.spec.run_as.as_ref() == Some(&self.name)
    }

    /// Fills in the users that a submission leaves open, and checks those that it names.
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
        // The user of a container may be one of its image.
        let on_agents = spec.run_as.as_ref().filter(|_| spec.docker.is_none());
        match [Some(&*user), on_agents].into_iter().flatten().find(|named| **named != self.name) {
            Some(other) => {
                Err(Refused::Forbidden(format!("{} cannot submit a job as {other}; only root can", self.name)))
            }
            None => Ok(()),
        }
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
