//! Who may do what: permissions, identities, tokens, and the directory in which masters keep them.
//!
//! **Architecture invariant:** no clock, no chance, no disk, no socket and no cryptography. Times, random names and
//! hashes are arguments.

#[cfg(feature = "directory")]
pub mod directory;
mod identity;
mod permission;
mod permissions;
mod rate_limits;
pub mod tasks;
pub mod token;

pub use identity::{Forbidden, Identity, Kind, NOBODY};
pub use permission::{InvalidPermission, InvalidScope, Permission};
pub use permissions::Permissions;
pub use rate_limits::Limits;
