//! The machine that runs the tasks: its users, processes, limits, GPUs and files.

pub mod account_files;
pub mod file_mounts;
pub mod gpus;
pub mod oom_score;
pub mod private_tmp;
pub(crate) mod processes;
pub mod procfs;
pub(crate) mod recent_users;
pub mod resolver;
pub mod rlimits;
pub mod safe_path;
pub mod umask;
pub mod unix_ids;
pub mod users;
