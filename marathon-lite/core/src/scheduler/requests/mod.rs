//! Authorises and carries out the requests of clients.

pub(crate) mod apply;
pub(crate) mod authorise;
pub(crate) mod command;
pub(crate) mod duplicates;
pub(crate) mod edit;
pub(crate) mod secrets;
pub(crate) mod targets;
