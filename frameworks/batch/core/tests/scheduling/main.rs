//! The framework in a small cluster: what begins when, and what becomes of it.

mod begins;
mod callers;
mod crashes;
mod dry_runs;
mod ends;
mod events;
mod hostnames;
mod limits;
mod maintenance;
mod permissions;
mod problems;
mod restores;
mod slurm;
mod start_estimates;
mod successors;
mod world;
