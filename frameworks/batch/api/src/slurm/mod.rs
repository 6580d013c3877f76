//! What jobs that follow Slurm's conventions have in addition: their settings, variables, file names and host lists.

pub mod hostlist;
mod pattern;
mod settings;
mod steps;
mod supervisor_config;
mod termination;
mod variables;

pub use pattern::Placeholders;
pub use settings::{CLUSTER, GpuSpread, Inherited, Memory, PARTITION, Slurm, Warning};
pub use steps::{STEP_FILE, STEP_TEXT_MAX, STEPS_MAX, StepRecord, StepReport, StepResult};
pub use supervisor_config::{Capacity, EXPORTED, SCRIPT, SCRIPT_JOB, SUPERVISOR_CONFIG, Script, SupervisorConfig};
pub use termination::{Release, ScriptFailure, TerminationReport};
pub use variables::{SECURED_KEY, STEP_GRACE, STEP_HOSTS, STEP_KEY, SUPERVISED, Variables, is_credential, repeated};

/// Makes `mpirun` of Open MPI 4 and 5 start each daemon itself, and stay connected to all of them. It would wait for ever
/// for a detached daemon that fails.
pub const OPEN_MPI_DAEMONS: [(&str, &str); 6] = [
    ("OMPI_MCA_plm_rsh_no_tree_spawn", "1"),
    ("OMPI_MCA_plm_rsh_num_concurrent", "100000"),
    ("OMPI_MCA_orte_leave_session_attached", "1"),
    ("PRTE_MCA_plm_ssh_no_tree_spawn", "1"),
    ("PRTE_MCA_plm_ssh_num_concurrent", "100000"),
    ("PRTE_MCA_prte_leave_session_attached", "1"),
];

/// Makes Intel's `mpirun` start each proxy itself through the job's remote shell, and each rank through its agent's wrapper.
///
/// The wrapper's path differs between agents, and those before version 0.6 have none. Then `env` starts the rank itself.
pub const INTEL_PROXIES: [(&str, &str); 3] = [
    ("I_MPI_GTOOL", "/usr/bin/env -S${PROFFER_RANK_WRAPPER} --:all"),
    ("I_MPI_HYDRA_BOOTSTRAP_AUTOFORK", "0"),
    ("I_MPI_HYDRA_BRANCH_COUNT", "0"),
];
