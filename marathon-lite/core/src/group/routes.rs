//! The names and ports by which clients reach an app or pod, whichever instances it has.

use super::{balancer_ports, host_names, stable_addresses};
use crate::run_spec::RunSpec;
use std::collections::BTreeSet;

/// Its host names, the ports that it asks of load balancers, and its stable addresses. Every app has a service port, so
/// that only counts if the app has a label for load balancers.
pub(crate) fn routes_of(spec: &RunSpec) -> BTreeSet<String> {
    let mut routes: BTreeSet<String> = stable_addresses::stored(spec).map(|(name, _)| format!("{name}.vip")).collect();
    if let Some(app) = spec.app() {
        routes.extend(host_names::names(app).into_keys().map(|name| name.to_string()));
        routes.extend(balancer_ports::listeners(app).into_iter().map(|(port, ..)| format!(":{port}")));
    }
    routes
}
