//! The parts that run only while this instance leads.

pub(crate) mod backup;
pub(crate) mod driver;
pub(crate) mod factory;
pub(crate) mod store_budget;
pub(crate) mod term;
