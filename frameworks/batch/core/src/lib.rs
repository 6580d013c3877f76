//! Batch jobs as one function of state, time and input: [`Batch`].
//!
//! ```text
//!   command ──► jobs ──► queue ──┐
//!   updates ──► attempts ────────┼──► round ──► placing, reservation ──► launches
//!   offers ───► nodes ───────────┘
//!                        outbox ──► commit, then what waits for it
//! ```
//!
//! A [`Job`] is run once, or once for each index of its array; each such [`Element`] has one task or many, which start
//! together or not at all. Whoever waits at the head of the queue has a place and a time reserved, and others may go before
//! only if that delays nobody (backfill).
//!
//! **Architecture invariant:** persist before act. A launch, a kill, an acknowledgement and an answer name the commit that
//! they rest on; the last word on a task is acknowledged only once what it means for the job is stored.

mod attempts;
mod batch;
mod caller;
mod change;
mod commands;
mod consumed;
mod effect;
mod element;
mod events;
mod explain;
mod forecast;
mod forget;
mod holds;
mod hostnames;
mod ids;
mod input;
mod job;
mod launching;
pub mod listing;
mod maintenance;
mod nodes;
mod numbers;
mod permissions;
mod placing;
mod problems;
mod progress;
mod queue;
mod recognition;
mod recover;
mod rehearsal;
mod releases;
mod reports;
mod reservation;
mod restore;
mod round;
mod shares;
mod shown;
pub mod slurm;
pub mod spec;
mod stored;
mod succession;
mod summary;
mod tasks;
mod times;
mod update;
mod waiting;

pub use batch::{Batch, Config, DeriveKey, View};
pub use caller::{ANONYMOUS, Caller, UnixUser};
pub use consumed::Consumed;
pub use effect::{Answer, Body, Refused};
pub use element::{Element, End, Ending, Outcome, Phase, Rank};
pub use events::Event;
pub use forecast::{Forecast, FreeAgent};
pub use ids::{ElementId, JobId, RankId};
pub use input::{Command, Input, RequestId};
pub use job::{Cancelled, Job, Requested, Tally};
pub use permissions::owner;
pub use problems::{Cluster, Examiner, Findings};
pub use progress::{Progress, Submitted};
pub use recognition::Recognition;
pub use recover::Unreadable;
pub use restore::{Evidence, Restore, RestoreCheck, SeenTask};
pub use shares::Share;
pub use shown::{JobDetail, ShownJob, ShownRun, ShownTask};
pub use spec::{Spec, Starts};
pub use update::Update;
