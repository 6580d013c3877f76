//! The `HAPROXY_*` labels of marathon-lb, read strictly: each value becomes a type that cannot hold anything that would
//! end a word or a line of a configuration.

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
pub use fault::{Effect, Fault};
pub use list::LIST;
pub use network::Prefix;
pub use parse::{Labels, OverrideLabels, Parsed, Policy, parse};
pub use path::Paths;
pub use port::{Mode, PortLabels};
pub use upstream::{BackendProtocol, ProxyProtocol, Upstream};
pub use value::{CertificatePath, Host, RedirectTarget, UrlPath, shown};

#[cfg(test)]
mod tests;
