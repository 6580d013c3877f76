//! Decides which control machines vote, and which copy of a cluster counts.

#[cfg(test)]
mod tests;
mod voters;

pub use voters::{Lineage, grown};
