//! Offers, the constraints on them, and the verdicts on accepting them.

pub mod constraints;
pub mod demand;
pub mod offer;
pub mod verdict;
