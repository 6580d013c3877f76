//! The releases of one app or pod, as a state machine.
//!
//! A release is a change of more than the number of instances, and is named by its `lastConfigChangeAt`.
//! `docs/internals/releases.md` draws the states, and gives the rules with their reasons.
//!
//! **Architecture invariant:** this module knows nothing of the scheduler. The scheduler hands it facts, and follows its
//! verdicts. Only `machine.rs` changes a state, and `stored.rs` reads one.

mod machine;
mod observation;
mod stored;
mod trial;
mod verdicts;
mod way_back;

pub(crate) use machine::{Cause, Deployed, Start};
pub use machine::{Failure, Releases};
pub(crate) use observation::{CrashLoop, Instances, Migrations, Observation, Outage, Rollout, Runs};
pub(crate) use stored::{Record, Situation};
pub(crate) use way_back::{Obstacle, Surroundings, release_for_volume};
