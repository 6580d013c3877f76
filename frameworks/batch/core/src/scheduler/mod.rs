//! Decides which job starts next, and on which agents.

pub(crate) mod aging;
pub(crate) mod backfill;
pub(crate) mod charges;
pub(crate) mod counts;
mod dry_run;
mod eligible;
pub(crate) mod end_times;
mod enqueue;
pub(crate) mod fair_share;
pub(crate) mod kept_room;
pub(crate) mod limits;
pub(crate) mod maintenance;
pub(crate) mod nodes;
mod offers;
pub(crate) mod order;
pub mod pilots;
pub(crate) mod placement;
pub(crate) mod preemption;
mod preemption_plan;
pub(crate) mod queue;
mod reserve;
pub(crate) mod round;
mod set_aside;
mod share_tree;
pub(crate) mod size;
pub(crate) mod start_estimate;
mod timers;
