//! What is believed of answers, good and bad.

use super::{
    App, AppCache, AppId, Event, HealthState, InvalidResponse, Network, Next, TaskState, read_app, read_apps,
    read_event, task_health,
};
use proptest::prelude::*;
use serde_json::{Value, json};

fn id(text: &str) -> AppId {
    AppId::new(text).expect("an id")
}

fn task(name: &str, health: Option<&[bool]>) -> Value {
    let mut task = json!({"id": name, "host": "10.0.0.1", "ports": [31000], "state": "TASK_RUNNING"});
    if let Some(health) = health {
        task["healthCheckResults"] = health.iter().map(|alive| json!({"alive": alive})).collect();
    }
    task
}

fn app(name: &str, tasks: &[Value]) -> Value {
    json!({"id": name, "labels": {}, "portDefinitions": [{"port": 10000}], "tasks": tasks})
}

fn answer(apps: &[Value]) -> super::ParsedApps {
    read_apps(json!({"apps": apps}).to_string().as_bytes()).expect("a list")
}

fn known(apps: &[Value]) -> AppCache {
    let mut known = AppCache::default();
    known.merge(answer(apps));
    known
}

fn tasks(known: &AppCache, app: &str) -> Vec<(String, HealthState)> {
    let Some(app) = known.apps().get(&id(app)) else {
        return Vec::new();
    };
    app.tasks.values().map(|task| (task.id.0.clone(), task.verdict)).collect()
}

#[test]
fn garbage_is_refused_and_its_place_named() {
    let refused = |text: &str| read_apps(text.as_bytes()).expect_err("garbage").to_string();
    assert!(refused("<html>").starts_with("the answer is not JSON"));
    assert!(refused(r#"{"apps": [{"id": "/a""#).starts_with("the answer is not JSON"));
    assert_eq!(refused("[]"), "the answer is not a list of apps: the top level: has no \"apps\"");
    assert_eq!(refused(r#"{"apps": 3}"#), "the answer is not a list of apps: apps: is not a list");
    assert!(matches!(read_app(b"{}"), Err(InvalidResponse::NotApps(_))));
}

#[test]
fn one_bad_app_or_task_spoils_nothing_else() {
    let mut odd = app("/odd", &[]);
    odd["portDefinitions"] = json!([{"port": 70000}]);
    let mut half = task("half.1", None);
    half["ports"] = json!([1, "x"]);
    let reading = answer(&[app("/good", &[task("good.1", None), half]), odd, json!({"id": "/UPPER"}), json!(7)]);
    assert_eq!(reading.apps.len(), 1);
    let places: Vec<String> = reading.refused.iter().map(|refused| refused.malformed.to_string()).collect();
    assert_eq!(places[0], "apps[0].tasks[1].ports[1]: is not a whole number from 0 to 65535");
    assert_eq!(places[1], "apps[1].portDefinitions[0].port: is not a whole number from 0 to 65535");
    assert!(places[2].starts_with("apps[2].id: is not an app id"));
    assert_eq!(places[3], "apps[3]: has no \"id\"");
}

#[test]
fn the_source_being_away_changes_nothing() {
    let mut known = known(&[app("/a", &[task("a.1", None)])]);
    let digest = known.digest();
    known.source_unreachable("connection refused".to_owned());
    assert_eq!((known.digest(), known.away()), (digest, Some("connection refused")));
    known.merge(answer(&[app("/a", &[task("a.1", None)])]));
    assert_eq!((known.digest(), known.away()), (digest, None));
}

#[test]
fn an_empty_answer_is_believed_the_second_time() {
    let mut known = known(&[app("/a", &[task("a.1", None)])]);
    let merge = known.merge(answer(&[]));
    assert!(merge.doubted && known.apps().len() == 1);
    let merge = known.merge(answer(&[]));
    assert!(!merge.doubted && known.apps().is_empty());
    assert_eq!(merge.changed, [id("/a")].into());
}

#[test]
fn a_first_answer_that_is_empty_is_doubted_too() {
    let mut known = AppCache::default();
    assert!(known.merge(answer(&[])).doubted && !known.is_answered());
    assert!(!known.merge(answer(&[])).doubted && known.is_answered());
}

#[test]
fn deployments_name_the_apps_they_are_about() {
    let deployed = |plan: Value| {
        let event = json!({"eventType": "deployment_success", "plan": plan}).to_string();
        read_event(event.as_bytes()).expect("an event")
    };
    let steps = json!([{"actions": [{"action": "ScaleApplication", "app": "/a"}]}, {"actions": [{"pod": "/p"}]}]);
    assert_eq!(deployed(json!({"steps": steps})), Event::AppsChanged([id("/a")].into()));
    assert_eq!(deployed(json!({"steps": []})), Event::AppsChanged([].into()));
    for odd in [json!({}), json!({"steps": [{"actions": 3}]}), json!({"steps": [{"actions": [{"app": "/A"}]}]})] {
        assert_eq!(deployed(odd), Event::Changed);
    }
}

#[test]
fn an_app_that_cannot_be_read_stays_as_it_was() {
    let mut known = known(&[app("/a", &[task("a.1", None)]), app("/b", &[]), app("/c", &[])]);
    let merge = known.merge(answer(&[json!({"id": "/a", "labels": 3}), app("/b", &[])]));
    assert_eq!((merge.kept, merge.changed), ([id("/a")].into(), [id("/c")].into()));
    // Without an id it may be any.
    let merge = known.merge(answer(&[json!({"labels": {}}), app("/b", &[])]));
    assert_eq!((merge.kept, merge.changed.len()), ([id("/a")].into(), 0));
    assert_eq!(tasks(&known, "/a").len(), 1);
}

#[test]
fn a_task_that_cannot_be_read_stays_as_it_was() {
    let mut known = known(&[app("/a", &[task("a.1", None), task("a.2", None)])]);
    let mut odd = task("a.1", None);
    odd["ports"] = json!("31000");
    known.merge(answer(&[app("/a", &[odd])]));
    assert_eq!(tasks(&known, "/a"), [("a.1".to_owned(), HealthState::Unknown)]);
    assert_eq!(known.apps()[&id("/a")].tasks.values().next().expect("a task").ports, [31000]);
}

#[test]
fn tasks_stay_when_the_answer_does_not_tell_them() {
    let mut known = known(&[app("/a", &[task("a.1", None)])]);
    let mut bare = app("/a", &[]);
    bare.as_object_mut().expect("an object").remove("tasks");
    known.merge_app(read_app(json!({"app": bare}).to_string().as_bytes()).expect("an app"));
    assert_eq!(tasks(&known, "/a").len(), 1);
}

#[test]
fn health_that_is_not_known_stays_as_it_was() {
    let mut known = known(&[app("/a", &[task("a.1", Some(&[true])), task("a.2", Some(&[false, false]))])]);
    for silent in [None, Some(&[][..])] {
        known.merge(answer(&[app("/a", &[task("a.1", silent), task("a.2", silent), task("a.3", silent)])]));
        let task_health: Vec<HealthState> = tasks(&known, "/a").into_iter().map(|(_, verdict)| verdict).collect();
        assert_eq!(task_health, [HealthState::Alive, HealthState::Dead, HealthState::Unknown]);
    }
    // A restart of ours takes them along.
    let mut next = AppCache::with_task_health(task_health(known.apps()));
    next.merge(answer(&[app("/a", &[task("a.1", None), task("a.3", None)])]));
    assert_eq!(tasks(&next, "/a")[0].1, HealthState::Alive);
    known.merge(answer(&[app("/a", &[task("a.1", Some(&[false]))])]));
    assert_eq!(tasks(&known, "/a")[0].1, HealthState::Dead);
}

#[test]
fn states_are_kept_or_dropped() {
    let with = |state: &str| {
        let mut task = task("a.1", None);
        task["state"] = json!(state);
        known(&[app("/a", &[task])]).apps()[&id("/a")].tasks.values().next().map(|task| task.state)
    };
    for kept in ["TASK_RUNNING", "TASK_LOST", "TASK_UNREACHABLE"] {
        assert_eq!(with(kept), Some(TaskState::Running), "{kept}");
    }
    assert_eq!(with("TASK_KILLING"), Some(TaskState::Killing));
    for dropped in ["TASK_STAGING", "TASK_STARTING", "TASK_KILLED", "TASK_FINISHED", "TASK_FAILED", "TASK_ERROR", "X"] {
        assert_eq!(with(dropped), None, "{dropped}");
    }
}

#[test]
fn networks_and_ports_have_many_forms() {
    let read = |text: Value| {
        let mut text = text;
        text["id"] = json!("/a");
        let app = App::clone(&known(&[text]).apps()[&id("/a")]);
        (app.network, app.ports.iter().map(|port| (port.service, port.container)).collect::<Vec<_>>())
    };
    let host = Network::Host;
    let bridge = Network::Bridge;
    let own = Network::Container;
    let mapping = json!([{"containerPort": 80, "servicePort": 10000}, {"containerPort": 0}]);
    let mapped = vec![(Some(10000), Some(80)), (None, None)];
    for (text, expected) in [
        (json!({}), (host, vec![])),
        (json!({"networks": [], "ports": [10000, 0]}), (host, vec![(Some(10000), None), (None, None)])),
        (json!({"networks": null, "portDefinitions": [{"port": 0}]}), (host, vec![(None, None)])),
        (
            json!({"networks": [{"mode": "container/bridge"}], "container": {"portMappings": mapping}}),
            (bridge, mapped.clone()),
        ),
        (json!({"networks": [{"name": "x"}], "container": {"portMappings": mapping}}), (own, mapped.clone())),
        (
            json!({"container": {"docker": {"network": "BRIDGE", "portMappings": mapping}}, "ports": [1]}),
            (bridge, mapped),
        ),
        (
            json!({"container": {"docker": {"network": "BRIDGE"}}, "ports": [10001]}),
            (bridge, vec![(Some(10001), None)]),
        ),
        (json!({"container": {"docker": {"image": "x"}}, "ports": [10001]}), (host, vec![(Some(10001), None)])),
        (json!({"ipAddress": {"discovery": {"ports": [{"number": 8080}]}}}), (own, vec![(None, Some(8080))])),
    ] {
        assert_eq!(read(text.clone()), expected, "{text}");
    }
}

#[test]
fn a_task_loses_the_address_of_an_agent_that_has_moved() {
    let mut known = known(&[app("/a", &[task("a.1", Some(&[true]))])]);
    for (host, addresses) in [("10.0.0.5", json!([{"ipAddress": "10.0.0.5"}])), ("node6", json!([]))] {
        let event = json!({"eventType": "status_update_event", "appId": "/a", "taskId": "a.1",
                           "taskStatus": "TASK_RUNNING", "host": host, "ipAddresses": addresses, "ports": [31000]});
        known.apply(read_event(event.to_string().as_bytes()).expect("an event"));
    }
    let moved = known.apps()[&id("/a")].tasks.values().next().expect("a task");
    assert_eq!((&*moved.host, moved.addresses.len(), moved.verdict), ("node6", 0, HealthState::Alive));
}

#[test]
fn events_are_taken_over_or_say_what_to_ask() {
    let mut known = known(&[app("/a", &[task("a.1", Some(&[true]))])]);
    let event = |value: Value| read_event(value.to_string().as_bytes()).expect("an event");
    let status = |state: &str, ports: Value| {
        event(json!({"eventType": "status_update_event", "appId": "/a", "taskId": "a.1", "taskStatus": state,
                     "host": "10.0.0.1", "ports": ports}))
    };
    let (merge, next) = known.apply(status("TASK_KILLING", json!([])));
    assert_eq!((merge.changed, next), ([id("/a")].into(), Next::Nothing));
    let killing = known.apps()[&id("/a")].tasks.values().next().expect("a task").as_ref().clone();
    assert_eq!((killing.state, killing.ports, killing.verdict), (TaskState::Killing, vec![31000], HealthState::Alive));
    let (merge, _) = known.apply(status("TASK_KILLING", json!([31000])));
    assert!(merge.changed.is_empty(), "nothing is different");
    known.apply(status("TASK_KILLED", json!([])));
    assert_eq!(tasks(&known, "/a").len(), 0);
    known.apply(status("TASK_RUNNING", json!([31001])));
    assert_eq!(tasks(&known, "/a"), [("a.1".to_owned(), HealthState::Unknown)]);
    let health = |instance: &str| {
        event(json!({"eventType": "health_status_changed_event", "appId": "/a", "instanceId": instance, "alive": true}))
    };
    let (merge, _) = known.apply(health("a.1"));
    assert_eq!((merge.changed.len(), tasks(&known, "/a")[0].1), (1, HealthState::Alive));
    assert_eq!(known.apply(health("a.marathon-1")).1, Next::Nothing);
    assert_eq!(known.apply(health("b.2")).1, Next::Apps([id("/a")].into()));
    assert_eq!(known.apply(event(json!({"eventType": "deployment_success"}))).1, Next::All);
    assert_eq!(known.apply(event(json!({"eventType": "event_stream_attached"}))).1, Next::Nothing);
    let posted = json!({"eventType": "api_post_event", "appDefinition": {"id": "/new"}});
    assert_eq!(known.apply(event(posted)).1, Next::Apps([id("/new")].into()));
    let gone = event(json!({"eventType": "app_terminated_event", "appId": "/a"}));
    assert_eq!(known.apply(gone).1, Next::Apps([id("/a")].into()), "it may have been made anew");
    known.remove(&id("/a"));
    assert!(known.apps().is_empty());
    assert!(matches!(read_event(b"{\"eventType\": \"app_terminated_event\"}"), Err(InvalidResponse::NotApps(_))));
    assert!(matches!(read_event(b"{\"eventTy"), Err(InvalidResponse::NotJson(_))));
    assert_eq!(event(json!({"eventType": "pod_created_event"})), Event::Other);
}

#[test]
fn the_old_instance_is_not_drained_before_the_new_one_is_known() {
    let release = |version: &str, names: &[&str]| {
        let mut web = app("/web", &names.iter().map(|name| task(name, None)).collect::<Vec<_>>());
        web["version"] = json!(version);
        web["tasks"][0]["version"] = json!("1");
        answer(&[web])
    };
    let event = |task: &str, version: &str, state: &str| {
        let event = json!({"eventType": "status_update_event", "appId": "/web", "taskId": task, "taskStatus": state,
                           "host": "10.0.0.1", "ports": [31000], "version": version});
        read_event(event.to_string().as_bytes()).unwrap()
    };
    let states = |known: &AppCache| known.apps()[&id("/web")].tasks.values().map(|task| task.state).collect::<Vec<_>>();
    let mut known = AppCache::default();
    known.merge(release("1", &["first"]));
    known.apply(event("second", "2", "TASK_RUNNING"));
    let (_, next) = known.apply(event("first", "1", "TASK_KILLING"));
    assert_eq!((next, states(&known)), (Next::Apps([id("/web")].into()), vec![TaskState::Running]));
    known.merge_app(release("2", &["first", "second"]));
    known.apply(event("first", "1", "TASK_KILLING"));
    assert_eq!(states(&known), [TaskState::Killing, TaskState::Running]);
}

#[test]
fn one_of_several_checks_does_not_speak_for_the_others() {
    let mut checked = app("/a", &[task("a.1", Some(&[true, true]))]);
    checked["healthChecks"] = json!([{"protocol": "HTTP"}, {"protocol": "TCP"}]);
    let mut known = known(&[checked]);
    let failed = Event::Health { app: id("/a"), instance: "a.1".to_owned(), alive: false };
    let (merge, next) = known.apply(failed);
    assert_eq!((merge.changed.len(), next), (0, Next::Apps([id("/a")].into())));
    assert_eq!(tasks(&known, "/a")[0].1, HealthState::Alive);
}

/// JSON of the right words with all kinds of values under them.
fn odd_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        "[a-z/.]{0,6}".prop_map(Value::from),
        any::<String>().prop_map(Value::from),
    ];
    let words = prop::sample::select(vec![
        "apps",
        "id",
        "labels",
        "tasks",
        "ports",
        "host",
        "networks",
        "mode",
        "container",
        "docker",
        "portMappings",
        "servicePort",
        "portDefinitions",
        "port",
        "healthChecks",
        "healthCheckResults",
        "alive",
        "ipAddresses",
        "state",
        "ipAddress",
        "discovery",
        "eventType",
        "appId",
        "taskId",
        "taskStatus",
    ]);
    leaf.prop_recursive(6, 64, 8, move |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..6).prop_map(Value::from),
            prop::collection::btree_map(words.clone().prop_map(ToOwned::to_owned), inner, 0..8)
                .prop_map(|entries| Value::Object(entries.into_iter().collect())),
        ]
    })
}

proptest! {
    #[test]
    fn no_answer_makes_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..256)) {
        let _ = (read_apps(&bytes), read_app(&bytes), read_event(&bytes));
    }

    #[test]
    fn no_json_makes_the_reader_panic(value in odd_json()) {
        let mut known = AppCache::default();
        for text in [value.to_string(), json!({"apps": [value]}).to_string()] {
            if let Ok(reading) = read_apps(text.as_bytes()) {
                known.merge(reading);
            }
            if let Ok(event) = read_event(text.as_bytes()) {
                known.apply(event);
            }
        }
    }

    #[test]
    fn a_cut_answer_never_shrinks_what_is_known(cut in 0_usize..400) {
        let text = json!({"apps": [app("/a", &[task("a.1", None)]), app("/b", &[task("b.1", None)])]}).to_string();
        let mut known = known(&[app("/a", &[task("a.1", None)]), app("/b", &[task("b.1", None)])]);
        let digest = known.digest();
        if let Ok(reading) = read_apps(&text.as_bytes()[..cut.min(text.len() - 1)]) {
            known.merge(reading);
        }
        prop_assert_eq!(known.digest(), digest);
    }
}

#[test]
fn an_instance_gets_traffic_when_it_is_ready_or_the_only_one() {
    let place =
        |name: &str, port: u16| json!({"id": name, "host": "10.0.0.1", "ports": [port], "state": "TASK_RUNNING"});
    let web = |tasks: &[Value], results: Value| {
        let mut web = app("/web", tasks);
        web["readinessChecks"] = json!([{}]);
        web["readinessCheckResults"] = results;
        web
    };
    let event = |task: &str, port: u16, state: &str| {
        let event = json!({"eventType": "status_update_event", "appId": "/web", "taskId": task, "taskStatus": state,
                           "host": "10.0.0.1", "ports": [port]});
        read_event(event.to_string().as_bytes()).unwrap()
    };
    let served = |known: &AppCache| -> Vec<u16> {
        let model = crate::model::build(known.apps(), &crate::model::Options::default()).model;
        model.services["web_10000"].servers.values().map(|server| server.port).collect()
    };
    let mut known = known(&[web(&[place("old", 1)], json!([]))]);
    let (_, next) = known.apply(event("new", 2, "TASK_RUNNING"));
    assert_eq!((next, served(&known)), (Next::Apps([id("/web")].into()), vec![1]));
    let both = [place("old", 1), place("new", 2)];
    known.merge(answer(&[web(&both, json!([{"taskId": "new", "ready": false}]))]));
    assert_eq!((known.unready_apps().count(), served(&known)), (1, vec![1]));
    let mut alone = known.clone();
    alone.apply(event("old", 1, "TASK_KILLED"));
    assert_eq!(served(&alone), [2]);
    known.merge(answer(&[web(&both, json!([{"taskId": "new", "ready": true}]))]));
    assert_eq!((known.unready_apps().count(), served(&known)), (0, vec![1, 2]));
}
