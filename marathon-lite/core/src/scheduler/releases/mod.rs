//! Connects the state machine of [`crate::release`] with the scheduler.
//!
//! | File | Job |
//! |---|---|
//! | `begin.rs` | Tells the machine what a deployment begins or cancels |
//! | `observe.rs`, `surroundings.rs` | Collect the facts, and follow the machine's actions |
//! | `verdicts.rs`, `failing.rs` | Show its verdicts to the rest of the scheduler, the API and the console |
//! | `fallback.rs`, `volumes.rs` | Launch the working release, or the one that a volume has last seen |
//! | `rollback.rs` | Finds the definitions that a rollback restores |
//! | `new_values.rs` | Finds the new value of a secret or configuration file, which a rollback keeps |
//! | `routing.rs`, `objections.rs`, `unserved.rs` | Talk to load balancers about releases |
//! | `recover.rs` | Reads the stored releases for a new leader |

mod begin;
mod failing;
pub(crate) mod fallback;
mod new_values;
mod objections;
mod observe;
mod recover;
pub(crate) mod rollback;
mod routing;
mod surroundings;
mod unserved;
mod verdicts;
mod volumes;

pub use objections::Objection;
