//! From the answer of an API with a thousand apps to a configuration and to a plan, and what the change of one task takes.

use crate::harness::figures::{Figures, median};
use anyhow::{Context, Result};
use haproxy_gen_core::{
    apply::{Applied, Drains, Plan, Running, RunningServer, ServerKey, plan},
    model::{Model, Options, build},
    render::{Params, Rendered, Renderer},
    source::{AppCache, read_apps},
};
use proto_types::time::Monotonic;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

/// Apps, and tasks of each.
const APPS: usize = 1_000;
const TASKS: usize = 5;

/// How long servers may finish what they have.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Times that it is done, of which the median is taken.
const RUNS: usize = 11;

pub(super) fn measure(figures: &Figures) -> Result<()> {
    let all = answer(TASKS);
    let one_less = answer(TASKS - 1);
    let renderer = Renderer::new(BTreeMap::new())?;
    let mut times = Vec::new();
    for _ in 0..RUNS {
        let start = Instant::now();
        let (model, rendered) = compose(&renderer, &all)?;
        let planned = planned(&without_servers(&model), &model, &rendered);
        times.push(start.elapsed().as_secs_f64() * 1000.0);
        drop(planned);
    }
    figures.print("render_ms_of_5000_tasks", median(&mut times), "ms");
    let (before, _) = compose(&renderer, &one_less)?;
    let (model, rendered) = compose(&renderer, &all)?;
    let Plan { batches, reload } = planned(&running(&before), &model, &rendered);
    figures.print("exchanges_for_one_task", batches.len() as f64, "1");
    figures.print("reloads_for_one_task", reload.len() as f64, "1");
    Ok(())
}

/// What an API answers. The first app has so many tasks, the others all.
fn answer(tasks_of_first: usize) -> String {
    let tasks = |number| if number == 0 { tasks_of_first } else { TASKS };
    json!({"apps": (0..APPS).map(|number| app(number, tasks(number))).collect::<Vec<_>>()}).to_string()
}

fn app(number: usize, tasks: usize) -> Value {
    let id = format!("/group{}/app{number}", number % 10);
    let task = |task| {
        let host = format!("10.{}.{}.{}", number / 250, number % 250, task + 1);
        json!({"id": format!("group_app{number}.{task}"), "appId": id, "host": host, "slaveId": "S1",
               "ports": [31_000 + task, 31_100 + task], "state": "TASK_RUNNING",
               "ipAddresses": [{"ipAddress": host, "protocol": "IPv4"}], "startedAt": "2026-01-01T00:00:00.000Z",
               "version": "2026-01-01T00:00:00.000Z", "healthCheckResults": [{"alive": true}]})
    };
    json!({"id": id, "instances": TASKS, "tasks": (0..tasks).map(task).collect::<Vec<_>>(),
           "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": format!("app{number}.example.com"),
                      "HAPROXY_0_STICKY": "true", "HAPROXY_0_REDIRECT_TO_HTTPS": "true"},
           "portDefinitions": [{"port": 10_000 + number, "name": "http", "protocol": "tcp"}],
           "healthChecks": [{"protocol": "HTTP", "path": "/health", "portIndex": 0, "intervalSeconds": 10}]})
}

fn compose(renderer: &Renderer, answer: &str) -> Result<(Model, Rendered)> {
    let mut known = AppCache::default();
    known.merge(read_apps(answer.as_bytes()).context("apps")?);
    let model = build(known.apps(), &Options::default()).model;
    let rendered = renderer.render(&model, &Params::default())?;
    Ok((model, rendered))
}

fn planned(running: &Running, model: &Model, rendered: &Rendered) -> Plan {
    let applied = Applied { topology: Some(&rendered.topology), directory: "" };
    plan(running, model, rendered, applied, &mut Drains::default(), Monotonic::default(), DRAIN_TIMEOUT)
}

/// A HAProxy that has read the configuration of this model and lacks all servers.
fn without_servers(model: &Model) -> Running {
    let names = || model.services.keys().cloned().collect();
    Running { frontends: names(), backends: names(), ..Running::default() }
}

/// A HAProxy that is as this model wants it.
fn running(model: &Model) -> Running {
    let mut running = without_servers(model);
    for service in model.services.values() {
        for server in service.servers.values() {
            let key = ServerKey { backend: service.name.clone(), server: server.name.clone() };
            let id = server.id;
            let port = server.port;
            let weight = server.weight;
            let state = server.state;
            let server = RunningServer { id, address: Some(server.address), port, weight, state, sessions: 0 };
            running.servers.insert(key, server);
        }
    }
    running
}
