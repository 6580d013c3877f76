//! `/v2/tasks`: the instances of all apps, as JSON or as the text that proxies of old are made from.

pub(crate) mod drained;
pub(crate) mod kill;

use super::{
    Api, Term,
    apps::info::all,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
    },
};
use axum::{http::header, response::IntoResponse};
use marathon_lite_core::{
    app::AppDefinition,
    health::host_ports,
    instances::{Condition, Instance, TaskInfo},
    scheduler::View,
};
use proto_types::TaskState;
use serde::{Serialize, Serializer};
use std::fmt::Write;

/// Answers a request below `/v2/tasks`.
pub(crate) async fn answer(api: &Api, term: &Term, call: &Call) -> Answered {
    match (call.method.as_str(), &call.parts()[2..]) {
        ("GET", []) if call.accepts("text/plain") && !call.accepts("application/json") => {
            let view = call.view(term);
            api.write(move || {
                Ok(([(header::CONTENT_TYPE, "text/plain; charset=utf-8")], endpoints(&view)).into_response())
            })
            .await
        }
        ("GET", []) => {
            let wanted = Wanted::of(call);
            let view = call.view(term);
            api.write(move || ok(&List { view: &view, wanted })).await
        }
        (_, []) => Err(Failure::method("GET, HEAD")),
        ("POST", ["delete"]) => kill::listed(term, call).await,
        ("POST", [task, "drained"]) => drained::answer(term, call, task).await,
        (_, ["delete"] | [_, "drained"]) => Err(Failure::method("POST")),
        _ => Err(Failure::no_such_address()),
    }
}

/// Which states are wanted; none named: all.
#[derive(Debug, Clone, Copy, Default)]
struct Wanted {
    running: bool,
    staging: bool,
}

impl Wanted {
    fn of(call: &Call) -> Self {
        let mut wanted = Self::default();
        for status in call.query.all("status").chain(call.query.all("status[]")) {
            match status.to_ascii_lowercase().as_str() {
                "running" => wanted.running = true,
                "staging" => wanted.staging = true,
                _ => {}
            }
        }
        wanted
    }

    fn admits(self, condition: Condition) -> bool {
        match condition {
            _ if !self.running && !self.staging => true,
            Condition::Created | Condition::Task(TaskState::Staging | TaskState::Starting) => self.staging,
            Condition::Task(TaskState::Running) => self.running,
            _ => false,
        }
    }
}

struct List<'a> {
    view: &'a View,
    wanted: Wanted,
}

impl Serialize for List<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map([("tasks", Tasks(self))])
    }
}

struct Tasks<'a>(&'a List<'a>);

impl Serialize for Tasks<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeSeq;
        let List { view, wanted } = self.0;
        let mut out = serializer.serialize_seq(None)?;
        for (id, instances) in &view.instances {
            if view.root.pod(id).is_some() {
                continue;
            }
            let app = view.root.app(id);
            let service_ports = app.map(|app| app.service_ports()).unwrap_or_default();
            let role = view.role_of(id);
            for instance in instances.values().filter(|instance| wanted.admits(instance.condition)) {
                out.serialize_element(&TaskInfo { instance, service_ports: &service_ports, role })?;
            }
        }
        out.end()
    }
}

/// A line for each service port: the app, the port, and where its running instances are.
fn endpoints(view: &View) -> String {
    let mut text = String::new();
    for app in view.root.apps() {
        let running: Vec<&Instance> = all(view.instances.get(&app.id)).filter(|instance| instance.runs()).collect();
        lines(app, &running, &mut text);
    }
    text
}

fn lines(app: &AppDefinition, running: &[&Instance], text: &mut String) {
    let name = app.id.safe_path();
    let service_ports = app.service_ports();
    let mut line = |port: &str, mut addresses: Vec<String>| {
        addresses.sort();
        let _ = write!(text, "{name}\t{port}\t");
        for address in addresses {
            let _ = write!(text, "{address}\t");
        }
        text.push('\n');
    };
    if service_ports.is_empty() {
        return line(" ", running.iter().map(|instance| instance.host.clone()).collect());
    }
    for (index, port) in service_ports.iter().enumerate() {
        let at = |instance: &&Instance| {
            let port = host_ports(app, instance).get(index).copied().flatten()?;
            Some(format!("{}:{port}", instance.host))
        };
        let addresses = running.iter().filter_map(at).collect();
        if *port == 0 { line(" ", addresses) } else { line(&port.to_string(), addresses) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use marathon_lite_core::app::{self, Timestamp};
    use proto_types::{AgentId, TaskId};
    use serde_json::json;

    #[test]
    fn only_ports_on_the_agent_are_endpoints() {
        let mappings = json!([{"containerPort": 80, "servicePort": 10_001}, {"containerPort": 443, "hostPort": 0, "servicePort": 10_002}]);
        let body = json!({
            "id": "/web", "container": {"docker": {"image": "i"}, "portMappings": mappings},
            "networks": [{"mode": "container", "name": "n"}],
        });
        let app = app::define(&body, &marathon_lite_core::capabilities::Capabilities::default()).unwrap();
        let id = TaskId::new("web.1").unwrap();
        let agent = AgentId::new("A1").unwrap();
        let mut instance = Instance::new(id, app.id.clone(), agent, "h1".into(), Timestamp::default());
        instance.host_ports = vec![31_000];
        let mut text = String::new();
        lines(&app, &[&instance], &mut text);
        assert_eq!(text, "web\t10001\t\nweb\t10002\th1:31000\t\n");
    }
}
