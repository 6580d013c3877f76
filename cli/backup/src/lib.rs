//! Backs up a running cluster into one file, and restores the stores of its master and frameworks from it.

mod create;
mod file;
pub mod frameworks;
pub mod restore;
mod stores;

pub use create::{Omissions, create};

/// What was asked for wrongly.
fn usage(message: impl Into<String>) -> anyhow::Error {
    proffer_client::exit::Usage(message.into()).into()
}
