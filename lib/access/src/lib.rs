//! Who may do what: permissions, identities, tokens, and the directory in which masters keep them.
//!
//! **Architecture invariant:** no clock, no chance, no disk, no socket and no cryptography. Times, random names and
//! hashes are arguments.

pub mod budget;
#[cfg(feature = "directory")]
pub mod directory;
pub mod docker;
mod identity;
mod owner;
mod permission;
mod permissions;
mod rate_limits;
pub mod tasks;
pub mod token;

pub use identity::{Forbidden, Identity, LOGIN_NODE_USER, NOBODY};
pub use owner::{Owner, name_of};
pub use permission::{InvalidPermission, InvalidScope, Permission};
pub use permissions::Permissions;
pub use proto_types::{principal::Kind, unix_id::OWNER};
pub use rate_limits::Limits;

/// The permissions of a load balancer.
pub const BALANCER_PERMISSIONS: &str = "view,tls-keys";

/// Whether the owner of a framework may choose where a command sends its requests. A user could name another server, or
/// redirect to one that trusts the caller's machine. Principals have no kind on a cluster without credentials.
#[must_use]
pub fn may_redirect(principal: &str) -> bool {
    matches!(Kind::of(principal), Kind::Anonymous | Kind::Service)
}
