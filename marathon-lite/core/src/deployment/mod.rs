//! Deployments: how what runs becomes what is wanted.
//!
//! ```text
//!   original, target ──► plan ──► Deployment ──► decide (stop | scale | replace) ──► kills, launches
//!                                     ▲                        │
//!                                     └──────── record ◄───────┘    is_done ──► advance
//! ```
//!
//! Decisions look at what is, not at what happened: asked again in the same situation, whoever asks gets the same answer,
//! so a leader change in the middle of a step changes nothing.

mod actions;
mod describe;
mod ended;
#[cfg(test)]
mod fixtures;
mod note;
mod plan;
mod progress;
mod stored;

pub use actions::canary::Canary;
pub use actions::decide::ReleaseState;
pub use actions::decision::{Decision, Kill, Outcome};
pub use actions::instance_view::InstanceView;
pub use actions::make_room::Room;
pub use actions::replace::{Replace, replace};
pub use actions::scale::{Scale, scale};
pub use actions::stop::stop;
pub use describe::difference::{changed_fields, listed};
pub use describe::outline::{Described, Outline};
pub use describe::render::render_steps;
pub use ended::{Ended, Successor};
pub use note::Note;
pub use plan::lock::Lock;
pub use plan::planner::plan;
pub use plan::revert::revert;
pub use plan::{Action, ActionKind, Deployment, DeploymentId, Step};
pub use progress::{OpenAction, Overdue, Progress};
pub(crate) use stored::{Unrecoverable, Versions, recover};

#[cfg(test)]
mod tests;
