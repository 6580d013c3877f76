//! Refuses a change whose labels would make load balancers drop a port. Its instances would be healthy, so the
//! deployment would not notice.

use crate::{
    app::{AppDefinition, CheckedPort, HealthCheck, HealthProtocol},
    json::Report,
};
use haproxy_labels::{Effect, Fault, OverrideLabels, Policy, Remedy, parse};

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

/// Names the labels for which a load balancer with default settings leaves something out.
pub(crate) fn warnings(app: &AppDefinition) -> Vec<String> {
    let warning = |Fault { label, why, remedy, .. }| {
        format!("load balancers may not serve it because of {label}: {why}; {remedy}")
    };
    let all = parse(&app.labels, app.service_ports().len(), &Policy::default()).faults.into_iter();
    let modes = all.filter(|fault| fault.effect == Effect::Ignored && fault.label.ends_with("_MODE"));
    faults_with(app, &Policy::default()).into_iter().chain(modes).map(warning).collect()
}

/// The faults for which every load balancer leaves something out, whatever its flags are.
fn faults(app: &AppDefinition) -> Vec<Fault> {
    faults_with(app, &Policy { overrides: OverrideLabels::Ignore, ..Policy::default() })
}

fn faults_with(app: &AppDefinition, policy: &Policy) -> Vec<Fault> {
    let names_files = |fault: &Fault| ["_SSL_CERT", "_BIND_OPTIONS"].iter().any(|end| fault.label.ends_with(end));
    let parsed = parse(&app.labels, app.service_ports().len(), policy);
    let with_tls = parsed.labels.ports.iter().filter(|(_, labels)| labels.upstream.tls == Some(true));
    let mut faults = parsed.faults;
    faults.extend(with_tls.filter_map(|(index, _)| tls_fault(app, *index)));
    faults.retain(|fault| matches!(fault.effect, Effect::PortLeftOut | Effect::AppLeftOut) && !names_files(fault));
    faults
}

/// A port that passes a check in plain HTTP does not speak TLS.
fn tls_fault(app: &AppDefinition, index: u32) -> Option<Fault> {
    let is_plain = |check: &HealthCheck| {
        matches!(check.protocol, HealthProtocol::Http | HealthProtocol::MesosHttp)
            && matches!(check.port, Some(CheckedPort::Index(asked)) if u32::from(asked) == index)
    };
    app.health_checks.iter().any(is_plain).then(|| Fault {
        label: format!("HAPROXY_{index}_BACKEND_TLS"),
        port: Some(index),
        why: "this label makes them connect with TLS, but a health check asks the same port in plain HTTP".to_owned(),
        remedy: Remedy::RemoveLabel("remove the label, or check the port with HTTPS".to_owned()),
        effect: Effect::PortLeftOut,
    })
}
