//! Decides which job starts next, and on which agents.

pub(crate) mod backfill;
mod dry_run;
pub(crate) mod end_times;
pub(crate) mod fair_share;
pub(crate) mod maintenance;
pub(crate) mod nodes;
pub(crate) mod placement;
pub(crate) mod queue;
pub(crate) mod round;
pub(crate) mod start_estimate;
mod timers;
