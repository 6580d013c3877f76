//! A whole cluster in one thread: the real cores of masters, agents, schedulers, marathon-lite, the batch framework, the
//! Docker front and haproxy-gen in a simulated world, with seeded faults, and a checker that keeps books of its own.
//!
//! ```text
//!   schedulers ── framework_core::Session ──┐                 ┌── agent_core::Agent ── executors, tasks
//!   (behaviour)                             │    network      │        journal            (evidence)
//!                                           ├─────────────────┤
//!                                           │  master_core::Master ── read model
//!                                           │  coordination_core::Candidacy, Detection
//!                                           └───── ZooKeeper ─┘
//!   users ── Marathon, Batch: schedulers with a store (durable) ── haproxy_gen_core ── HAProxy (balancer)
//!   supervisor ── WorkQueue: schedulers with standbys, whose state is in the master (named)
//!   one queue of events · one seed · one record, whose bytes are the same for the same seed
//! ```
//!
//! **Architecture invariant:** nothing here does what a core does. The world moves messages, keeps disks and clocks, and
//! breaks things; the checker believes nobody.

pub mod agents;
pub mod balancer;
pub mod checker;
pub mod durable;
pub mod faults;
pub mod kernel;
pub mod masters;
pub mod named;
pub mod record;
pub mod sabotage;
pub mod schedulers;
pub mod script;
pub mod settings;
mod sharing;
pub mod world;
pub mod zookeeper;

pub use checker::invariants::{Invariant, Violation};
pub use record::Record;
pub use settings::{Frameworks, Header, Settings};
pub use world::World;
