//! The host names whose certificates marathon-lite orders by ACME.

use super::{Options, Routes};
use std::collections::{BTreeMap, BTreeSet};

/// What this load balancer has fetched from marathon-lite.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AcmeFiles {
    /// The thumbprint of the account's key, with which challenges are answered.
    pub thumbprint: Option<String>,
    /// The path of each name's certificate.
    pub certificates: BTreeMap<String, String>,
}

/// What HAProxy does for ACME.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Acme {
    pub thumbprint: Option<String>,
    /// The names whose challenges it answers, each with the copy of its certificate if there is one.
    pub hosts: BTreeMap<String, Option<String>>,
}

/// `services` have the label. Only the names that are routed to them count, not those that they lost to others.
pub(super) fn acme_of(services: &BTreeSet<String>, routes: &Routes, options: &Options) -> Acme {
    let routed = routes.domains.iter().chain(&routes.paths).filter(|(_, service)| services.contains(*service));
    let hosts = routed.filter_map(|(route, _)| route.split('/').next()).filter(|host| !host.starts_with('*'));
    let copy = |host: &str| options.certificate_copies.get(options.acme.certificates.get(host)?).cloned();
    Acme {
        thumbprint: options.acme.thumbprint.clone(),
        hosts: hosts.map(|host| (host.to_owned(), copy(host))).collect(),
    }
}
