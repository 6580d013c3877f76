//! Which instances are launched on which offers, and why not.
//!
//! ```text
//!   want(spec, count) ──► LaunchQueue ──► use_offers(offers) ──► OfferUse: instances with their tasks, or a refusal
//!   failed, reset_delay ──►    │
//!                              ├──► items(): what waits, and why
//!                              ├──► demands(): the room that the master should keep
//!                              └──► interest(): whether offers are wanted at all
//! ```
//!
//! **Architecture invariant:** no two instances are given the same part of an offer, and none more than is offered;
//! what is launched satisfies every constraint that is no preference, together with all that runs and all that is
//! launched with it.

pub(crate) mod demands;
mod dry_run;
mod explain;
mod make_room;
mod matching;
mod offers;
mod queue;
mod settings;
mod tasks;

pub(crate) use dry_run::{Outcome, Simulation};
pub use explain::explain;
pub use explain::shortage::Shortage;
pub use make_room::OldInstances;
pub use matching::MatchInput;
pub(crate) use matching::needs::{growth, unmet_need};
pub(crate) use matching::ports::seed_of;
pub use offers::kept::KeptForApps;
pub use offers::offer_use::{NewInstance, OfferUse};
pub use queue::backoff::Delay;
pub use queue::item::{QueueItem, RejectCount, RejectReason, UNUSED_OFFERS_MAX, UnusedOffer};
pub use queue::{Interest, LaunchQueue};
pub use settings::Settings;
pub(crate) use tasks::sample_tasks;
pub use tasks::{Secrets, Unavailable};

#[cfg(test)]
mod tests;
