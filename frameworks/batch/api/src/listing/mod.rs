//! Jobs and agents as Slurm's commands list them.
//!
//! A client sends a [`Selection`] and gets a [`Listing`]. It has one [`Row`] for each element that has started or ended, and
//! one for the rest of an array.

mod node;
mod rows;
mod selection;
mod shares;
mod state;

pub use node::{Node, NodeReason, NodeState};
pub use rows::{Amounts, Details, Listing, Part, Request, Row, Run};
pub use selection::{InvalidTarget, Period, RECENT_SECONDS, Selection, Target, ranges};
pub use shares::{PriorityRow, ShareRow};
pub use state::{Reason, State};
