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

mod canary;
mod decide;
mod decision;
mod difference;
mod ended;
mod instance_view;
mod layers;
mod lock;
mod outline;
mod plan;
mod planner;
mod progress;
mod render;
mod replace;
mod revert;
mod room;
mod run_spec;
mod scale;
#[cfg(test)]
mod small_world;
mod stop;
mod stored;

pub use canary::Canary;
pub use decision::{Decision, Kill, Outcome};
pub use difference::{changed_fields, listed};
pub use ended::{Ended, Successor};
pub use instance_view::InstanceView;
pub use lock::Lock;
pub use outline::{Described, Outline};
pub use plan::{Action, ActionKind, Deployment, DeploymentId, Step};
pub use planner::plan;
pub use progress::{OpenAction, Overdue, Progress};
pub use render::render_steps;
pub use replace::{Replace, replace};
pub use revert::revert;
pub use room::Room;
pub use scale::{Scale, scale};
pub use stop::stop;
pub(crate) use stored::{Unrecoverable, Versions, recover};

#[cfg(test)]
mod tests;
