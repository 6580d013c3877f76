//! How Slurm's commands fail.

use crate::{
    Refusal,
    outage::{Call, Outage, Report},
};
use std::io::{self, Write};

/// Why a command ends early.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// An option is wrong. `sbatch`, `srun` and `salloc` exit with 255 for this.
    #[error("{0}")]
    Usage(String),
    /// A part of the cluster is away.
    #[error(transparent)]
    Outage(Outage),
    /// Anything else, with exit code 1.
    #[error("{0}")]
    Other(String),
    /// The command has said all that it has to say, and exits with this code.
    #[error("exit code {0}")]
    Exit(i32),
}

impl Failure {
    /// The framework has kept the key of a job to itself.
    pub(crate) fn denied(job: impl std::fmt::Display) -> Self {
        Self::Other(format!("Access/permission denied: job {job} belongs to another user"))
    }

    /// A closed pipe is no success while the command's work is still to be done.
    pub(crate) fn before_the_work(self) -> Self {
        if matches!(self, Self::Exit(0)) { Self::Exit(141) } else { self }
    }

    /// Names the call of Slurm's command, whose words are printed if this is an outage.
    pub(crate) fn during(self, call: Call) -> Self {
        match self {
            Self::Outage(outage) => Self::Outage(outage.during(call)),
            other => other,
        }
    }

    /// An outage, or else the framework's refusal after Slurm's words for it.
    pub(crate) fn of_refusal(words: &str, refusal: &Refusal) -> Self {
        Outage::of(refusal).map_or_else(|| Self::Other(format!("{words}: {refusal}")), Self::Outage)
    }

    /// Prints the message as Slurm's command of this name does, and returns the exit code.
    pub(crate) fn report(self, command: &str) -> i32 {
        let Report { text, exit_code } = match self {
            Self::Exit(code) => return code,
            Self::Outage(outage) => outage.report(command),
            Self::Usage(why) => Report { text: format!("{command}: error: {why}\n"), exit_code: 255 },
            Self::Other(why) => Report { text: format!("{command}: error: {why}\n"), exit_code: 1 },
        };
        // A refusal may quote the texts of other users.
        let _ = io::stderr().write_all(proffer_client::printable::lines(&text).as_bytes());
        exit_code
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        // The reader has seen enough.
        if error.kind() == io::ErrorKind::BrokenPipe { Self::Exit(0) } else { Self::Other(error.to_string()) }
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        Outage::of(&refusal).map_or_else(|| Self::Other(refusal.to_string()), Self::Outage)
    }
}

impl From<batch_steps::Error> for Failure {
    fn from(error: batch_steps::Error) -> Self {
        match error {
            batch_steps::Error::Here { source, .. } if source.kind() == io::ErrorKind::BrokenPipe => Self::Exit(141),
            error => Self::Other(proffer_client::exit::chain(&error)),
        }
    }
}

/// Writes to standard output.
pub(crate) fn print(text: &str) -> Result<(), Failure> {
    let mut output = io::stdout().lock();
    Ok(output.write_all(text.as_bytes()).and_then(|()| output.flush())?)
}
