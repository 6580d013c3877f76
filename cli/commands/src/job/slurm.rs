//! `proffer slurm`.

use crate::output;
use anyhow::{Context, Result};
use batch_commands::Import;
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
    /// Convert a slurm.conf and print it as a policy file. Standard error lists the settings that are left out.
    Import {
        /// The slurm.conf. The files that it includes are read too.
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
}

pub(crate) fn run(action: Action) -> Result<ExitCode> {
    match action {
        Action::Link { directory } => output::text(&link(&directory)?)?,
        Action::Import { file } => import(&file)?,
    }
    Ok(ExitCode::SUCCESS)
}

fn import(file: &Path) -> Result<()> {
    let Import { policy, left_out } = batch_commands::import(file)?;
    for line in left_out {
        eprintln!("left out: {}", line.replace(char::is_control, " "));
    }
    Ok(output::raw(toml::to_string(&policy)?.trim_end())?)
}

/// Creates the links, and returns the shell's command that puts them into `PATH`.
pub fn link(directory: &Path) -> Result<String> {
    let directory = std::path::absolute(directory)?;
    let program = std::env::current_exe()?;
    batch_steps::symlinks::create(&directory, &program)
        .with_context(|| format!("cannot create links in {}", directory.display()))?;
    Ok(format!("export PATH={}:\"$PATH\"", shlex::try_quote(&directory.to_string_lossy())?))
}
