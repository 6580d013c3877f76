//! Translates between typed fields and their old forms. An old form is the label, environment variable or text in which
//! earlier releases stored the same value.
//!
//! Messages and journals carry both the typed field and the old label or variable. The SDK's `TaskInfo` has only the
//! labels and variables. New features get only a typed field.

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
