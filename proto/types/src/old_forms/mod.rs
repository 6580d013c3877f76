//! Translates between typed fields and their old forms.
//!
//! Earlier releases had no typed fields for some values, and put them into a label, an environment variable or a text
//! message. That is the field's *old form*. For example, the old form of `TaskOptions::owner` is the label
//! `proffer.owner`.
//!
//! Protocol messages and the agents' journals carry both forms, so that earlier releases can read them. The SDK's own
//! `TaskInfo` type has only the old forms. A new feature gets only a typed field.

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
