//! Translates between typed values and their old forms: the labels, variables and texts of earlier releases.
//!
//! Messages and journals carry the old forms next to the fields, and the SDK's `TaskInfo` has only the old forms.
//! New features get no old form.

mod control;
mod form;
mod status;
mod task;

pub use control::{control_text, parse_control};
pub use form::Contradiction;
pub use status::{merge_node_failure, merge_usage};
pub use task::{
    REDIRECTION_COMMENT, SUPERVISOR_LINE, add_labels, add_variables, job_start, keep_output_mib, limits, merge,
    private_ipc, take, weight,
};
