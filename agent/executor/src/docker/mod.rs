//! Docker containers as tasks.
//!
//! ```text
//! start ── create ── 404 ── pull ── create ── start      (the good case: create, start)
//!   └─ follow: the engine's log -> SANDBOX/stdout, SANDBOX/stderr, and how far in SANDBOX/.output
//! wait ─── the end of the container, then of its output
//! find ─── a container of an earlier life; its output goes on where it stood
//! ```

mod brand;
mod cgroup;
mod confinement;
mod creation;
mod credentials;
mod ending;
mod engine;
mod error;
mod finding;
mod first_process;
mod follow;
mod gpus;
mod joining;
mod logins;
mod logs;
mod options;
mod pull;
mod seccomp;
mod shutdown;
mod stamp;
mod usage;
mod user;

pub use brand::agree;
pub use creation::{SANDBOX, SANDBOX_LABEL};
pub use ending::Exit;
pub use engine::{Engine, Settings, Spec, Started};
pub use error::Error;
pub use finding::{Contained, Found};
pub(crate) use first_process::not_started;
pub(crate) use logs::RECORD;
pub use logs::{Output, RotatingFile};
pub(crate) use user::owner;

pub use crate::kept::Rotation;
