//! Parses requests, and builds responses and errors.

pub(crate) mod accept;
pub(crate) mod body;
pub(crate) mod call;
pub(crate) mod errors;
pub(crate) mod path;
pub(crate) mod query;
