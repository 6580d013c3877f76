//! Authorises and carries out the requests of clients.

pub(crate) mod apply;
pub(crate) mod authorise;
pub(crate) mod command;
pub(crate) mod deploy_edit;
mod duplicates;
pub(crate) mod edit;
mod secret_releases;
pub(crate) mod secrets;
pub(crate) mod targets;
