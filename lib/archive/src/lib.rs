//! The tar archives that agents and commands both read or write.

pub mod compression;
pub mod copy;
pub mod unpack;
pub mod volume;
