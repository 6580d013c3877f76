//! Refuses a change whose labels would make load balancers drop a port. Its instances would be healthy, so the
//! deployment would not notice.

use crate::{app::AppDefinition, json::Report};
use haproxy_gen_core::labels::{Effect, Fault, OverrideLabels, Policy, parse};

/// Mistakes that the app had before are left alone, so that it can still be changed.
pub(super) fn check(old: &AppDefinition, new: &AppDefinition, report: &Report) {
    if old.labels == new.labels || old.labels.keys().all(|name| !name.starts_with("HAPROXY_")) {
        return;
    }
    let known = faults(old);
    for Fault { label, why, remedy, .. } in faults(new).into_iter().filter(|fault| !known.contains(fault)) {
        report.refuse(
            &format!("/labels/{label}"),
            format!("load balancers would stop serving {}: {why}; {remedy}", new.id),
        );
    }
}

/// The faults for which every load balancer leaves something out, whatever its flags are.
fn faults(app: &AppDefinition) -> Vec<Fault> {
    let policy = Policy { overrides: OverrideLabels::Ignore, ..Policy::default() };
    let names_files = |fault: &Fault| ["_SSL_CERT", "_BIND_OPTIONS"].iter().any(|end| fault.label.ends_with(end));
    let mut faults = parse(&app.labels, app.service_ports().len(), &policy).faults;
    faults.retain(|fault| matches!(fault.effect, Effect::PortLeftOut | Effect::AppLeftOut) && !names_files(fault));
    faults
}
