//! The path and the body that are sent to each HTTP route.

use super::{
    Case,
    objects::{Group, OWNER, Objects, app, pod},
};
use crate::security::cluster::Role;
use proffer_server::gate::Route;
use serde_json::{Value, json};

const AS_ROOT: &str = "as root";

/// The rows of a route.
pub(super) fn variants(route: &Route) -> &'static [&'static str] {
    match (route.method, route.path) {
        ("POST", "/v2/apps" | "/v2/pods") => &["new", AS_ROOT],
        ("POST", "/v1/jobs") => &["own", AS_ROOT, ""],
        _ => &[""],
    }
}

pub(super) fn request(objects: &Objects, case: &Case) -> (String, Value) {
    let Route { method, path, .. } = case.route;
    match case.role {
        _ if matches!(path, "/v2/dry-run" | "/v2/rehearsal") => {
            (path.to_owned(), json!({"without": [objects.task.agent]}))
        }
        Role::Marathon => (marathon_path(objects, method, path), marathon_body(&objects.group, case)),
        Role::Batch => of_batch(&objects.job, case),
        Role::Docker => (path.replace("**", "nothing").replace("{name}", "nothing"), Value::Null),
        _ => (path.replace("{host}", "leader.proffer").replace("{service}", "_leader._tcp.proffer"), Value::Null),
    }
}

fn marathon_path(objects: &Objects, method: &str, pattern: &str) -> String {
    let group = &objects.group;
    let (object, version) = match pattern.split('/').nth(2) {
        Some("groups") if method == "POST" => (format!("{}/new", group.path), &group.version),
        Some("groups") => (group.path.clone(), &group.version),
        Some("pods") => (format!("{}/pod", group.path), &group.pod_version),
        Some("secrets" | "configs" | "secret-values" | "config-values") => (format!("{OWNER}/value"), &group.version),
        Some("queue") => (format!("{}/waiting", group.path), &group.app_version),
        _ => (format!("{}/app", group.path), &group.app_version),
    };
    let path = pattern.replace("**", &object).replace("/::", "::").replace("{version}", version);
    let path = path.replace("{task}", &group.running.id).replace("{instance}", &group.instance);
    let query = match (method, pattern) {
        (_, "/v2/eventSubscriptions") => format!("?callbackUrl={}", objects.callback),
        ("GET", _) | (_, "/v2/deployments/{id}") => String::new(),
        // A real request would show in the rows of other routes.
        ("POST", "/v2/rebalance/**") => "?dryRun=true".to_owned(),
        ("POST", "/v2/rollback/**") => format!("?dryRun=true&version={version}"),
        // The group always has a deployment under way.
        _ => "?force=true".to_owned(),
    };
    path.replace("{id}", &group.deployment).replace("{volume}", "nothing").replace("{host}", "nothing.org") + &query
}

/// Changes only scale, because anything else also needs the permission to run as the app's user.
fn marathon_body(group: &Group, case: &Case) -> Value {
    let id = |name: &str| format!("/{}/{name}", group.path);
    let mut body = match (case.route.method, case.route.path) {
        ("POST", "/v2/apps") => app(&id("new")),
        ("POST", "/v2/pods") => pod(&id("new")),
        ("PUT" | "PATCH", "/v2/apps") => json!([{"id": id("app"), "instances": 0}]),
        ("PUT" | "PATCH", "/v2/apps/**") => json!({"instances": 0}),
        ("PUT", "/v2/secrets/**" | "/v2/configs/**") => json!({"value": "new"}),
        ("PUT", "/v2/apply") => json!({"apps": [app(&id("new"))]}),
        ("POST", "/v2/groups/**") => json!({"id": id("new")}),
        ("PUT", "/v2/groups/**") => json!({"scaleBy": 0}),
        ("PATCH", "/v2/groups/**") => json!({"enforceRole": false}),
        ("PUT", "/v2/pods/**") => pod(&id("pod")),
        ("DELETE", "/v2/pods/**/::instances") => json!([group.instance]),
        ("PUT", "/v2/secret-holds") => json!({"framework": "any", "holds": {}}),
        ("POST", "/v2/volumes" | "/v2/volumes/{volume}/attach") => json!({"app": id("app"), "agentId": "any"}),
        ("POST", "/v2/acme") => json!({"hosts": {}}),
        ("POST", "/v2/load") => json!({"balancer": "any", "apps": {}}),
        ("POST", "/v2/tasks/delete") => json!({"ids": [group.running.id]}),
        _ => Value::Null,
    };
    if case.variant == AS_ROOT {
        body["user"] = "root".into();
    }
    body
}

fn of_batch(job: &str, case: &Case) -> (String, Value) {
    let path = case.route.path.replace("{id}", job);
    match (case.route.method, case.route.path.rsplit('/').next().unwrap_or_default(), case.variant) {
        ("POST", "jobs", AS_ROOT) => (path, json!({"command": ["true"], "run_as": "root"})),
        ("POST", "jobs", "") => (format!("{path}?user={OWNER}"), json!({"command": ["true"]})),
        ("POST", "jobs" | "test", _) => (path, json!({"command": ["true"]})),
        (_, "listing" | "pilots", _) => (path, json!({})),
        ("PUT", "policy", _) => (path, json!({"policy": {}})),
        (_, "usage" | "gaps", _) if path.starts_with("/v1") => {
            (format!("{path}?from_ms=0&to_ms=4000000000000"), Value::Null)
        }
        (_, "records", _) => (format!("{path}?store=other&after=0"), Value::Null),
        (_, "update", _) if path.starts_with("/v1/nodes") => (path, json!({"nodes": "ALL", "state": "resume"})),
        (_, "priority", _) => (format!("{path}?value=-1"), Value::Null),
        (_, "update", _) => (path, json!({"requeue": true})),
        (_, "steps", _) => (path, json!({"key": "not the job's", "steps": []})),
        _ => (path, Value::Null),
    }
}
