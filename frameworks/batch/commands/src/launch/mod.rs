//! The commands that start work.

mod allocation;
mod multi_prog;
mod salloc;
mod sbatch;
mod sbcast;
mod srun;
mod step_request;

pub(crate) use salloc::salloc;
pub(crate) use sbatch::sbatch;
pub(crate) use sbcast::sbcast;
pub(crate) use srun::srun;
