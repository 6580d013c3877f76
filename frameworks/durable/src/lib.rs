//! Frameworks that store everything before they act, and of which several instances may stand by.
//!
//! ```text
//!   who asks ──► inbox ──► driver: the framework's scheduler, whose task owns the core ──► actions
//!                            │ ▲
//!                     writes ▼ │ stored
//!                          durable ──► the object store, one batch in flight
//! ```
//!
//! The core is a [`durable_core::Machine`]. A [`DurableCore`] stores what it writes, and releases its actions and views once they
//! are stored. An [`Instance`] waits for its turn to lead, and has the framework's [`LeaderFactory`] rebuild everything for each
//! [`Term`]. The framework's [`Shell`] connects the core to the driver. A [`Leadership`] says who leads, and [`proxy`] passes
//! requests on to the leader.

mod announce;
pub mod backup;
mod clock;
mod driver;
pub mod dry_run;
mod error;
mod instance;
mod leadership;
mod options;
pub mod proxy;

pub use announce::Problems;
pub use backup::restore::{FrameworkRestore, RestoreError};
pub use clock::now;
pub use driver::durable::DurableCore;
pub use driver::inbox::Inbox;
pub use driver::shell::{Requests, Shell};
pub use driver::storage::Ticket;
pub use error::Error;
pub use instance::{Instance, Service};
pub use leadership::Leadership;
pub use leadership::factory::{LeaderFactory, NewTerm, TermOf};
pub use leadership::term::Term;
pub use options::{Defaults, Options, time_of_at_least};
