//! The label `HAPROXY_{n}_PORT` replaces a service port at the load balancers, so it uses up that port too.

use super::Root;
use crate::{app::AppDefinition, json::Report};
use std::collections::{BTreeMap, BTreeSet};

/// Apps share these ports by their host names.
const SHARED: [u16; 2] = [80, 443];

/// A port, with the group of load balancers and the address that the labels name for it.
type Listener<'a> = (u16, Option<&'a String>, Option<&'a String>);

/// The service ports of an app, and the ports that its labels name.
pub(super) fn all_of(app: &AppDefinition) -> BTreeSet<u16> {
    let ports = app.service_ports();
    (0..ports.len()).filter_map(|index| labelled(app, index)).chain(ports).filter(|port| *port != 0).collect()
}

/// Refuses a port at which load balancers already serve another top-level group. The clients would reach that app.
pub(super) fn check(before: &Root, after: &Root, report: &Report) {
    let changes = after.changed_apps(before);
    let mut wanted: BTreeMap<Listener<'_>, Vec<&AppDefinition>> = BTreeMap::new();
    for (change, app) in changes.iter().filter_map(|change| Some((change, change.after.as_deref()?))) {
        let had = change.before.as_deref().map(listeners).unwrap_or_default();
        for listener in listeners(app).difference(&had).filter(|(port, ..)| after.service_port_uses(*port) > 1) {
            wanted.entry(*listener).or_default().push(app);
        }
    }
    for owner in after.apps().take_while(|_| !wanted.is_empty()) {
        let had = before.app(&owner.id).map(|app| listeners(app)).unwrap_or_default();
        for listener @ (port, ..) in listeners(owner).intersection(&had) {
            let others = wanted.get(listener).into_iter().flatten();
            // Two service ports with the same number have their own refusal.
            let is_twice = |app: &AppDefinition| [app, &**owner].iter().all(|app| app.service_ports().contains(port));
            for app in others.filter(|app| app.id.top_level_group() != owner.id.top_level_group() && !is_twice(app)) {
                let why = format!(
                    "{} cannot use port {port}, because load balancers serve {} there; choose another port",
                    app.id, owner.id
                );
                report.refuse("/labels", why);
            }
        }
    }
}

fn labelled(app: &AppDefinition, index: usize) -> Option<u16> {
    app.labels.get(&format!("HAPROXY_{index}_PORT"))?.trim().parse().ok()
}

pub(super) fn listeners(app: &AppDefinition) -> BTreeSet<Listener<'_>> {
    let is_balanced = app.labels.keys().any(|name| name.starts_with("HAPROXY_"));
    let listener = |(index, port)| {
        let label = |name: &str| app.labels.get(&format!("HAPROXY_{index}_{name}"));
        let group = label("GROUP").or_else(|| app.labels.get("HAPROXY_GROUP"));
        (labelled(app, index).unwrap_or(port), group, label("BIND_ADDR"))
    };
    let all = app.service_ports().into_iter().enumerate().filter(|_| is_balanced).map(listener);
    all.filter(|(port, ..)| !SHARED.contains(port)).collect()
}
