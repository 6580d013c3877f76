//! Tests of the launch queue as a whole.

mod explaining;
mod indexes;
mod matching;
mod placing;
mod properties;
mod strategies;
mod task_info;
mod waiting;
pub(super) mod world;
