//! Frameworks that store everything before they act, and of which several instances may stand by.
//!
//! ```text
//!   who asks ──► inbox ──► driver: the framework's scheduler, whose task owns the core ──► deeds
//!                            │ ▲
//!                     writes ▼ │ stored
//!                           keeper ──► the object store, one batch in flight
//! ```
//!
//! The core is a [`durable_core::Machine`]. A [`Keeper`] stores what it writes, and releases its deeds and views once they
//! are stored. An [`Instance`] waits for its turn to lead, and has the framework's [`Office`] rebuild everything for each
//! [`Term`]. The framework's [`Shell`] connects the core to the driver. A [`Seat`] says who leads, and [`proxy`] passes
//! requests on to the leader.

mod announce;
pub mod backup;
mod clock;
mod driver;
mod error;
mod inbox;
mod instance;
mod keeper;
mod office;
mod options;
pub mod proxy;
pub mod rehearsal;
mod restore;
mod seat;
mod shell;
mod storage;
mod term;
mod terms;

pub use announce::Problems;
pub use clock::now;
pub use error::Error;
pub use inbox::Inbox;
pub use instance::{Instance, Service};
pub use keeper::Keeper;
pub use office::{Office, Taken, TermOf};
pub use options::{Defaults, Options, time_of_at_least};
pub use restore::{FrameworkRestore, RestoreError};
pub use seat::Seat;
pub use shell::{Report, Requests, Shell};
pub use storage::Ticket;
pub use term::Term;
