//! The framework in a small cluster: what begins when, and what becomes of it.

mod begins;
mod callers;
mod crashes;
mod ends;
mod events;
mod forecasts;
mod hostnames;
mod limits;
mod maintenance;
mod permissions;
mod problems;
mod rehearsing;
mod restores;
mod slurm;
mod successors;
mod world;
