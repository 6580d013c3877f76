//! What Slurm's commands print, and how they exit, when the cluster is away.
//!
//! Tools tell an outage from an ended job by Slurm's words. JupyterHub, for example, drops a notebook after any other
//! error of `squeue`. So [`Outage::report`] starts with those words, and the real cause follows on its own line.

use crate::Refusal;

/// Slurm's error for a request that has not reached the controller.
const NO_CONTACT: &str = "Unable to contact slurm controller (connect failure)";

/// Slurm's error for a request that the controller may have carried out.
const NO_ANSWER: &str = "Socket timed out on send/recv operation";

/// Slurm 22.05 prints this for some calls, whatever the outage is.
const UNEXPECTED: &str = "Unexpected message received";

/// The first line of Slurm's commands that cannot reach `slurmdbd`.
const NO_DATABASE: &str = "error: slurm_persist_conn_open_without_init: failed to open persistent connection to \
    host:proffer: Connection refused";

/// The request that Slurm's command would have sent. Slurm's words depend on it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Call {
    Submit,
    Test,
    AllocateForStep,
    Allocate,
    ConfirmAllocation(String),
    LoadJobs,
    LoadSteps,
    LoadNodes,
    /// That of `sinfo`, which words it differently from `scontrol`.
    ListPartitions,
    LoadPartitions,
    LoadReservations,
    LoadLicenses,
    LoadConfiguration,
    LoadScript,
    Ping,
    MeasureSteps(String),
    Cancel(String),
    /// A hold or a release.
    Hold(String),
    ChangeJob(String),
    Update,
    CreatePartition,
    CreateReservation,
    /// It has the name of Slurm's function and the argument of `scontrol delete`.
    Delete(String),
    Shares,
    Priorities,
    Statistics,
    Records,
    Reports,
    Associations,
}

impl Call {
    /// The call of a command that names no other.
    fn usual(command: &str) -> Self {
        match command {
            "sbatch" => Self::Submit,
            "srun" => Self::AllocateForStep,
            "salloc" => Self::Allocate,
            "sinfo" => Self::ListPartitions,
            "sshare" => Self::Shares,
            "sprio" => Self::Priorities,
            "sdiag" => Self::Statistics,
            "sacct" | "seff" => Self::Records,
            "sreport" => Self::Reports,
            "sacctmgr" => Self::Associations,
            _ => Self::LoadJobs,
        }
    }

    /// The lines that Slurm 22.05 prints if this call fails with this error.
    fn words(&self, command: &str, error: &str) -> String {
        match self {
            Self::Submit => format!("{command}: error: Batch job submission failed: {error}"),
            Self::Test => format!("allocation failure: {error}"),
            Self::AllocateForStep => format!("{command}: error: Unable to allocate resources: {error}"),
            Self::Allocate => format!("{command}: error: Job submit/allocate failed: {error}"),
            Self::ConfirmAllocation(job) => {
                format!("{command}: error: Unable to confirm allocation for job {job}: {error}")
            }
            Self::LoadJobs => format!("slurm_load_jobs error: {error}"),
            Self::LoadSteps => format!("slurm_get_job_steps error: {error}"),
            Self::LoadNodes => format!("slurm_load_node error: {error}"),
            Self::ListPartitions => format!("slurm_load_partitions: {error}"),
            Self::LoadPartitions => format!("slurm_load_partitions error: {error}"),
            Self::LoadReservations => format!("slurm_load_reservations error: {error}"),
            Self::LoadLicenses => format!("slurm_load_license error: {error}"),
            Self::LoadConfiguration => format!("slurm_load_ctl_conf error: {error}"),
            Self::LoadScript => format!("job script retrieval failed: {error}"),
            // Slurm only reports the controller's state, on standard output.
            Self::Ping => String::new(),
            Self::MeasureSteps(job) => format!("{command}: error: couldn't get steps for job {job}"),
            Self::Cancel(job) => format!("{command}: error: Kill job error on job id {job}: {error}"),
            Self::Hold(job) => format!("{UNEXPECTED} for job {job}\nslurm_suspend error: {UNEXPECTED}"),
            Self::ChangeJob(job) => format!("{UNEXPECTED} for job {job}"),
            Self::Update => format!("slurm_update error: {error}"),
            Self::CreatePartition => format!("Error creating the partition: {error}"),
            Self::CreateReservation => format!("Error creating the reservation: {UNEXPECTED}"),
            Self::Delete(what) => format!("{what}: {error}"),
            Self::Shares => format!("Couldn't get shares from controller: {error}"),
            Self::Priorities => format!("Couldn't get priority factors from controller: {error}"),
            Self::Statistics => format!("slurm_get_statistics: {error}"),
            Self::Records => format!(
                "{command}: {NO_DATABASE}\n{command}: error: Problem talking to the database: Connection refused"
            ),
            Self::Reports => format!(
                "{command}: {NO_DATABASE}\n{command}: fatal: Problem connecting to the database: Connection refused"
            ),
            Self::Associations => format!("{command}: {NO_DATABASE}"),
        }
    }

    /// Slurm's exit code, except that it is never 0.
    const fn exit_code(&self, kind: Kind) -> i32 {
        match (self, kind) {
            // `scancel` exits with the low byte of the error's number.
            (Self::Cancel(_), Kind::Unreachable) => 8,
            (Self::Cancel(_), Kind::Unanswered) => 140,
            (Self::Shares | Self::Priorities | Self::Statistics, _) => 255,
            _ => 1,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// No server could take the request.
    Unreachable,
    /// The request was sent, and its result is unknown.
    Unanswered,
}

/// A failure that says nothing about the job or the request, because a part of the cluster is away.
#[derive(Debug, thiserror::Error)]
#[error("{cause}")]
pub struct Outage {
    kind: Kind,
    /// None stands for the command's usual call.
    call: Option<Call>,
    cause: String,
}

/// What a command prints to standard error, and its exit code.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) text: String,
    pub(crate) exit_code: i32,
}

impl Outage {
    /// None if the framework has answered the request.
    pub(crate) fn of(refusal: &Refusal) -> Option<Self> {
        let kind = match refusal {
            Refusal::Broken(_) => Kind::Unanswered,
            _ if refusal.is_passing() => Kind::Unreachable,
            _ => return None,
        };
        Some(Self { kind, call: None, cause: refusal.to_string() })
    }

    /// Names the call that has failed.
    pub(crate) fn during(self, call: Call) -> Self {
        Self { call: Some(call), ..self }
    }

    pub(crate) fn report(self, command: &str) -> Report {
        let call = self.call.unwrap_or_else(|| Call::usual(command));
        let error = match self.kind {
            Kind::Unreachable => NO_CONTACT,
            Kind::Unanswered => NO_ANSWER,
        };
        let text = format!("{}\n{command}: error: {}\n", call.words(command, error), self.cause);
        Report { text: text.trim_start().to_owned(), exit_code: call.exit_code(self.kind) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::refusal_code::RefusalCode;

    fn refused(status: u16) -> Refusal {
        Refusal::new(RefusalCode::from_status(status, false), "the cause")
    }

    #[test]
    fn squeue_begins_with_the_words_that_jupyterhub_looks_for() {
        let unreachable = Refusal::Unreachable { addresses: "control:8081".to_owned(), why: "timed out".to_owned() };
        for (refusal, words) in [
            (unreachable, "Unable to contact slurm controller (connect failure)"),
            (refused(503), "Unable to contact slurm controller (connect failure)"),
            (refused(429), "Unable to contact slurm controller (connect failure)"),
            (Refusal::Broken("reset".to_owned()), "Socket timed out on send/recv operation"),
        ] {
            let text = format!("slurm_load_jobs error: {words}\nsqueue: error: {refusal}\n");
            assert_eq!(Outage::of(&refusal).unwrap().report("squeue"), Report { text, exit_code: 1 });
        }
    }

    #[test]
    fn an_answer_of_the_framework_is_no_outage() {
        for status in [400, 401, 403, 404, 409, 500] {
            assert!(Outage::of(&refused(status)).is_none(), "{status}");
        }
    }
}
