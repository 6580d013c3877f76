//! Chooses agents for containers, and launches their claims.

mod choose;
mod demands;
mod executors;
mod explain;
mod launch;
mod neighbours;
mod offers;
mod pins;
mod ports;
mod projects;
mod queue;
mod replace;
mod room;

pub(crate) use demands::Demands;
pub(crate) use neighbours::Neighbours;
pub(crate) use offers::Offers;
pub(crate) use ports::Ports;
pub(crate) use queue::{Order, Queue};
