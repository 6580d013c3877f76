//! Slurm's commands, and the parts of them that `proffer job` uses too.
//!
//! - `options` reads the options of `sbatch`, `srun`, `salloc`, `#SBATCH` lines and `proffer job submit` from one table.
//! - `submission` turns them into a job.
//! - `launch` has `sbatch`, `srun`, `salloc` and `sbcast`.
//! - `report` has the commands that list jobs and agents, and `control` has `scancel`, `scontrol` and `sacctmgr`.
//! - `outage` has Slurm's words and exit codes for a cluster that is away.
//! - `policy` reads Slurm's settings into the policy, and `import` converts a whole `slurm.conf`.

mod client;
mod control;
mod failure;
mod import;
mod launch;
mod options;
mod outage;
mod pending_reasons;
mod policy;
mod report;
mod submission;

pub use client::{BatchClient, BatchOption, Refusal};
pub use failure::Failure;
pub use import::{Import, import};
pub use options::{JobOptions, OptionName, values::Mebibytes};
pub use pending_reasons::with_reasons;
pub use report::users::own_names;
pub use submission::Submission;

use batch_steps::symlinks::{COMMANDS, REMOTE_SHELL};
use std::{ffi::OsString, path::Path, process::ExitCode};

/// The version of Slurm whose commands these follow. Tools choose their options by it.
const SLURM_VERSION: &str = "22.05.8";

/// Runs the command that this program was called as. Returns none if that is none of Slurm's.
#[must_use]
pub fn run_as_called(arguments: &[OsString]) -> Option<ExitCode> {
    let called = Path::new(arguments.first()?).file_name()?;
    let name = COMMANDS.into_iter().chain([REMOTE_SHELL]).find(|name| *name == called)?;
    let code = run(name, &arguments[1..]).unwrap_or_else(|failure| failure.report(name));
    Some(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}

fn run(name: &str, arguments: &[OsString]) -> Result<i32, Failure> {
    let text = |word: &OsString| {
        word.clone().into_string().map_err(|word| Failure::Usage(format!("{word:?} is not valid UTF-8")))
    };
    let arguments: Vec<String> = arguments.iter().map(text).collect::<Result<_, _>>()?;
    if arguments.first().is_some_and(|first| first == "--version" || first == "-V") {
        return failure::print(&format!("slurm {SLURM_VERSION}\n")).map(|()| 0);
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(Box::pin(dispatch(name, &arguments)))
}

async fn dispatch(name: &str, arguments: &[String]) -> Result<i32, Failure> {
    match name {
        "sbatch" => launch::sbatch(arguments).await,
        "srun" => launch::srun(arguments).await,
        "salloc" => launch::salloc(arguments).await,
        "sbcast" => launch::sbcast(arguments).await,
        "squeue" => report::squeue(arguments).await,
        "sacct" => report::sacct(arguments).await,
        "sinfo" => report::sinfo(arguments).await,
        "sstat" => report::sstat(arguments).await,
        "seff" => report::seff(arguments).await,
        "sreport" => report::sreport::sreport(arguments).await,
        "sshare" => report::sshare(arguments).await,
        "sprio" => report::sprio(arguments).await,
        "sdiag" => report::sdiag(arguments).await,
        "sacctmgr" => control::sacctmgr(arguments).await,
        "scancel" => control::scancel(arguments).await,
        "scontrol" => control::scontrol(arguments).await,
        _ => Ok(batch_steps::shell(arguments).await?),
    }
}
