//! Builds the listings of Slurm's commands from the jobs.

mod describe;
mod select;
mod selection;
mod state;

pub use select::TooManyRows;
pub use selection::admits_job;
