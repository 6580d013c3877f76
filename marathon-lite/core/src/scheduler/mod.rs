//! The whole of marathon-lite as one function of state, time and input: [`Marathon`].
//!
//! ```text
//!   Input ──► command ──► edit ──► deploy ─────┐
//!         ──► status_updates ──► transitions ──┼──► dirty apps ──► converge ──► kills, launch queue
//!         ──► offers ◄── launch queue          │                    │
//!         ──► tick ────────────────────────────┘◄── advance ◄───────┘
//!                                 outbox ──► Commit, then what waits for it
//! ```

mod config;
mod deployments;
mod dry_run;
mod effect;
mod explain;
mod failover;
mod ids;
mod input;
mod instances;
mod marathon;
mod master;
mod releases;
mod requests;
mod scaling;
mod stored;
mod view;
mod volumes;

pub use crate::{launch::Unavailable, problems::Restore};
pub use config::{Config, SecretStore, VERSIONS_KEPT};
pub use dry_run::{DryRun, Placement};
pub use effect::{Answer, Body, Refused};
pub use explain::Explanation;
pub use input::{Command, Edit, Force, Input, RequestId};
pub use marathon::Marathon;
pub use releases::Objection;
pub use requests::authorise::{deploys, deploys_within, holds_secrets, reports_traffic};
pub use requests::secrets::{SecretChange, value_stored_under};
pub use requests::targets::Named;
pub(crate) use scaling::every_agent::replaced;
pub use scaling::{MOVES_MAX, Move, Moves, Rebalancing, Traffic};
pub use view::View;
pub(crate) use volumes::warning_time;
pub use volumes::{Replaced, VolumeCommand, VolumeRow};
