//! The simulator repeats its runs, finds planted faults and follows scripts.

mod broken_agents;
mod determinism;
mod job_results;
mod named;
mod restores;
mod sabotage;
mod scripts;
mod sharing;
