//! The server and the types of `marathon-lite-api` agree where the compiler cannot check it: the server renders
//! Marathon's documents and reads requests field by field. The types have defaults, so the tests check values.

use super::*;
use marathon_lite_api::{
    Definition,
    apps::{App, AppList, AppVersions, SingleApp, TaskList},
    deployments::{self, DeploymentStatus},
    explanations::Restarts,
    groups::Group,
    plans::{ApplyPlan, ApplyRequest},
    pods::{Pod, PodStatus},
    volumes::VolumeRequest,
};
use marathon_lite_core::scheduler::{Replaced, VolumeCommand};
use serde::{Deserialize, de::DeserializeOwned};

const VERSION: &str = "1970-01-01T00:00:02.000Z";

async fn read<T: DeserializeOwned>(uri: &str) -> T {
    let got = World::new().get(uri).await;
    serde_json::from_str(&got.text).unwrap_or_else(|error| panic!("{uri}: {error}: {}", got.text))
}

#[tokio::test]
async fn clients_read_apps_and_their_tasks() {
    let list: AppList = read("/v2/apps").await;
    assert_eq!(list.apps.len(), 2);
    let in_group: AppList = read("/v2/apps/shop/*").await;
    let web = &in_group.apps[0].value;
    assert_eq!(web.id, "/shop/web");
    assert_eq!(web.version, VERSION);
    assert_eq!(web.cmd.as_deref(), Some("sleep 1000"));
    assert_eq!([web.instances, web.tasks_running, web.tasks_healthy], [1, 2, 1]);
    assert_eq!([web.health_checks.len(), web.deployments.len()], [1, 1]);
    assert!(web.cpus.is_some() && web.mem.is_some());

    let single: SingleApp = read("/v2/apps/shop/web").await;
    let task = &single.app.value.tasks[0];
    assert_eq!(task.host.as_deref(), Some("h1"));
    assert_eq!(task.ports, [31_001]);
    assert_eq!(task.is_healthy(), Some(true));
    assert!(task.is_running() && task.started_at.is_some() && task.staged_at.is_some() && task.version.is_some());

    assert_eq!(read::<TaskList>("/v2/apps/shop/web/tasks").await.tasks.len(), 3);
    assert_eq!(read::<AppVersions>("/v2/apps/shop/web/versions").await.versions[0], VERSION);
}

#[test]
fn clients_read_the_optional_parts_of_definitions() {
    let capabilities = Capabilities { persistent_volumes: true, ..Capabilities::default() };
    let define = |body: Value| {
        let app = marathon_lite_core::app::define(&body, &capabilities).unwrap();
        App::deserialize(Value::Object(app.render())).unwrap()
    };
    let volumes = json!([
        {"containerPath": "data", "mode": "RW", "persistent": {"size": 10}},
        {"containerPath": "/db", "hostPath": "data", "mode": "RW"},
    ]);
    let docker = json!({"image": "db:1", "parameters": [{"key": "label", "value": "a=b"}]});
    let container = json!({"type": "DOCKER", "docker": docker, "volumes": volumes});
    let database = define(json!({"id": "/db", "args": ["serve"], "user": "ann", "container": container}));
    assert_eq!(database.args, Some(vec!["serve".to_owned()]));
    let docker = database.docker().unwrap();
    assert_eq!(docker.image.as_deref(), Some("db:1"));
    assert_eq!(docker.parameters[0].key, "label");
    let database = Definition::from(database);
    assert_eq!(database.user(), Some("ann"));
    assert_eq!(database.volumes()[1].host_path, database.volumes()[0].container_path);
    assert!(database.has_persistent_volumes() && !database.runs_once() && !database.runs_on_every_agent());

    assert!(Definition::from(define(json!({"id": "/a", "cmd": "x", "runOnce": true}))).runs_once());
    assert!(Definition::from(define(json!({"id": "/a", "cmd": "x", "everyAgent": true}))).runs_on_every_agent());

    let mut body = pod();
    body["volumes"] = json!([{"name": "logs", "host": "/var/log"}]);
    body["scaling"] = json!({"kind": "fixed", "instances": 3});
    let rendered = Value::from(pods::define(&body, None, &capabilities).unwrap().render());
    let cache = Definition::from(Pod::deserialize(rendered).unwrap());
    assert_eq!(cache.instances(), 3);
    assert_eq!(cache.volumes()[0].host_path.as_deref(), Some("/var/log"));
}

#[tokio::test]
async fn clients_read_pods_and_groups() {
    let pods: Vec<PodStatus> = read("/v2/pods::status").await;
    assert_eq!([&pods[0].id, &pods[0].status, &pods[0].spec.containers[0].name], ["/shop/cache", "STABLE", "redis"]);
    let instance = &pods[0].instances[0];
    assert!(instance.is_stable() && !instance.status_since.is_empty());
    assert_eq!(instance.agent_hostname.as_deref(), Some("h5"));
    assert_eq!([&instance.containers[0].name, &instance.containers[0].status], ["redis", "TASK_RUNNING"]);

    let root: Group = read("/v2/groups?embed=group.groups&embed=group.apps.counts&embed=group.pods").await;
    let shop = &root.groups[0].value;
    assert_eq!([&shop.id, &shop.version], ["/shop", VERSION]);
    assert_eq!(shop.apps[0].tasks_running, 2);
    assert_eq!(shop.pods.len(), 1);
}

#[tokio::test]
async fn clients_read_deployments_and_failures() {
    let list: Vec<deployments::Deployment> = read("/v2/deployments").await;
    assert_eq!([&list[0].id, &list[0].version], ["d-1", VERSION]);
    assert_eq!(Vec::from_iter(list[0].affected()), ["/shop/web"]);
    let action = &list[0].current_actions[0];
    assert_eq!([&action.action, &action.target], ["RestartApplication", "/shop/web"]);

    let DeploymentStatus::Running(running) = read("/v2/deployments/d-1").await else { panic!("d-1 runs") };
    let listed = running.listed().unwrap();
    assert_eq!([listed.current_step, listed.total_steps], [1, 1]);
    assert_eq!(running.progress[0].id, "/shop/web");

    let web = path("/shop/web");
    let restarts = Restarts { last: view().failures[&web].render(&web), ..Restarts::default() };
    let failure = restarts.last_failure().unwrap();
    assert_eq!([&failure.message, &failure.state], ["exited with code 1", "TASK_FAILED"]);
    assert_eq!(failure.timestamp, at(1900).to_string());
}

#[tokio::test]
async fn the_server_reads_the_requests_of_clients() {
    let world = World::answering(Ok(Answer::Volumes(Vec::new())));
    let request = VolumeRequest { agent_id: "A1".into(), app: Some("/db".into()), replace: Some("none".into()) };
    assert_eq!(world.post("/v2/volumes/v.0/attach", &json!(request).to_string()).await.status, 200);
    let agent = AgentId::new("A1").ok();
    let attach = VolumeCommand::Attach { name: "v.0".into(), app: path("/db"), replaced: Replaced::Nothing, agent };
    assert_eq!(world.commands(), [Command::Volume(attach)]);

    let plan = Deployment::clone(&view().deployments[&DeploymentId("d-1".into())]);
    let world = World::answering(Ok(Answer::Planned(Box::new(plan))));
    let request = ApplyRequest { pods: vec![pod()], ..ApplyRequest::of_app(json!({"id": "/job"})) };
    let got = world.send(Method::PUT, "/v2/apply?dryRun=true", &[], &json!(request).to_string()).await;
    let plan = ApplyPlan::deserialize(got.json()).unwrap();
    assert_eq!(plan.named.unwrap(), ["/job", "/shop/cache"]);
    let planned = plan.changes.iter().filter_map(|change| change.definition_after().unwrap());
    assert_eq!(Vec::from_iter(planned.map(|definition| definition.is_pod())), [false, false, true]);
}
