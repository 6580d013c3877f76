//! Lets Docker's clients reach the Docker front.

pub(crate) mod connect;
pub(crate) mod socket;
