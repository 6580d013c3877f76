//! Operations of haproxy-gen's core.

use crate::{Cost, Operation};
use anyhow::{Error, Result, ensure};
use haproxy_gen_core::{
    model::{Built, Options, build},
    source::{AppCache, Event, read_apps, read_event, task_health},
};
use haproxy_gen_dns_core::{Agent, Answer, DnsOptions, Kind, Name, Zone};
use serde_json::{Value, json};

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation { name: "haproxy-task-events", size_of: "tasks", usual: 500, run: task_events },
        Operation { name: "dns-task-events", size_of: "tasks", usual: 500, run: dns_events },
        Operation { name: "dns-an-agent-joins", size_of: "agents", usual: 1000, run: agent_joins },
        Operation { name: "haproxy-model", size_of: "services", usual: 1000, run: model },
    ]
}

/// Every task of one app starts and becomes healthy. A reader holds a snapshot from after each event.
fn task_events(tasks: usize) -> Result<Cost> {
    let mut known = known(&[json!({"id": "/web", "ports": [10_000], "healthChecks": [{}], "tasks": []})])?;
    let events: Vec<Event> = (0..tasks).map(running).chain((0..tasks).map(healthy)).collect::<Result<_>>()?;
    let mut snapshot = known.apps().clone();
    let cost = Cost::time(|| {
        for event in events {
            known.apply(event);
            snapshot = known.apps().clone();
        }
    });
    ensure!(task_health(&snapshot).into_values().filter(|alive| *alive).count() == tasks, "not all tasks are healthy");
    Ok(cost)
}

/// Every task of one app starts. The zone is updated and published after each event.
fn dns_events(tasks: usize) -> Result<Cost> {
    let mut known = known(&[json!({"id": "/web", "ports": [10_000], "tasks": []})])?;
    let events: Vec<Event> = (0..tasks).map(running).collect::<Result<_>>()?;
    let mut zone = Zone::new(DnsOptions::new("proffer", "marathon").map_err(Error::msg)?);
    let mut published = zone.clone();
    let cost = Cost::time(|| {
        for event in events {
            for id in known.apply(event).0.changed {
                zone.update_app(&known.apps()[&id]);
            }
            published = zone.clone();
        }
    });
    let answer = published.lookup(&Name::new("_web._tcp.marathon.proffer").map_err(Error::msg)?, Kind::Srv);
    ensure!(matches!(answer, Answer::Records(records) if records.len() == tasks), "not all tasks have records");
    Ok(cost)
}

/// One more agent joins while a reader holds the zone.
fn agent_joins(count: usize) -> Result<Cost> {
    let agent = |number: usize| {
        let id = format!("A1-{number:06}");
        let host_name = format!("agent{number}");
        Ok(Agent { id, host: host_name, address: host(number).parse()?, port: 5051 })
    };
    let agents: Vec<Agent> = (0..count).map(agent).collect::<Result<_>>()?;
    let mut published = Zone::new(DnsOptions::new("proffer", "marathon").map_err(Error::msg)?);
    published.set_agents(&agents[1..]);
    let mut zone = published.clone();
    let cost = Cost::time(|| zone.set_agents(&agents));
    let answer = zone.lookup(&Name::new("agent.proffer").map_err(Error::msg)?, Kind::A);
    ensure!(matches!(answer, Answer::Records(records) if records.len() == count), "not all agents have records");
    Ok(cost)
}

/// Builds the model of services that each have a port, a virtual host and a task.
fn model(services: usize) -> Result<Cost> {
    let app = |number: usize| {
        json!({
            "id": format!("/app{number}"), "ports": [10_000 + number],
            "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": format!("app{number}.example.com")},
            "tasks": [{"id": task_id(number), "host": host(number), "ports": [31_000], "state": "TASK_RUNNING"}]
        })
    };
    let known = known(&(0..services).map(app).collect::<Vec<_>>())?;
    let options = Options::default();
    let mut built = Built::default();
    let cost = Cost::time(|| built = build(known.apps(), &options));
    let servers: usize = built.model.services.values().map(|service| service.servers.len()).sum();
    ensure!(servers == services && built.model.routes.domains.len() == services, "not all services are served");
    Ok(cost)
}

fn known(apps: &[Value]) -> Result<AppCache> {
    let mut known = AppCache::default();
    known.merge(read_apps(json!({"apps": apps}).to_string().as_bytes())?);
    Ok(known)
}

fn running(number: usize) -> Result<Event> {
    let event = json!({
        "eventType": "status_update_event", "appId": "/web", "taskId": task_id(number), "taskStatus": "TASK_RUNNING",
        "host": host(number), "ports": [31_000]
    });
    Ok(read_event(event.to_string().as_bytes())?)
}

fn healthy(number: usize) -> Result<Event> {
    let event =
        json!({"eventType": "health_status_changed_event", "appId": "/web", "taskId": task_id(number), "alive": true});
    Ok(read_event(event.to_string().as_bytes())?)
}

/// Like real ids, these do not arrive in sorted order.
fn task_id(number: usize) -> String {
    format!("web.{:016x}", number.reverse_bits())
}

fn host(number: usize) -> String {
    format!("10.0.{}.{}", number / 250, number % 250 + 1)
}
