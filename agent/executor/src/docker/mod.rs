//! Docker containers as tasks.
//!
//! ```text
//! start ── create ── 404 ── pull ── create ── start      (the good case: create, start)
//!   └─ follow: the engine's log -> SANDBOX/stdout, SANDBOX/stderr, and how far in SANDBOX/.output
//! wait ─── the end of the container, then of its output
//! find ─── a container of an earlier life; its output goes on where it stood
//! ```

mod containerd;
mod create;
mod describe;
mod engine;
mod error;
mod image;
pub mod image_notes;
mod last_output;
mod list;
mod logs;
mod outside_stops;
mod owners;
mod processes;
mod pull;
mod remove;
mod remove_image;
mod shared_namespaces;
mod start;
mod state;
mod stop;
pub(crate) mod tasks;
mod usage;
mod user_name;
mod version;
mod volume_owner;

pub(crate) use create::init::not_started;

pub use create::{SANDBOX, SANDBOX_LABEL};
pub use describe::Description;
pub use engine::{Engine, Settings};
pub use error::Error;
pub use list::{Found, ListedContainer};
pub use remove_image::Removal;
pub use start::{Spec, Started};

pub use logs::{Output, RotatingFile};
pub use state::Exit;
pub use version::{negotiate, without_version};

pub use crate::output::retention::Rotation;
