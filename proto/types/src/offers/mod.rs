//! Offers of resources, and the types with which a framework asks for offers and learns the results of its launches.

pub mod constraints;
pub mod demand;
pub mod offer;
pub mod verdict;
