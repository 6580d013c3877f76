//! `proffer slurm`.

use crate::output;
use anyhow::{Context, Result};
use clap::Subcommand;
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

/// What `slurm` does.
#[derive(Debug, Subcommand)]
pub(crate) enum Action {
    /// Create sbatch, srun, squeue and Slurm's other commands as links to this program, and print a command that adds
    /// them to PATH.
    Link {
        /// Directory for the links. It is created if it is missing.
        #[arg(value_name = "DIR")]
        directory: PathBuf,
    },
}

pub(crate) fn run(Action::Link { directory }: Action) -> Result<ExitCode> {
    output::text(&link(&directory)?)?;
    Ok(ExitCode::SUCCESS)
}

/// Creates the links, and returns the shell's command that puts them into `PATH`.
pub(crate) fn link(directory: &Path) -> Result<String> {
    let (directory, program) = (std::path::absolute(directory)?, std::env::current_exe()?);
    batch_steps::symlinks::create(&directory, &program)
        .with_context(|| format!("cannot create links in {}", directory.display()))?;
    Ok(format!("export PATH={}:\"$PATH\"", shlex::try_quote(&directory.to_string_lossy())?))
}
