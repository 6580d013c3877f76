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
mod status;
mod store;
mod tasks;

pub use auth::caller::{Caller, UnixUser};
pub use auth::users::UserState;
pub use batch::{Batch, Config, DeriveKey, View};
pub use demands::agents::{ListedAgent, rest_of_agent};
pub use effect::{Answer, Body, Refused};
pub use input::{Command, Input, RequestId};
pub use job::control::{Control, Preempted};
pub use job::earlier::EarlierSettings;
pub use job::element::{Element, Phase, Rank};
pub use job::growth::Grown;
pub use job::{Cancelled, Job, Requested};
pub use mail::MailMessage;
pub use mail::spool::{MailLoss, MailResult};
pub use node_states::NodeChange;
pub use scheduler::fair_share::Share;
pub use scheduler::other_work::{OtherWork, UsagePeriod};
pub use scheduler::pilots;
pub use scheduler::start_estimate::FreeAgent;
pub use secrets::SecretValues;
pub use status::events::Event;
pub use status::problems::{Cluster, Findings, ProblemChecker};
pub use store::archive::{EndedJobs, PackedJob};
pub use store::restore::{Evidence, Restore, RestoreCheck, SeenTask};
