//! Lets Docker's clients reach the Docker front.

pub(crate) mod api;
pub(crate) mod connect;
mod copies;
mod early_answer;
mod front;
mod proxy;
mod push;
pub(crate) mod socket;
