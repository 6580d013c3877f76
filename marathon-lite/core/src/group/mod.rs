//! The tree of groups, with the apps and pods in it.

pub(crate) mod balancer_labels;
mod balancer_ports;
mod changed;
mod dependency_order;
mod finalize;
mod history;
mod host_names;
mod instance_counts;
mod node;
mod port_uses;
mod render;
mod request;
mod role_uses;
mod root;
mod routes;
mod service_ports;
mod specs;
mod stable_addresses;
mod update;
mod users;
mod versions;

pub use changed::Changed;
pub(crate) use dependency_order::{Milestone, dependencies_of};
pub(crate) use finalize::check_rollback;
pub use finalize::finalize;
pub use history::{GROUP_VERSIONS_MAX, RootHistory};
pub use node::Group;
pub use render::{Embed, Extras};
pub use request::{GroupChange, change};
pub use root::Root;
pub(crate) use routes::routes_of;
pub(crate) use stable_addresses::remaining_stable_addresses;
pub use stable_addresses::{STABLE_ADDRESSES, STABLE_ADDRESSES_LABEL};
pub use update::{GroupUpdate, read};
pub(crate) use users::default_user;
pub use versions::restarted;
