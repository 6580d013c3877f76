//! What jobs that follow Slurm's conventions have in addition: their settings, variables, file names and host lists.

pub mod hostlist;
mod pattern;
mod settings;
mod step_files;
pub(crate) mod steps;
mod supervisor_config;
mod variables;

pub use pattern::Placeholders;
pub use settings::{CLUSTER, GpuSpread, Inherited, Memory, PARTITION, Slurm, Warning};
pub use step_files::{STEP_FILE, StepFile};
pub use steps::{STEP_TEXT_MAX, STEPS_MAX, StepRecord, StepReport, StepResult};
pub use supervisor_config::{Capacity, EXPORTED, SCRIPT, SCRIPT_JOB, SUPERVISOR_CONFIG, Script, SupervisorConfig};
pub use variables::{SECURED_KEY, STEP_GRACE, STEP_HOSTS, STEP_KEY, SUPERVISED, Variables, is_credential, repeated};
