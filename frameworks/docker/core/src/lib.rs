//! The state of the Docker front: containers, their claims, networks and volumes.
//!
//! The engines know which containers exist and run. The core follows their reports, and keeps one task, the claim, for
//! each container that runs or is about to.
//!
//! **Architecture invariant:** nothing here waits, reads a clock or draws a number. The same seed and the same inputs
//! give the same effects.

pub mod access;
mod action;
mod amounts;
mod claims;
mod commands;
mod conditions;
mod config;
mod containers;
pub mod gpus;
mod input;
mod inventory;
mod names;
mod networks;
pub mod node_executor;
mod nodes;
mod placement;
mod pool;
mod problems;
mod protocol;
mod records;
mod restore;
mod secret;
mod store;
mod tags;
mod view;

pub use action::{Action, Answer, Event, Placed, Refusal};
pub use amounts::Amounts;
pub use conditions::Conditions;
pub use config::{Config, OTHER_VERSION_SUFFIX, Publish};
pub use input::{Command, Input, Placement, RequestId};
pub use inventory::{FoundVolume, Inventory};
pub use pool::Pool;
pub use protocol::{Engine, Image, NodeReport, ReportedContainer};
pub use records::{
    Claim, ClaimState, Container, ContainerState, Key, Network, Port, PortRequest, Protocol, Stop, Volume,
};
pub use tags::{Tag, TagChange, TaggedImage};
pub use view::{Node, NodeState, View};
