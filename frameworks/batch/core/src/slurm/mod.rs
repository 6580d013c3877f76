//! What jobs that follow Slurm's conventions have in addition: their settings, variables, file names and host lists.

mod briefing;
pub mod hostlist;
mod pattern;
mod settings;
mod steps;
mod variables;

pub use briefing::{BRIEFING, Briefing, Capacity, EXPORTED, SCRIPT, SCRIPT_JOB, Script};
pub use pattern::Particulars;
pub use settings::{CLUSTER, GpuSpread, Inherited, Memory, PARTITION, Slurm, Warning};
pub use steps::{STEP_TEXT_MAX, STEPS_MAX, StepRecord, StepReport, StepResult};
pub use variables::{SECURED_KEY, STEP_GRACE, STEP_HOSTS, STEP_KEY, SUPERVISED, Variables, is_credential, repeated};
