//! The whole of marathon-lite as one function of state, time and input: [`Marathon`].
//!
//! ```text
//!   Input ──► command ──► edit ──► deploy ─┐
//!         ──► reports ──► follow ──────────┼──► dirty apps ──► tend ──► kills, launch queue
//!         ──► offers ◄── launch queue      │                    │
//!         ──► tick ────────────────────────┘◄── advance ◄───────┘
//!                                 outbox ──► Commit, then what waits for it
//! ```

mod apply;
mod authorise;
mod command;
mod config;
mod dependencies;
mod deploy;
mod doubles;
mod drain;
mod edit;
mod effect;
mod ended;
mod explain;
mod follow;
mod homes;
mod ids;
mod input;
mod marathon;
mod named;
mod offers;
mod recover;
mod rehearsal;
mod reports;
mod restore;
mod root;
mod runs;
mod stored;
mod subscription;
mod tend;
mod unheard;
mod vacancies;
mod view;

pub use crate::{launch::Unavailable, problems::Restore};
pub use authorise::deploys;
pub use config::{Config, SecretStore, VERSIONS_KEPT};
pub use effect::{Answer, Body, Refused};
pub use explain::Explanation;
pub use input::{Command, Edit, Input, RequestId};
pub use marathon::Marathon;
pub use named::Named;
pub use recover::Unreadable;
pub use rehearsal::{Placement, Rehearsal};
pub use view::View;
