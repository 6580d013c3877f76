//! What is changed.

use super::*;
use marathon_lite_core::{
    json::Refusal,
    scheduler::{Edit, Force},
};

#[tokio::test]
async fn a_new_app_is_answered_as_it_was_sent() {
    let world = World::answering(deployed(Some(app("/new", &[0]))));
    let got = world.post("/v2/apps/?force=True", r#"{"id": "/new", "cmd": "x"}"#).await;
    assert_eq!(got.status, 201);
    assert_eq!((got.header("location"), got.header("marathon-deployment-id")), ("/new", "d-2"));
    let body = got.json();
    assert_eq!(
        (&body["id"], &body["deployments"], &body["tasksRunning"]),
        (&json!("/new"), &json!([{"id": "d-2"}]), &json!(0))
    );
    assert_eq!(body["portDefinitions"][0]["port"], 0);
    let edit = Edit::CreateApp(json!({"id": "/new", "cmd": "x"}));
    assert_eq!(world.commands(), [Command::Edit { edit, force: Force::Always, dry_run: false }]);
}

#[tokio::test]
async fn apps_are_changed_and_removed() {
    let world = World::answering(deployed(None));
    let result = json!({"version": "1970-01-01T00:00:03.000Z", "deploymentId": "d-2"});
    for (method, uri) in [
        (Method::PUT, "/v2/apps//shop/web"),
        (Method::PATCH, "/v2/apps/shop/web"),
        (Method::PUT, "/v2/apps?partialUpdate=false"),
        (Method::PATCH, "/v2/apps"),
        (Method::POST, "/v2/apps/shop/web/restart"),
        (Method::DELETE, "/v2/apps/shop/web"),
        (Method::DELETE, "/v2/apps/shop/web?force=false"),
    ] {
        let got = world.send(method, uri, &[], "{}").await;
        assert_eq!(
            (got.status.as_u16(), got.json(), got.header("marathon-deployment-id")),
            (200, result.clone(), "d-2")
        );
    }
    let edit = |edit, force: bool| Command::Edit { edit, force: force.into(), dry_run: false };
    let id = path("/shop/web");
    let body = json!({});
    let update = |create| Edit::UpdateApp { id: id.clone(), body: body.clone(), partial: true, create };
    let updates = |partial, create| Edit::UpdateApps { body: body.clone(), partial, create };
    let expected = [
        edit(update(true), false),
        edit(update(false), false),
        edit(updates(false, true), false),
        edit(updates(true, false), false),
        edit(Edit::RestartApp(id.clone()), false),
        edit(Edit::DeleteApp(id.clone()), true),
        edit(Edit::DeleteApp(id.clone()), false),
    ];
    assert_eq!(world.commands(), expected);
    let created = World::answering(deployed(Some(app("/new", &[]))));
    let got = created.send(Method::PUT, "/v2/apps/new", &[], "{}").await;
    assert_eq!((got.status.as_u16(), got.header("location"), got.json()), (201, "/new", result));
}

#[tokio::test]
async fn allowed_values_are_only_listed_for_proffer() {
    let errors = vec!["error.unknown.enum.literal".to_owned()];
    let allowed = vec!["RO".to_owned()];
    let detail = marathon_lite_core::json::Detail { path: "/mode".to_owned(), errors, allowed };
    let world = World::answering(Err(Refused::Request(Refusal::Shape(vec![detail]))));
    let marathons =
        r#"{"message":"Invalid JSON","details":[{"path":"/mode","errors":["error.unknown.enum.literal"]}]}"#;
    for uri in ["/v2/apps", "/v2/pods", "/v2/groups"] {
        assert_eq!(world.post(uri, "{}").await.text, marathons);
    }
    for uri in ["/v2/apply", "/v2/groups/shop?allowedValues=true"] {
        assert_eq!(world.send(Method::PUT, uri, &[], "{}").await.json()["details"][0]["allowed"], json!(["RO"]));
    }
}

#[tokio::test]
async fn refusals_are_marathons() {
    for (refused, status, message) in [
        (Refused::Locked(vec![DeploymentId("d-1".into())]), 409, "App is locked by one or more deployments."),
        (Refused::Conflict("An app with id [/x] already exists.".into()), 409, "An app with id [/x]"),
        (Refused::Request(Refusal::invalid("/cpus", "must be more")), 422, "Object is not valid"),
        (Refused::TooManyDeployments(String::new()), 403, "Max number"),
        (Refused::NotFound("App '/x' does not exist".into()), 404, "App '/x' does not exist"),
    ] {
        let got = World::answering(Err(refused)).post("/v2/apps", "{}").await;
        assert_eq!(got.status, status);
        assert!(got.json()["message"].as_str().unwrap().starts_with(message), "{}", got.text);
    }
    let invalid = World::answering(Err(Refused::Request(Refusal::invalid("/cpus", "must be more"))));
    let text = r#"{"message":"Object is not valid","details":[{"path":"/cpus","errors":["must be more"]}]}"#;
    assert_eq!(invalid.post("/v2/apps", "{}").await.text, text, "clients print it as it is");
    let silent = World::new();
    assert_eq!(silent.post("/v2/apps", "{}").await.status, 503, "a store that is gone");
    let broken = silent.post("/v2/apps", "{\"id\":").await;
    assert_eq!((broken.status.as_u16(), &broken.json()["message"]), (400, &json!("Invalid JSON")));
    assert!(broken.json()["details"].is_string());
}

#[tokio::test]
async fn refusals_that_clients_act_on_have_their_own_code() {
    let code_header = proto_types::refusal_code::CODE_HEADER;
    for (refused, status, code) in [
        (Refused::Locked(vec![DeploymentId("d-1".into())]), 409, "locked"),
        (Refused::Busy("the agent is away".into()), 409, "busy"),
        (Refused::Request(Refusal::UnknownField(Vec::new())), 422, "unknown_field"),
        // The gate adds the general code to these.
        (Refused::Conflict("it exists".into()), 409, ""),
        (Refused::Request(Refusal::Invalid(Vec::new())), 422, ""),
    ] {
        let got = World::answering(Err(refused)).post("/v2/apps", "{}").await;
        assert_eq!((got.status.as_u16(), got.header(code_header)), (status, code));
    }
    assert_eq!(World::new().get("/v2/nothing").await.header(code_header), "unknown_route");
    assert_eq!(World::new().get("/v2/apps/nothing").await.header(code_header), "");
}

#[tokio::test]
async fn instances_are_killed() {
    let killed = vec![Arc::new(instance("/shop/web", 1, TaskState::Running))];
    let world = World::answering(Ok(Answer::Killed(killed)));
    let id = task("/shop/web", 1);
    let got = world.send(Method::DELETE, &format!("/v2/apps/shop/web/tasks/{id}?wipe=true"), &[], "").await;
    assert_eq!((got.status.as_u16(), &got.json()["task"]["id"]), (200, &json!(id.as_str())));
    let got = world.send(Method::DELETE, "/v2/apps/shop/web/tasks?host=h1&force=true", &[], "").await;
    assert_eq!(got.json()["tasks"][0]["id"], id.as_str());
    let body = json!({"ids": [id.as_str(), task("/none", 1).as_str()]}).to_string();
    let got = world.post("/v2/tasks/delete/", &body).await;
    assert_eq!(got.json()["tasks"][0]["servicePorts"], json!([10_001, 0]));
    let kill = |wipe, force| Command::KillInstances { instances: vec![id.clone()], scale: false, wipe, force };
    assert_eq!(world.commands(), [kill(true, false), kill(false, true), kill(false, false)]);
    let none = world.send(Method::DELETE, "/v2/apps/shop/web/tasks?host=other", &[], "").await;
    assert_eq!((none.status.as_u16(), none.json()), (200, json!({"tasks": []})));
    let both = world.send(Method::DELETE, "/v2/apps/shop/web/tasks?scale=true&wipe=true", &[], "").await;
    assert_eq!(
        (both.status.as_u16(), both.json()),
        (400, json!({"message": "You cannot use scale and wipe at the same time."}))
    );
    let unknown =
        world.send(Method::DELETE, &format!("/v2/apps/shop/web/tasks/{}", task("/shop/web", 8)), &[], "").await;
    assert_eq!(unknown.status, 404);
    assert_eq!(world.post("/v2/tasks/delete", r#"{"ids": ["nodot"]}"#).await.status, 400);
    let scaled = World::answering(deployed(None));
    let got = scaled.send(Method::DELETE, "/v2/apps/shop/web/tasks?scale=true", &[], "").await;
    assert_eq!(got.json()["deploymentId"], "d-2");
}

#[tokio::test]
async fn load_balancers_say_when_they_are_done_with_an_instance() {
    let world = World::answering(Ok(Answer::Done));
    let id = task("/shop/web", 1);
    let got = world.post(&format!("/v2/tasks/{id}/drained"), "").await;
    assert_eq!((got.status.as_u16(), got.text.as_str()), (204, ""));
    assert_eq!(world.post(&format!("/v2/tasks/{id}/drained?balancer=b&balancers=2"), "").await.status, 204);
    let taken_out =
        |balancer: &str, balancers| Command::TakenOut { task: id.clone(), balancer: balancer.to_owned(), balancers };
    assert_eq!(world.commands(), [taken_out("", 1), taken_out("b", 2)]);
    for (query, field) in
        [("balancers=2", "balancer: "), ("balancers=0", "balancers: "), ("balancers=x", "balancers: ")]
    {
        let got = world.post(&format!("/v2/tasks/{id}/drained?{query}"), "").await;
        assert_eq!(got.status, 422);
        assert!(got.json()["message"].as_str().unwrap().starts_with(field), "{}", got.text);
    }
    assert_eq!(world.post("/v2/tasks/nodot/drained", "").await.status, 400);
    assert_eq!(world.send(Method::GET, &format!("/v2/tasks/{id}/drained"), &[], "").await.status, 405);
}

#[tokio::test]
async fn deployments_are_ended() {
    let world = World::answering(deployed(None));
    let got = world.send(Method::DELETE, "/v2/deployments/d-1", &[], "").await;
    assert_eq!((got.status.as_u16(), &got.json()["deploymentId"]), (200, &json!("d-2")));
    let forced = World::answering(Ok(Answer::Done));
    let got = forced.send(Method::DELETE, "/v2/deployments/d-1?force=true", &[], "").await;
    assert_eq!((got.status.as_u16(), got.text.as_str()), (202, ""));
    let id = || DeploymentId("d-1".into());
    assert_eq!(world.commands(), [Command::EndDeployment { id: id(), revert: true }]);
    assert_eq!(forced.commands(), [Command::EndDeployment { id: id(), revert: false }]);
}

#[tokio::test]
async fn groups_are_changed() {
    let world = World::answering(deployed(None));
    let got = world.post("/v2/groups/shop", r#"{"id": "eu"}"#).await;
    assert_eq!(
        (got.status.as_u16(), got.header("location"), got.header("marathon-deployment-id")),
        (201, "/shop/eu", "d-2")
    );
    assert_eq!(world.send(Method::PUT, "/v2/groups", &[], "{}").await.status, 200);
    assert_eq!(world.send(Method::DELETE, "/v2/groups/?force=true", &[], "").await.status, 200);
    assert_eq!(world.send(Method::PUT, "/v2/groups/shop/versions/v?force=False", &[], "").await.status, 200);
    let edit = |edit, force: bool| Command::Edit { edit, force: force.into(), dry_run: false };
    let expected = [
        edit(Edit::CreateGroup { id: path("/shop"), body: json!({"id": "eu"}) }, false),
        edit(Edit::UpdateGroup { id: PathId::root(), body: json!({}) }, false),
        edit(Edit::DeleteGroup(PathId::root()), true),
        edit(Edit::UpdateGroup { id: path("/shop"), body: json!({"version": "v"}) }, false),
    ];
    assert_eq!(world.commands(), expected);
    let planned = World::answering(Ok(Answer::Planned(Box::new(plan()))));
    let got = planned.send(Method::PUT, "/v2/groups/shop?dryRun=true", &[], r#"{"scaleBy": 2}"#).await.json();
    assert_eq!(got, json!({"steps": [{"actions": [{"action": "RestartApplication", "app": "/shop/web"}]}]}));
    let patch = |body: &'static str| world.send(Method::PATCH, "/v2/groups/shop", &[], body);
    for (body, enforces) in [(r#"{"enforceRole": true}"#, true), ("{}", false)] {
        assert_eq!((patch(body).await.status.as_u16(), patch(body).await.text.as_str()), (200, ""));
        let body = json!({"enforceRole": enforces});
        assert_eq!(world.commands().pop(), Some(edit(Edit::UpdateGroup { id: path("/shop"), body }, false)));
    }
    assert_eq!(patch(r#"{"apps": []}"#).await.status, 422);
    assert_eq!(world.send(Method::PATCH, "/v2/groups/shop/eu", &[], "{}").await.status, 422);
}

/// The deployment of the view.
fn plan() -> Deployment {
    Deployment::clone(&view().deployments[&DeploymentId("d-1".into())])
}

#[tokio::test]
async fn documents_are_applied_and_planned() {
    let world = World::answering(deployed(None));
    let got = world.send(Method::PUT, "/v2/apply?force=true", &[], r#"{"apps": []}"#).await;
    assert_eq!((got.status.as_u16(), &got.json()["deploymentId"]), (200, &json!("d-2")));
    let edit = Edit::Apply(json!({"apps": []}));
    assert_eq!(world.commands(), [Command::Edit { edit, force: Force::Always, dry_run: false }]);
    assert_eq!(world.get("/v2/apply").await.status, 405);
    let planned = World::answering(Ok(Answer::Planned(Box::new(plan()))));
    let got = planned.send(Method::PUT, "/v2/apply?dryRun=true", &[], "{}").await.json();
    assert_eq!(got["steps"][0]["actions"][0]["app"], "/shop/web");
    let changes = got["changes"].as_array().unwrap();
    let shown = |change: &Value| (change["before"].is_null(), change["after"]["id"].clone());
    assert_eq!(changes[0]["group"], "/shop");
    assert_eq!(shown(&changes[2]), (true, json!("/shop/web")));
    assert_eq!(shown(&changes[3]), (true, json!("/shop/cache")));
}

#[tokio::test]
async fn pods_are_made_and_removed() {
    let world = World::answering(deployed(None));
    let got = world.post("/v2/pods", &pod().to_string()).await;
    assert_eq!(
        (got.status.as_u16(), got.header("location"), got.header("marathon-deployment-id")),
        (201, "/v2/pods/shop/cache", "d-2")
    );
    assert_eq!(got.json()["id"], "/shop/cache");
    assert_eq!(world.send(Method::PUT, "/v2/pods/shop/cache", &[], &pod().to_string()).await.status, 200);
    let got = world.send(Method::DELETE, "/v2/pods/shop/cache", &[], "").await;
    assert_eq!((got.status.as_u16(), got.header("location")), (202, "d-2"));
    let killed = World::answering(Ok(Answer::Killed(vec![Arc::new(instance("/shop/cache", 5, TaskState::Running))])));
    let id = task("/shop/cache", 5);
    let got = killed.send(Method::DELETE, &format!("/v2/pods/shop/cache::instances/{id}"), &[], "").await;
    assert_eq!((got.status.as_u16(), &got.json()["id"]), (200, &json!(id.as_str())));
    let got =
        killed.send(Method::DELETE, "/v2/pods/shop/cache::instances", &[], &json!([id.as_str()]).to_string()).await;
    assert_eq!(got.json().as_array().unwrap().len(), 1);
    assert_eq!(killed.send(Method::DELETE, "/v2/pods/shop/cache::instances/x.1", &[], "").await.status, 404);
}

#[tokio::test]
async fn callbacks_come_and_go() {
    let world = World::new();
    let uri = "/v2/eventSubscriptions?callbackUrl=http://127.0.0.1:9/x";
    let got = world.post(uri, "").await.json();
    assert_eq!((&got["eventType"], &got["callbackUrl"]), (&json!("subscribe_event"), &json!("http://127.0.0.1:9/x")));
    assert_eq!(world.get("/v2/eventSubscriptions").await.json(), json!({"callbackUrls": ["http://127.0.0.1:9/x"]}));
    let got = world.send(Method::DELETE, uri, &[], "").await.json();
    assert_eq!(got["eventType"], "unsubscribe_event");
    assert_eq!(world.get("/v2/eventSubscriptions").await.json(), json!({"callbackUrls": []}));
    assert_eq!(world.post("/v2/eventSubscriptions?callbackUrl=ftp://x", "").await.status, 400);
    assert_eq!(world.post("/v2/eventSubscriptions", "").await.status, 400);
    let off = World::with_flags(super::view(), None, &["--event-subscriber=none"]);
    let got = off.get("/v2/eventSubscriptions").await;
    assert_eq!(got.status, 400);
    assert!(got.json()["message"].as_str().unwrap().starts_with("http event callback system is not running"));
}

#[tokio::test]
async fn the_leader_abdicates() {
    let world = World::new();
    for wrong in ["backup=s3://bucket/x", "backup=", "restore=/x"] {
        assert_eq!(world.send(Method::DELETE, &format!("/v2/leader?{wrong}"), &[], "").await.status, 400, "{wrong}");
    }
    assert!(!world.term.abdicated().is_cancelled());
    let mut answer = Box::pin(world.send(Method::DELETE, "/v2/leader", &[], ""));
    tokio::select! {
        biased;
        _ = &mut answer => panic!("the answer came before the end of the term"),
        () = world.term.abdicated().cancelled_owned() => world.term.end(),
    }
    let got = answer.await;
    assert_eq!((got.status.as_u16(), got.json()), (200, json!({"message": "Leadership abdicated", "details": []})));
}

#[tokio::test]
async fn delays_are_reset() {
    let world = World::answering(Ok(Answer::Done));
    let got = world.send(Method::DELETE, "/v2/queue//shop/web/delay", &[], "").await;
    assert_eq!(
        (got.status.as_u16(), got.json()),
        (404, json!({"message": "Application /shop/web not found in tasks queue.", "details": []}))
    );
}
