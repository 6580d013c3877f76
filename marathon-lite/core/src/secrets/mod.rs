//! Stored secrets and configuration files, with their versions.
//!
//! An app names one as the source `secret:/shop/password`, and is stored with the source `secret:/shop/password@3`. So a
//! new value is an ordinary change of the apps that use it, and every earlier version of an app keeps its value.

mod catalog;
mod name;
mod pin;

pub(crate) use catalog::Rollout;
pub use catalog::{Catalog, Content, Entry, Holds, Version};
pub(crate) use name::Source;
pub use name::{InvalidName, Kind, Name};
pub use pin::{Use, uses};
pub(crate) use pin::{check, move_users, pin, user_of_variable};
