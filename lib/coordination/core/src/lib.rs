//! Leading and following through ZooKeeper, as machines: who leads, what the leader's log holds, and until when it may
//! believe that it leads.
//!
//! ```text
//!   Connected, Disconnected        ┌───────────┐  Ask
//!   Answered, Changed, Tick       ►│ Candidacy │►──────────► ZooKeeper
//!   Begin, Write, Prune            └───────────┘  Elected, Entry, Read, Leading, Written, Ended
//!                                    election, log, announcement, lease
//! ```
//!
//! A candidacy lives as long as one session of ZooKeeper. What was answered over a connection that broke since is not
//! believed: the client may have opened another session meanwhile without a word. Safety rests on the log alone: an
//! entry is created only where there is none, so that of two who believe to lead only one can go on writing.
//!
//! **Architecture invariant:** nothing here waits, reads a clock or draws a number. Entries are bytes; who wrote one is
//! read by a function that is given.

mod announcement;
mod candidacy;
mod detection;
mod election;
mod lease;
mod log;
mod pending;
mod request;
mod store_usage;
#[cfg(test)]
mod tests;

pub use candidacy::{Candidacy, Config, Effect, End, Input};
pub use detection::{Detected, Detection, Leader};
pub use lease::Lease;
pub use log::{Author, EncodedEntry, PIPELINE_MAX};
pub use request::{Answer, Mode, Paths, Request, Ticket};
pub use store_usage::{StoreFull, StoreUsage};
