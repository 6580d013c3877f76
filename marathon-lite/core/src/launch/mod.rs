//! Which instances are launched on which offers, and why not.
//!
//! ```text
//!   want(spec, count) ──► LaunchQueue ──► use_offers(offers) ──► OfferUse: instances with their tasks, or a refusal
//!   failed, reset_delay ──►    │
//!                              ├──► items(): what waits, and why
//!                              └──► interest(): whether offers are wanted at all
//! ```
//!
//! **Architecture invariant:** no two instances are given the same part of an offer, and none more than is offered; what
//! is launched satisfies every constraint that is no wish, together with all that runs and all that is launched with it.

mod backoffs;
mod batch;
mod column;
mod demand;
mod explain;
mod free_ports;
mod housing;
mod known_agents;
mod lot;
mod matching;
mod needs;
mod offer_use;
mod portion;
mod ports;
mod queue;
mod queue_item;
mod ranking;
mod record;
mod room;
mod seen_ports;
mod settings;
mod shortage;
mod stage;
mod tally;
mod tasks;

pub use backoffs::Delay;
pub use explain::explain;
pub(crate) use explain::span;
pub use matching::Situation;
pub use offer_use::{NewInstance, OfferUse};
pub use queue::{Interest, LaunchQueue};
pub use queue_item::{QueueItem, RejectCount, RejectReason, UNUSED_OFFERS_MAX, UnusedOffer};
pub use room::Old;
pub use settings::Settings;
pub use shortage::Shortage;
pub(crate) use stage::{Outcome, Stage};
pub(crate) use tasks::sample_tasks;
pub use tasks::{Secrets, Unavailable};

#[cfg(test)]
mod tests;
