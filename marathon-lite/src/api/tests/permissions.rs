//! What callers with few permissions see. What they may change is tested with the core.

use super::*;
use crate::api::{events::visibility, permissions::visibility::Visibility};
use access::{Forbidden, Identity, Kind};
use marathon_lite_core::{
    events::{self, EventLog},
    launch::QueueItem,
};
use proto_types::TaskKey;

const SECRET: &str = "s3cr3t";

fn user(permissions: &str) -> Identity {
    Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Kind::User, "joe") }
}

fn bank() -> AppDefinition {
    let docker = json!({"image": "i", "parameters": [{"key": "env", "value": format!("B={SECRET}")}]});
    let body = json!({
        "id": "/bank/web", "env": {"A": SECRET}, "labels": {"HAPROXY_GROUP": "external"},
        "fetch": [{"uri": format!("https://ann:{SECRET}@host/file?token={SECRET}")}], "container": {"docker": docker},
    });
    AppDefinition { version: at(2000), ..marathon_lite_core::app::define(&body, &Capabilities::default()).unwrap() }
}

/// The shop, and a bank with secrets in an app and a pod.
fn world(caller: Identity) -> World {
    let mut view = view();
    let mut pod = pod();
    pod["id"] = "/bank/cache".into();
    pod["environment"] = json!({"A": SECRET});
    pod["containers"][0]["environment"] = json!({"B": SECRET});
    pod["containers"][0]["artifacts"] = json!([{"uri": format!("https://ann:{SECRET}@host/file")}]);
    let pod = pods::PodDefinition { version: at(2000), ..pods::define(&pod, None, &Capabilities::default()).unwrap() };
    view.root.put_app(Arc::new(bank()), at(2000));
    view.root.put_pod(Arc::new(pod), at(2000));
    view.root_versions.add(at(2000), view.root.clone(), &[]);
    view.app_versions.insert(path("/bank/web"), imbl::OrdMap::unit(at(2000), Arc::new(bank())));
    let running = instance("/bank/web", 6, TaskState::Running);
    view.instances.insert(path("/bank/web"), imbl::OrdMap::unit(running.id.clone(), Arc::new(running)));
    let spec = marathon_lite_core::run_spec::RunSpec::App(Arc::new(bank()));
    view.queue.insert(path("/bank/web"), Arc::new(QueueItem::new(spec, 1, at(2000))));
    World { caller: caller.into(), ..World::with(view, Some(Ok(Answer::Done))) }
}

const LISTS: [&str; 8] = [
    "/v2/apps?embed=apps.tasks",
    "/v2/apps/*",
    "/v2/groups",
    "/v2/groups/apps",
    "/v2/groups/versions/1970-01-01T00:00:02.000Z",
    "/v2/pods",
    "/v2/pods::status",
    "/v2/queue",
];

const OF_BANK: [&str; 7] = [
    "/v2/apps/bank/web",
    "/v2/apps/bank/*",
    "/v2/apps/bank/web/versions/1970-01-01T00:00:02.000Z",
    "/v2/groups/bank",
    "/v2/pods/bank/cache",
    "/v2/pods/bank/cache::status",
    "/v2/pods/bank/cache::versions/1970-01-01T00:00:02.000Z",
];

#[tokio::test]
async fn secrets_are_for_those_who_deploy_or_operate() {
    for (permissions, sees) in [("view,deploy:/shop", false), ("deploy:/bank", true), ("operate", true)] {
        let world = world(user(permissions));
        for uri in LISTS.iter().chain(&OF_BANK) {
            let got = world.get(uri).await;
            assert!(got.status.is_success() && got.text.contains("/bank/"), "{permissions} {uri}: {}", got.text);
            assert_eq!(got.text.contains(SECRET), sees, "{permissions} {uri}: {}", got.text);
        }
    }
    let shown = world(user("view")).get("/v2/apps/bank/web").await.json();
    assert_eq!(
        (&shown["app"]["env"], &shown["app"]["labels"]["HAPROXY_GROUP"]),
        (&json!({"A": "***"}), &json!("external"))
    );
}

#[tokio::test]
async fn without_view_only_ones_own_groups_are_seen() {
    let world = world(user("deploy:/shop"));
    for uri in LISTS.iter().chain(&["/v2/tasks", "/v2/apps/*/tasks", "/v2/explain", "/v2/deployments"]) {
        let got = world.get(uri).await;
        assert!(
            got.status.is_success() && !got.text.contains("bank") && !got.text.contains("/job"),
            "{uri}: {}",
            got.text
        );
    }
    assert_eq!(world.get("/v2/apps").await.json()["apps"][0]["id"], "/shop/web");
    for uri in OF_BANK.iter().chain(&["/v2/apps/bank/web/tasks", "/v2/explain/bank/web", "/v2/apps/shop/../bank/none"])
    {
        let got = world.get(uri).await;
        assert!(got.status == 403 && got.text.contains("lacks the permission view"), "{uri}: {}", got.text);
    }
    let banker = self::world(user("deploy:/bank"));
    for uri in ["/v2/deployments", "/v2/deployments?ended=true"] {
        assert_eq!((world.get(uri).await.json()[0]["id"].is_string(), banker.get(uri).await.json()), (true, json!([])));
    }
}

#[tokio::test]
async fn a_task_reads_only_its_own_app() {
    let of = |framework: &str| {
        world(Identity::of_task(TaskKey {
            framework: FrameworkId::new(framework).unwrap(),
            task: task("/bank/web", 6),
        }))
    };
    let own = of("F-1").get("/v2/apps/bank/web").await;
    assert!(own.status == 200 && !own.text.contains(SECRET), "{}", own.text);
    assert_eq!(of("F-1").get("/v2/tasks").await.json()["tasks"].as_array().unwrap().len(), 1);
    assert_eq!(of("F-1").get("/v2/pods/bank/cache").await.status, 403);
    assert_eq!(of("F-2").get("/v2/apps/bank/web").await.status, 403);
}

#[tokio::test]
async fn what_never_reaches_the_core_is_refused_too() {
    let world = world(user("operate,deploy:/shop"));
    for uri in [
        "/v2/apps/bank/none/tasks",
        "/v2/pods/bank/cache::instances/x",
        "/v2/queue/job/delay",
        "/v2/leader?backup=file:///nowhere/backup",
        "/v2/leader?restore=file:///nowhere/backup",
    ] {
        assert_eq!(world.send(Method::DELETE, uri, &[], "").await.status, 403, "{uri}");
    }
    assert!(world.commands().is_empty() && !world.term.abdicated().is_cancelled());
    let refused = World::answering(Err(Forbidden("why".to_owned()).into())).post("/v2/apps", "{}").await;
    assert_eq!((refused.status.as_u16(), refused.json()), (403, json!({"message": "why"})));
}

#[test]
fn events_are_seen_like_lists() {
    let view = view();
    let mut log = EventLog::new(1, LogLimits::DEFAULT);
    let start = log.last();
    let mut deployment = Deployment::clone(view.deployments.values().next().unwrap());
    let action = |id| Action { kind: ActionKind::ScaleApplication, id: path(id), pod: false };
    deployment.steps = vec![Step { actions: vec![action("/shop/web"), action("/bank/web")] }].into();
    log.push(&events::api_post(at(1), "c", "/v2/apps", &bank()));
    log.push(&events::app_terminated(at(1), &path("/shop/old")));
    log.push(&events::deployment_info(at(1), &deployment));
    log.push(&events::subscribe(at(1), "c", &format!("http://host/{SECRET}")));
    let seen = |permissions| {
        let visibility = Visibility::of(&user(permissions), &view);
        let logged = log.after(start, 9).unwrap();
        let frames: Vec<String> =
            logged.iter().filter_map(|logged| Some(visibility::frame(logged, &visibility)?.into())).collect();
        (frames.len(), frames.concat().contains("/bank"), frames.concat().contains(SECRET))
    };
    assert_eq!(seen("operate"), (4, true, true));
    assert_eq!(seen("view"), (3, true, false));
    assert_eq!(seen("deploy:/bank"), (2, true, true));
    assert_eq!(seen("deploy:/shop"), (2, false, false));
    assert_eq!(seen("jobs"), (0, false, false));
}
