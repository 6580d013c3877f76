//! Handles the master's events and answers: the subscription, offers, demands and free resources.

pub(crate) mod demands;
pub(crate) mod free_resources;
pub(crate) mod offers;
pub(crate) mod subscription;
