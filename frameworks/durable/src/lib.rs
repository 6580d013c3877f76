//! Frameworks that store everything before they act, and of which several instances may stand by.
//!
//! ```text
//!   who asks ──► inbox ──► driver: the framework's scheduler, whose task owns the core ──► actions
//!                            │ ▲
//!                     writes ▼ │ stored
//!                          durable ──► the object store, one batch in flight
//! ```
//!
//! The core is a [`durable_core::Machine`]. A [`DurableCore`] stores its writes, and releases its actions and views once
//! they are stored. An [`Instance`] waits for its turn to lead. The framework's [`LeaderFactory`] then rebuilds everything
//! for the [`Term`], and its [`Shell`] connects the core to the driver. [`Leadership`] says who leads, and [`proxy`]
//! passes requests on to the leader.

mod announce;
pub mod backup;
mod clock;
mod driver;
pub mod dry_run;
mod error;
pub mod explain;
mod instance;
mod leadership;
pub mod metrics;
pub mod openapi;
mod options;
pub mod proxy;
mod settings;
mod stored_flags;

pub use announce::Problems;
pub use backup::restore::{FrameworkRestore, RestoreError};
pub use clock::now;
pub use driver::storage::StoreBudget;
pub use driver::{
    durable::DurableCore,
    inbox::Inbox,
    shell::{Requests, Shell},
    storage::Ticket,
};
pub use durable_core::{StoreFull, StoreUsage};
pub use error::Error;
pub use instance::{Instance, Service};
pub use leadership::{
    Leadership,
    factory::{LeaderFactory, NewTerm, TermOf},
    term::Term,
};
pub use options::{Defaults, Options, time_of_at_least};
pub use settings::{Fallback, StoredSettings};
pub use stored_flags::StoredFlags;
