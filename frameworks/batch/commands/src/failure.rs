//! How Slurm's commands fail.

use crate::Refusal;
use std::io::{self, Write};

/// Why a command ends early.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// An option is wrong. `sbatch`, `srun` and `salloc` exit with 255 for this.
    #[error("{0}")]
    Usage(String),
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

    /// Prints the message as Slurm's command of this name does, and returns the exit code.
    pub(crate) fn report(self, command: &str) -> i32 {
        if let Self::Exit(code) = self {
            return code;
        }
        // A refusal may quote the texts of other users.
        let message = format!("{command}: error: {self}\n");
        let _ = io::stderr().write_all(proffer_client::printable::lines(&message).as_bytes());
        if matches!(self, Self::Usage(_)) { 255 } else { 1 }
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
        Self::Other(refusal.to_string())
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
