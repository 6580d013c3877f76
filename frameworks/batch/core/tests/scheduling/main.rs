//! The framework in a small cluster: what begins when, and what becomes of it.

mod accounting;
mod begins;
mod callers;
mod crashes;
mod dry_runs;
mod ends;
mod events;
mod hostnames;
mod limits;
mod mail;
mod maintenance;
mod nodes;
mod order;
mod permissions;
mod pilots;
mod policies;
mod preemption;
mod problems;
mod reservations;
mod restores;
mod slurm;
mod start_estimates;
mod successors;
mod updates;
mod usage_limits;
mod world;
