//! The tree of groups, with the apps and pods in it.

mod changed;
mod moment;
mod node;
mod port_uses;
mod render;
mod request;
mod role_uses;
mod root;
mod service_ports;
mod settle;
mod update;
mod users;
mod versions;

pub use changed::Changed;
pub(crate) use moment::Moment;
pub use node::Group;
pub use render::{Embed, Extras};
pub use request::{GroupChange, change};
pub use root::Root;
pub use settle::settle;
pub use update::{GroupUpdate, read};
pub use versions::restarted;
