//! The ids of jobs, and what clients learn about a job.

pub(crate) mod counts;
pub(crate) mod detail;
pub(crate) mod end;
pub(crate) mod ids;
pub(crate) mod progress;
pub(crate) mod start_estimate;
pub(crate) mod usage;

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde gives a reference")]
const fn is_zero(count: &u32) -> bool {
    *count == 0
}
