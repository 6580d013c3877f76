//! Parses the `HAPROXY_*` labels of marathon-lb strictly. Each value becomes a type that cannot hold anything that
//! would end a word or a line of a configuration.
//!
//! haproxy-gen builds its configuration from the result. marathon-lite refuses a change with it that would take a site
//! down.

mod app;
mod auth;
mod balance;
mod bind;
mod fault;
mod list;
mod network;
mod parse;
mod path;
mod port;
mod upstream;
mod value;

pub use app::{AppLabels, Deployment};
pub use auth::Auth;
pub use balance::Balance;
pub use bind::{BindAddress, BindOption, FileKind};
pub use fault::{Effect, Fault, Remedy};
pub use list::LIST;
pub use network::Prefix;
pub use parse::{Labels, OverrideLabels, Parsed, Policy, parse};
pub use path::Paths;
pub use port::{Mode, PortLabels};
pub use upstream::{BackendProtocol, ProxyProtocol, Upstream};
pub use value::{CertificatePath, Host, PathError, RedirectTarget, UrlPath, shown};

#[cfg(test)]
mod tests;
