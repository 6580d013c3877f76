//! Decides how the tasks of a step find each other, and notices when Open MPI needed more.

use super::Step;
use crate::{Error, mpi::search::Search, protocol::messages::Mpi};
use batch_api::policy::MpiDefault;
use std::path::{Path, PathBuf};

/// What Open MPI 5 prints in a step that has only PMI. It then runs each task as a program with a single rank.
pub(crate) const NO_PMIX_WARNING: &str = "No PMIx server was reachable";

/// What Open MPI 4 and 5 print in a step without PMIx. They leave no other trace, and their advice is to rebuild them.
const COMPLAINTS: [&str; 2] = ["direct launched using \"srun\"", NO_PMIX_WARNING];

/// The remedy for these complaints.
pub(super) const PMIX_HINT: &str = "the program uses Open MPI, but this step did not provide PMIx. Run it with \
    `srun --mpi=pmix`, and with Open MPI's mpirun in PATH. Operators can set mpi_default = \"pmix\" in the job policy";

/// What a step provides for MPI.
#[derive(Debug)]
pub(super) enum MpiSupport {
    None,
    Pmi,
    /// PMIx from this `mpirun`, for a program that is known to need it.
    OpenMpi(PathBuf),
    /// The same only because of the cluster's default. The program may not use MPI at all.
    PmixByDefault(PathBuf),
}

impl MpiSupport {
    /// Follows the program's libraries and `--mpi`, and otherwise the cluster's default.
    pub(super) fn choose(step: &Step) -> Result<Self, Error> {
        if step.mpi == Some(Mpi::None) {
            return Ok(Self::None);
        }
        let command = step.commands.first().unwrap_or(&step.command);
        let search = Search { command, variables: &step.variables, directory: Path::new(&step.directory) };
        let is_parallel = step.request.tasks > 1;
        if let Some(library) = search.library(is_parallel && step.mpi != Some(Mpi::Pmi)) {
            let why = || format!("the program uses {}, but Open MPI's mpirun is not in PATH", library.display());
            return search.launcher(Some(&library)).map(Self::OpenMpi).ok_or_else(|| Error::Usage(why()));
        }
        match step.mpi {
            Some(Mpi::Pmix) => match search.launcher(None) {
                Some(launcher) => Ok(Self::OpenMpi(launcher)),
                None if is_parallel => Err(Error::Usage(
                    "--mpi=pmix needs Open MPI's mpirun in PATH; for MPICH, use --mpi=pmi2".to_owned(),
                )),
                None => Ok(Self::Pmi),
            },
            // The children of a single task, such as a shell or a workflow engine, are no ranks.
            None if step.terminal || !is_parallel => Ok(Self::None),
            None if step.variable(MpiDefault::VARIABLE) == MpiDefault::Pmix.name() => {
                Ok(search.launcher(None).map_or(Self::Pmi, Self::PmixByDefault))
            }
            _ => Ok(Self::Pmi),
        }
    }

    pub(super) const fn protocol(&self) -> Mpi {
        match self {
            Self::None => Mpi::None,
            Self::Pmi => Mpi::Pmi,
            Self::OpenMpi(_) | Self::PmixByDefault(_) => Mpi::Pmix,
        }
    }

    /// The `mpirun` that serves PMIx.
    pub(super) fn launcher(&self) -> Option<&Path> {
        match self {
            Self::None | Self::Pmi => None,
            Self::OpenMpi(launcher) | Self::PmixByDefault(launcher) => Some(launcher),
        }
    }

    /// Whether this error output of a task says that the step should have provided PMIx.
    pub(super) fn lacks_pmix(&self, errors: &[u8]) -> bool {
        let text = String::from_utf8_lossy(errors);
        self.launcher().is_none() && COMPLAINTS.iter().any(|complaint| text.contains(complaint))
    }

    /// Whether this error output of a task says that Open MPI goes on without the other tasks.
    pub(super) fn runs_singletons(&self, errors: &[u8]) -> bool {
        matches!(self, Self::Pmi) && String::from_utf8_lossy(errors).contains(NO_PMIX_WARNING)
    }
}
