//! Chooses agents for containers, and launches their claims.

mod choose;
mod explain;
mod launch;
mod neighbours;
mod offers;
mod pins;
mod ports;
mod queue;

pub(crate) use neighbours::Neighbours;
pub(crate) use offers::Offers;
pub(crate) use ports::Ports;
pub(crate) use queue::{Order, Queue};
