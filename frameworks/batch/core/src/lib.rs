//! Batch jobs as one function of state, time and input: [`Batch`].
//!
//! ```text
//!   command ──► jobs ──► queue ──┐
//!   updates ──► attempts ────────┼──► round ──► placement, backfill ──► launches
//!   offers ───► nodes ───────────┘
//!                        outbox ──► commit, then what waits for it
//! ```
//!
//! A [`Job`] is run once, or once for each index of its array; each such [`Element`] has one task or many, which start
//! together or not at all. Whoever waits at the head of the queue has a place and a time reserved, and others may go before
//! only if that delays nobody (backfill).
//!
//! **Architecture invariant:** persist before act. A launch, a kill, an acknowledgement and an answer name the commit that
//! they rest on; the terminal update of a task is acknowledged only once what it means for the job is stored.

/// The conversions with which serde stores a type as the text of its `FromStr` and `Display`.
macro_rules! string_conversions {
    ($name:ty) => {
        impl TryFrom<String> for $name {
            type Error = <Self as std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.to_string()
            }
        }
    };
}

pub mod accounting;
mod auth;
mod batch;
mod commands;
mod demands;
mod dependencies;
mod effect;
mod input;
mod job;
pub mod listing;
mod mail;
mod node_states;
pub mod policy;
mod scheduler;
mod secrets;
pub mod slurm;
pub mod spec;
mod status;
mod store;
mod tasks;

pub use auth::caller::{ANONYMOUS, Caller, UnixUser};
pub use auth::identity::CallerIdentity;
pub use auth::permissions::owner;
pub use auth::users::UserState;
pub use batch::{Batch, Config, DeriveKey, View};
pub use commands::resize::Resize;
pub use commands::update::Update;
pub use demands::agents::{ListedAgent, rest_of_agent};
pub use effect::{Answer, Body, Refused};
pub use input::{Command, Input, RequestId};
pub use job::control::{Control, Preempted};
pub use job::earlier::EarlierSettings;
pub use job::element::{Element, End, Ending, Outcome, Phase, Rank};
pub use job::growth::Grown;
pub use job::ids::{ElementId, JobId, RankId};
pub use job::usage::ResourceUsage;
pub use job::{Cancelled, ElementCounts, Job, Requested};
pub use mail::MailMessage;
pub use node_states::{NodeChange, NodeUpdate, WantedState};
pub use proto_types::control::TaskControl;
pub use scheduler::fair_share::Share;
pub use scheduler::other_work::{OtherWork, UsagePeriod};
pub use scheduler::pilots;
pub use scheduler::start_estimate::{FreeAgent, StartEstimate};
pub use secrets::{SECRET_VARIABLES, SecretValues};
pub use spec::{Login, Spec, Starts};
pub use status::events::Event;
pub use status::jobs::{JobDetail, JobSummary, RunDetail, TaskDetail};
pub use status::problems::{Cluster, Findings, ProblemChecker};
pub use status::progress::{Progress, Submitted};
pub use status::statistics::Statistics;
pub use store::archive::{EndedJobs, PackedJob};
pub use store::restore::{Evidence, Restore, RestoreCheck, SeenTask};
pub use tasks::redirection::Redirection;
pub use tasks::result::CLOCK_TOLERANCE_MS;
