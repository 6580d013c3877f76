//! The state machines for leader election through ZooKeeper. They decide who leads, what the leader's log holds, and
//! how long the leader may act.
//!
//! ```text
//!   Connected, Disconnected        ┌───────────┐  Ask
//!   Answered, Changed, Tick       ►│ Candidacy │►──────────► ZooKeeper
//!   Begin, Write, Prune            └───────────┘  Elected, Entry, Read, Leading, Written, Ended
//!                                    election, log, announcement, lease
//! ```
//!
//! A candidacy lasts for one ZooKeeper session. It ignores answers from a connection that has broken since, because the
//! client may have opened a new session without saying so. Safety depends only on the log: an entry can only be created
//! at a free index. So if two instances both believe that they lead, only one can keep writing.
//!
//! **Architecture invariant:** nothing here waits, reads a clock or draws a number. Entries are plain bytes, and the
//! caller supplies the function that reads an entry's author.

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
