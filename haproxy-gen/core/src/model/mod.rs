//! Computes the wanted state of HAProxy from the apps and the operator's options: the services, their servers, and the
//! host names and paths that lead to them. Everything that the model leaves out gets a report.

mod acme;
mod assign;
mod build;
mod certificates;
mod deployment;
mod health;
mod host_names;
mod listeners;
mod objections;
mod options;
mod owners;
mod release_checks;
mod releases;
mod report;
mod routes;
mod selection;
mod servers;
mod service;
mod stable;

pub use acme::{Acme, AcmeFiles};
pub use build::{Built, Model, build};
pub use certificates::{certificates_named, hosts_named};
pub use listeners::{Listener, is_in_use, parse_listener};
pub use objections::{Objection, Objections, objections};
pub use options::{Options, PortKey};
pub use owners::Owners;
pub use release_checks::{PendingCheck, failed_checks, pending_checks};
pub use report::{Report, unserved};
pub use routes::{PathRoute, Routes};
pub use service::{Check, Server, ServerState, Service};
pub use stable::StableOptions;

#[cfg(test)]
mod tests;
