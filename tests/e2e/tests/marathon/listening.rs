//! Apps that answer requests, and agents on which they can be reached.

use anyhow::Result;
use e2e::cluster::{Plan, free_port};
use harness::hosts;
use serde_json::{Value, json};
use std::fmt::Write as _;

/// Ports of each agent.
const PORTS: usize = 20;

/// So many agents, each under an address of its own on this machine, with ports that are free.
pub(crate) fn agents(count: usize) -> Result<Plan> {
    let mut plan = Plan::agents(count, "");
    for (number, flags) in (1..).zip(&mut plan.agents) {
        let mut resources = "cpus:4;mem:2048;ports:[".to_owned();
        for index in 0..PORTS {
            let port = free_port()?;
            let comma = if index == 0 { "" } else { "," };
            write!(resources, "{comma}{port}-{port}")?;
        }
        resources.push(']');
        *flags = vec!["--resources".to_owned(), resources, "--hostname".to_owned(), hosts::name(number)];
    }
    Ok(plan)
}

/// An app with these settings whose instances answer with their ids.
pub(crate) fn web(id: &str, settings: &Value) -> Value {
    harness::require!(Program("busybox"));
    // A static busybox cannot look up names.
    let cmd = "echo $MESOS_TASK_ID > index.html; set -- $(getent ahostsv4 $HOST); exec busybox httpd -f -p $1:$PORT0";
    let mut app = json!({"id": id, "cmd": cmd, "cpus": 0.1, "mem": 16});
    if let (Some(app), Some(settings)) = (app.as_object_mut(), settings.as_object()) {
        app.extend(settings.clone());
    }
    app
}
