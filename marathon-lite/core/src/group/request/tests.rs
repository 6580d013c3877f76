use super::*;
use crate::{
    app::{AppDefinition, Timestamp},
    group::{Embed, Extras},
    pods::PodDefinition,
};
use serde_json::json;

/// Shows ids only.
struct Ids;

impl Extras for Ids {
    fn app(&mut self, app: &AppDefinition) -> Option<Value> {
        Some(format!("{}x{}", app.id, app.instances).into())
    }

    fn pod(&mut self, pod: &PodDefinition) -> Option<Value> {
        Some(pod.id.as_str().into())
    }
}

fn at(millis: u64) -> Timestamp {
    Timestamp::from_millis(millis)
}

fn changed(before: &Root, address: &str, body: Value, version: u64) -> Result<Root, Refusal> {
    let base = PathId::parse(address).unwrap();
    match change(&body, &base, before, at(version), &Capabilities::default())? {
        GroupChange::To { root, .. } => Ok(root),
        GroupChange::Back { version, .. } => panic!("goes back to {version}"),
    }
}

fn apps(root: &Root) -> Vec<String> {
    root.apps().map(|app| format!("{}x{}", app.id, app.instances)).collect()
}

fn shop() -> Root {
    let body = json!({
        "id": "/shop", "apps": [{"id": "web", "cmd": "x", "dependencies": ["/shop/db/main"]}],
        "groups": [{"id": "db", "apps": [{"id": "main", "cmd": "y", "instances": 3}], "dependencies": []}],
    });
    changed(&Root::new(at(0)), "/shop", body, 1).unwrap()
}

#[test]
fn groups_are_read_with_relative_ids_and_written_again() {
    let root = shop();
    let shown = root.render_group(&PathId::root(), Embed::ALL, &mut Ids).unwrap();
    let version = "1970-01-01T00:00:00.001Z";
    assert_eq!(
        shown,
        json!({"id": "/", "apps": [], "pods": [], "dependencies": [], "version": version, "groups": [
            {"id": "/shop", "apps": ["/shop/webx1"], "pods": [], "dependencies": [], "version": version, "groups": [
                {"id": "/shop/db", "apps": ["/shop/db/mainx3"], "pods": [], "groups": [], "dependencies": [],
                 "version": version}
            ]}
        ]})
    );
    let flat = Embed { groups: false, ..Embed::ALL };
    let shown = root.render_group(&PathId::parse("/shop").unwrap(), flat, &mut Ids).unwrap();
    assert_eq!((&shown["apps"], &shown["groups"]), (&json!(["/shop/webx1"]), &json!([])));
    assert!(root.render_group(&PathId::parse("/none").unwrap(), Embed::ALL, &mut Ids).is_none());
}

#[test]
fn lists_that_are_present_replace_and_absent_ones_keep() {
    let root = shop();
    assert_eq!(apps(&changed(&root, "/shop", json!({"dependencies": []}), 2).unwrap()), apps(&root));
    let two = json!({"apps": [{"id": "web", "cmd": "x"}, {"id": "api", "cmd": "z"}]});
    assert_eq!(apps(&changed(&root, "/shop", two, 2).unwrap()), ["/shop/apix1", "/shop/db/mainx3", "/shop/webx1"]);
    assert_eq!(apps(&changed(&root, "/shop", json!({"apps": []}), 2).unwrap()), ["/shop/db/mainx3"]);
    assert_eq!(apps(&changed(&root, "/shop", json!({"groups": []}), 2).unwrap()), ["/shop/webx1"]);
    assert_eq!(apps(&changed(&root, "/", json!({"groups": []}), 2).unwrap()), [""; 0]);
}

#[test]
fn the_same_body_again_changes_no_app() {
    let root = shop();
    let same = json!({"apps": [{"id": "web", "cmd": "x", "dependencies": ["/shop/db/main"]}]});
    let again = changed(&root, "/shop", same, 9).unwrap();
    assert_eq!(again.changed_apps(&root), []);
}

#[test]
fn pods_are_not_made_by_groups() {
    let error = changed(&shop(), "/shop", json!({"pods": [{"id": "p"}]}), 2).unwrap_err();
    assert!(error.to_string().starts_with("/pods(0): there is no pod /shop/p"), "{error}");
}

#[test]
fn ids_are_seen_from_the_address() {
    let one = || json!([{"id": "a", "cmd": "x"}]);
    for (address, id, expected) in [
        ("/", json!("/product"), "/product/a"),
        ("/", json!("product"), "/product/a"),
        ("/foo", json!("bar"), "/foo/bar/a"),
        ("/foo", json!("foo"), "/foo/foo/a"),
        ("/foo", json!("/foo"), "/foo/a"),
        ("/foo", json!("/other"), "/other/a"),
        ("/foo/bar", json!("../baz"), "/foo/baz/a"),
        ("/foo", Value::Null, "/foo/a"),
    ] {
        let root = changed(&Root::new(at(0)), address, json!({"id": id, "apps": one()}), 1).unwrap();
        assert_eq!(apps(&root), [format!("{expected}x1")], "{address} {id}");
    }
}

#[test]
fn relative_dependencies_of_apps_belong_to_their_group() {
    let apps = json!([{"id": "web", "cmd": "x", "dependencies": ["db", "../mail/smtp", "/cache"]}]);
    let root = changed(&Root::new(at(0)), "/shop", json!({"apps": apps}), 1).unwrap();
    let web = root.app(&PathId::parse("/shop/web").unwrap()).unwrap();
    let dependencies: Vec<&str> = web.dependencies.iter().map(PathId::as_str).collect();
    assert_eq!(dependencies, ["/cache", "/mail/smtp", "/shop/db"]);
}

#[test]
fn scaling_what_is_not_there_makes_an_empty_group() {
    let root = changed(&shop(), "/none", json!({"scaleBy": 2}), 2).unwrap();
    assert!(root.group(&PathId::parse("/none").unwrap()).is_some());
    assert_eq!(apps(&root), apps(&shop()));
}

#[test]
fn apps_may_have_the_role_of_their_top_level_group() {
    let body = |role: &str| json!({"groups": [{"id": "eu", "apps": [{"id": "a", "cmd": "x", "role": role}]}]});
    let root = changed(&Root::new(at(0)), "/dev", body("dev"), 1).unwrap();
    assert_eq!(root.roles().collect::<Vec<_>>(), ["dev"]);
    let error = changed(&Root::new(at(0)), "/dev", body("eu"), 1).unwrap_err();
    assert_eq!(error.to_string(), "/groups(0)/apps(0)/role: got eu, expected one of: [*, dev]");
}

#[test]
fn groups_may_enforce_their_role() {
    let apps = |role: Value| json!([{"id": "a", "cmd": "x", "role": role}]);
    let inner = |role: Value| json!({"id": "/prod", "enforceRole": true, "groups": [{"id": "eu", "apps": apps(role)}]});
    let root = changed(&Root::new(at(0)), "/", inner(Value::Null), 1).unwrap();
    assert_eq!(root.roles().collect::<Vec<_>>(), ["prod"], "it is what apps have that name none");
    let shown = root.render_group(&PathId::parse("/prod").unwrap(), Embed::ALL, &mut Ids).unwrap();
    assert_eq!((&shown["enforceRole"], &shown["groups"][0]["enforceRole"]), (&json!(true), &Value::Null));
    let error = changed(&Root::new(at(0)), "/", inner(json!("*")), 1).unwrap_err();
    assert_eq!(error.to_string(), "/groups(0)/apps(0)/role: got *, expected one of: [prod]");
    let both = json!({"enforceRole": false, "apps": apps(Value::Null)});
    let error = changed(&root, "/prod", both, 2).unwrap_err().to_string();
    assert!(error.starts_with("/enforceRole: enforceRole cannot be modified in a request that"), "{error}");
    let free = changed(&root, "/prod", json!({"enforceRole": false}), 2).unwrap();
    assert!(free.enforcing().is_empty() && free.apps_len() == 1);
    let low = changed(&root, "/prod/eu", json!({"enforceRole": true}), 2).unwrap_err().to_string();
    assert!(low.starts_with("/enforceRole: enforceRole can only be set for top-level groups"), "{low}");
}

#[test]
fn scaling_multiplies_and_rounds_up() {
    let root = changed(&shop(), "/shop", json!({"scaleBy": 1.5}), 2).unwrap();
    assert_eq!(apps(&root), ["/shop/db/mainx5", "/shop/webx2"]);
}

#[test]
fn a_version_alone_goes_back() {
    let version = "2020-01-01T00:00:00.000Z";
    let id = PathId::parse("/shop").unwrap();
    let back = change(&json!({"version": version}), &id, &shop(), at(2), &Capabilities::default());
    assert_eq!(back.unwrap(), GroupChange::Back { id, version: version.parse().unwrap() });
    assert!(changed(&shop(), "/shop", json!({"version": version, "apps": []}), 2).is_ok());
}

#[test]
fn errors_say_where_in_the_tree_they_are() {
    let body = json!({"groups": [
        {"id": "a", "apps": [{"cmd": "x"}]},
        {"apps": [{"id": "b", "cpus": "1"}]},
        {"id": "c", "groups": [[]]},
    ]});
    let refusal = changed(&Root::new(at(0)), "/", body, 1).unwrap_err();
    let paths: Vec<&str> = refusal.details().iter().map(|detail| detail.path.as_str()).collect();
    assert_eq!(paths, ["/groups(0)/apps(0)/id", "/groups(1)/apps(0)/cpus", "/groups(2)/groups(0)"]);
    let refusal = changed(&Root::new(at(0)), "/", json!({"groups": [{"apps": []}]}), 1).unwrap_err();
    assert_eq!(refusal, Refusal::invalid("/groups(0)/id", "not defined"));
    let body = json!({"groups": [{"id": "/elsewhere/a", "apps": []}, {"id": "b", "apps": [
        {"id": "/x", "cmd": "x"}, {"id": "y"}, {"id": "z", "cmd": "z"}, {"id": "z", "cmd": "z"}
    ]}]});
    let refusal = changed(&Root::new(at(0)), "/", body, 1).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "/groups(0)/id: Identifier is not child of '/'; write an id in it, such as 'a'; \
         /groups(1)/apps(0)/id: Identifier is not child of '/b'; write an id in it, such as 'x'; \
         /groups(1)/apps(1): AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.; \
         /groups(1)/apps(3)/id: /b/z appears twice in this group"
    );
}

#[test]
fn service_ports_of_a_group_do_not_meet() {
    let app = |id: &str, ports: Value| json!({"id": id, "cmd": "x", "ports": ports});
    let body = json!({"apps": [app("a", json!([0, 0])), app("b", json!([10_000])), app("c", json!([0]))]});
    let root = changed(&Root::new(at(0)), "/g", body, 1).unwrap();
    let ports: Vec<Vec<u16>> = root.apps().map(|app| app.service_ports()).collect();
    assert_eq!(ports, [vec![10_001, 10_002], vec![10_000], vec![10_003]]);
}
