use super::*;
use crate::{app, capabilities::Capabilities, group::finalize, pods};
use proptest::prelude::*;
use serde_json::{Value, json};

fn app(id: &str, label: &str) -> Value {
    json!({"id": id, "cmd": "serve", "labels": {"VIP_0": label}})
}

fn empty() -> Root {
    Root::new(Timestamp::from_millis(0))
}

/// The tree with these apps and pods, before it is finalized.
fn with(before: &Root, bodies: &[Value], version: Timestamp) -> Root {
    let mut after = before.clone();
    let capabilities = Capabilities::default();
    for body in bodies {
        if body.get("containers").is_some() {
            after.put_pod(Arc::new(pods::define(body, None, &capabilities).unwrap()), version);
        } else {
            after.put_app(Arc::new(app::define(body, &capabilities).unwrap()), version);
        }
    }
    after
}

fn submit_in(range: &str, before: &Root, bodies: &[Value]) -> Result<Root, String> {
    let version = Timestamp::from_millis(before.version().millis() + 1);
    let capabilities = Capabilities { stable_addresses: range.parse().unwrap(), ..Capabilities::default() };
    finalize(before, with(before, bodies, version), version, &capabilities).map_err(|refusal| refusal.to_string())
}

fn submit(before: &Root, bodies: &[Value]) -> Result<Root, String> {
    submit_in("198.18.0.0/16", before, bodies)
}

fn spec(root: &Root, id: &str) -> RunSpec {
    RunSpec::find(root, &PathId::parse(id).unwrap()).unwrap()
}

fn label(root: &Root, id: &str) -> String {
    stored_label(&spec(root, id)).cloned().unwrap_or_default()
}

fn address(name: &str) -> Ipv4Addr {
    candidates(name, STABLE_ADDRESSES).next().unwrap()
}

#[test]
fn labels_of_apps_ports_mappings_and_endpoints_get_addresses() {
    let vip = |value: &str| json!({"VIP_0": value});
    let ports = json!([{"port": 0, "labels": vip("/two:80")}, {"port": 0, "labels": vip("two:81")}]);
    let mappings = json!([{"containerPort": 1}, {"containerPort": 2, "labels": vip("/box:80")}]);
    let endpoints = json!([{"name": "http", "hostPort": 0, "labels": vip("/pod:80")}]);
    let bodies = [
        app("/db", " /Shop/DB:5432\r\n"),
        json!({"id": "/two", "cmd": "serve", "portDefinitions": ports}),
        json!({"id": "/box", "networks": [{"mode": "container/bridge"}],
               "container": {"type": "DOCKER", "docker": {"image": "web"}, "portMappings": mappings}}),
        json!({"id": "/pod", "containers": [{"name": "web", "resources": {"cpus": 0.1, "mem": 32},
               "exec": {"command": {"shell": "serve"}}, "endpoints": endpoints}]}),
    ];
    let root = submit(&empty(), &bodies).unwrap();
    assert_eq!(label(&root, "/db"), format!("db.shop:5432 {} 0", address("db.shop")));
    assert_eq!(label(&root, "/two"), format!("two:80 {0} 0, two:81 {0} 1", address("two")));
    assert_eq!(label(&root, "/box"), format!("box:80 {} 1", address("box")));
    assert_eq!(label(&root, "/pod"), format!("pod:80 {} 0", address("pod")));
    let again = submit(&root, &bodies).unwrap();
    assert!(changes(&root, &again).is_empty(), "the same files change nothing");
}

#[test]
fn a_name_has_one_owner() {
    let root = submit(&empty(), &[app("/db", "/db:5432")]).unwrap();
    let refusal = "/labels/VIP_0: the stable address db.vip of /a already belongs to /db; choose another name";
    assert_eq!(submit(&root, &[app("/a", "/db:1")]).unwrap_err(), refusal);
    assert_eq!(submit(&root, &[app("/a", "/db:1"), app("/db", "/db:2")]).unwrap_err(), refusal);
    assert!(submit(&root, &[app("/a", "/x:1"), app("/b", "/x:1")]).unwrap_err().contains("belongs to /a"));
}

#[test]
fn a_name_keeps_its_address_until_the_range_is_full() {
    let submit = |root: &Root, bodies: &[Value]| submit_in("10.9.0.0/30", root, bodies);
    let root = submit(&empty(), &[app("/a", "/a:1"), app("/c", "/c:1")]).unwrap();
    let a = label(&root, "/a");
    let c = label(&root, "/c");
    assert_ne!(a[1..], c[1..]);
    assert!(submit(&root, &[app("/b", "/b:1")]).unwrap_err().contains("no address in 10.9.0.0/30 is free for b.vip"));
    let swapped = submit(&root, &[app("/a", "/c:1"), app("/c", "/a:1")]).unwrap();
    assert_eq!((label(&swapped, "/a"), label(&swapped, "/c")), (c, a));
    let freed = submit(&root, &[json!({"id": "/a", "cmd": "serve"})]).unwrap();
    assert_eq!(label(&freed, "/a"), "");
    submit(&freed, &[app("/b", "/b:1")]).unwrap();
}

#[test]
fn clients_cannot_choose_addresses() {
    let forged = json!({"id": "/a", "cmd": "serve", "labels": {STABLE_ADDRESSES_LABEL: "db:5432 198.18.0.1 0"}});
    assert_eq!(label(&submit(&empty(), &[forged]).unwrap(), "/a"), "");
}

#[test]
fn invalid_labels_are_refused_by_name() {
    for value in ["", "/db", "/db:0", "/db:65536", "/:80", "/a b:80", "/a,b:80", "/-a:80", "/a//b:80", "10.0.0.1:80"] {
        let refusal = submit(&empty(), &[app("/a", value)]).unwrap_err();
        assert!(refusal.starts_with("/labels/VIP_0: must be a name and a port"), "{value}: {refusal}");
    }
    let refusal = |labels: Value, ports: Value| {
        submit(&empty(), &[json!({"id": "/a", "cmd": "x", "labels": labels, "portDefinitions": ports})]).unwrap_err()
    };
    assert!(refusal(json!({"VIP_1": "/a:1"}), json!([{"port": 0}])).contains("no port with the index 1"));
    let udp = refusal(json!({}), json!([{"port": 0, "protocol": "udp", "labels": {"VIP_0": "/a:1"}}]));
    assert!(udp.starts_with("/portDefinitions(0)/labels/VIP_0: stable addresses only carry TCP"), "{udp}");
    let twice = refusal(json!({"VIP_0": "/a:1", "VIP_1": "/a:1"}), json!([{"port": 0}, {"port": 0}]));
    assert!(twice.contains("already leads to another port"), "{twice}");
}

#[test]
fn apps_of_earlier_releases_can_be_scaled_and_changed() {
    let body = |cmd: &str, instances: u32| {
        json!({"id": "/a", "cmd": cmd, "instances": instances, "portDefinitions": [{"port": 7}],
               "labels": {"VIP_0": "10.0.0.1:80", "VIP_00": "/a:80"}})
    };
    let root = with(&empty(), &[body("old", 1)], Timestamp::from_millis(1));
    let scaled = submit(&root, &[body("old", 2)]).unwrap();
    assert_eq!(spec(&scaled, "/a").config_version(), spec(&root, "/a").config_version());
    assert_eq!(label(&submit(&root, &[body("new", 1)]).unwrap(), "/a"), format!("a:80 {} 0", address("a")));
}

#[test]
fn apps_that_were_stored_with_one_name_can_be_changed() {
    let body = |id: &str, cmd: &str| json!({"id": id, "cmd": cmd, "portDefinitions": [{"port": id.len()}], "labels": {"VIP_0": "/db:80"}});
    let root = with(&empty(), &[body("/a", "old"), body("/bb", "old")], Timestamp::from_millis(1));
    let root = submit(&root, &[body("/a", "new")]).unwrap();
    let root = submit(&root, &[body("/bb", "new")]).unwrap();
    assert_eq!(label(&root, "/a"), format!("db:80 {} 0", address("db")));
    assert_eq!(label(&root, "/bb"), "");
}

proptest! {
    #[test]
    fn names_never_contain_separators(value in "[a-zA-Z0-9/:., é-]{0,8}:[0-9]{0,6}") {
        if let Some((name, _)) = labels::parse(&value) {
            prop_assert!(!name.is_empty() && !name.contains([' ', ',', ':', '/']));
        }
    }
}

#[test]
fn a_rollback_does_not_take_a_name_from_its_new_owner() {
    let first = submit(&empty(), &[app("/a", "/db:5432")]).unwrap();
    let renamed = submit(&first, &[app("/a", "/other:5432")]).unwrap();
    let roll_back = |now: &Root| {
        let mut back = now.clone();
        back.put_app(Arc::clone(first.app(&PathId::parse("/a").unwrap()).unwrap()), now.version());
        crate::group::check_rollback(now, &back).map_err(|refusal| refusal.to_string())
    };
    assert_eq!(roll_back(&renamed), Ok(()));
    let taken = submit(&renamed, &[app("/b", "/db:5432")]).unwrap();
    assert!(roll_back(&taken).unwrap_err().contains("db.vip of /a now belongs to /b"));
}
