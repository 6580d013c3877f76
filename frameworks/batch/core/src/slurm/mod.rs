//! What the core does for jobs that follow Slurm's conventions: their variables, output files and steps.

mod output_files;
mod step_files;
pub(crate) mod steps;
mod variables;

pub use step_files::StepFile;
