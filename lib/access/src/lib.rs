//! Who may do what: permissions, identities, tokens, and the directory in which masters keep them.
//!
//! **Architecture invariant:** no clock, no chance, no disk, no socket and no cryptography. Times, random names and
//! hashes are arguments.

pub mod directory;
mod identity;
mod limits;
mod permission;
mod permissions;
pub mod tasks;
pub mod token;

pub use identity::{Forbidden, Identity, Kind, NOBODY};
pub use limits::Limits;
pub use permission::{InvalidPermission, InvalidScope, Permission};
pub use permissions::Permissions;
