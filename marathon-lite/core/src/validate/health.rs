//! Health and readiness checks.

use crate::{
    app::{AppDefinition, CheckedPort, HealthCheck, HealthProtocol},
    json::Report,
};
use std::collections::BTreeSet;

pub(super) fn check(app: &AppDefinition, at: &str, report: &Report) {
    let ports = app.service_ports().len();
    for (index, check) in app.health_checks.iter().enumerate() {
        health_check(check, ports, &format!("{at}/healthChecks({index})"), report);
    }
    if app.health_checks.iter().filter(|check| check.protocol.is_executor_level()).count() > 1 {
        let why = "can contain at most one health check that runs on the agent: COMMAND, MESOS_HTTP, MESOS_HTTPS or \
                   MESOS_TCP";
        report.refuse(&format!("{at}/healthChecks"), why);
    }
    readiness_checks(app, at, report);
}

fn health_check(check: &HealthCheck, ports: usize, path: &str, report: &Report) {
    let command = check.protocol == HealthProtocol::Command;
    if command && check.command.is_none() {
        report.refuse(&format!("{path}/command"), "not defined; a COMMAND check needs {\"value\": \"...\"}");
    }
    match check.port {
        Some(CheckedPort::Index(index)) if usize::from(index) >= ports && !command => report.refuse(
            &format!("{path}/portIndex"),
            "Health check port indices must address an element of the ports array or container port mappings.",
        ),
        Some(CheckedPort::Number(0)) => {
            report.refuse(&format!("{path}/port"), "must be at least 1, but is 0");
        }
        None if !command => {
            report.refuse(path, "needs a 'port', because the app has no ports for 'portIndex' to refer to")
        }
        _ => {}
    }
}

fn readiness_checks(app: &AppDefinition, at: &str, report: &Report) {
    if app.readiness_checks.len() > 1 {
        report.refuse(&format!("{at}/readinessChecks"), "may contain one readiness check only");
    }
    let names: BTreeSet<&str> = app.port_names().into_iter().flatten().collect();
    for (index, check) in app.readiness_checks.iter().enumerate() {
        let path = format!("{at}/readinessChecks({index})");
        if check.timeout >= check.interval {
            let timeout = check.timeout.as_secs();
            let interval = check.interval.as_secs();
            report.refuse(
                &format!("{path}/timeoutSeconds"),
                format!("Timeout ({timeout} seconds) must be less than the interval ({interval} seconds)."),
            );
        }
        if !names.contains(check.port_name.as_str()) {
            let why = format!("'{}' is not the name of a port of this app", check.port_name);
            report.refuse(&format!("{path}/portName"), why);
        }
    }
}
