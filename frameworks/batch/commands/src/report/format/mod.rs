//! The output formats of the commands that list jobs and agents.

pub(crate) mod json;
pub(crate) mod layout;
pub(crate) mod notation;
pub(crate) mod table;
