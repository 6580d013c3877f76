//! The changes. A program that mentions `crash` exits after four seconds, and one that mentions `silent` never answers.

use serde_json::{Value, json};

/// Fields that the server writes, or that are other names of fields in the table.
pub(super) const NO_SETTINGS: [&str; 6] = ["id", "version", "versionInfo", "ports", "uris", "storeUrls"];

/// Each has the fields that differ from [`app`].
pub(super) struct Row {
    pub(super) before: Value,
    pub(super) correct: Value,
    pub(super) wrong: Value,
}

pub(super) fn app() -> Value {
    json!({
        "id": "/web", "cmd": "serve", "cpus": 1, "mem": 10, "instances": 2, "portDefinitions": [{"name": "http"}],
        "labels": {"HAPROXY_0_VHOST": "shop.test", "VIP_0": "/web:8000"}, "healthChecks": [check("/health", 0)],
    })
}

fn check(path: &str, port: u32) -> Value {
    json!({"protocol": "HTTP", "path": path, "portIndex": port, "gracePeriodSeconds": 20})
}

fn with(fields: &Value, name: &str, value: Value) -> Value {
    let mut fields = fields.clone();
    fields[name] = value;
    fields
}

pub(super) fn rows() -> Vec<Row> {
    let single =
        single_fields().into_iter().map(|(name, correct, wrong)| (json!({name: correct}), json!({name: wrong})));
    let all = single.chain(related_fields()).chain(routes());
    let mut rows: Vec<Row> = all.map(|(correct, wrong)| Row { before: json!({}), correct, wrong }).collect();
    let unchecked = json!({"healthChecks": []});
    let tcp = json!({"protocol": "TCP"});
    let checks = |list: Value| json!({"healthChecks": list});
    let ready = json!({"readinessChecks": [{"path": "/health", "portName": "http"}]});
    let crash = json!({"cmd": "crash"});
    for (before, correct, wrong) in [
        (&unchecked, json!({"cmd": "serve 2"}), crash.clone()),
        (&unchecked, checks(json!([check("/health", 0)])), checks(json!([check("/helth", 0)]))),
        (&json!({}), unchecked.clone(), with(&unchecked, "cmd", "crash".into())),
        (&checks(json!([tcp, check("/health", 0)])), json!({"cmd": "serve 2"}), json!({"env": {"PAGE": "/moved"}})),
        (&ready, json!({"readinessChecks": []}), json!({"cmd": "crash", "readinessChecks": []})),
        (&json!({"upgradeStrategy": {"maximumOverCapacity": 0}}), json!({"cmd": "serve 2"}), crash),
    ] {
        rows.push(Row { before: before.clone(), correct, wrong });
    }
    rows
}

fn single_fields() -> Vec<(&'static str, Value, Value)> {
    let image = |name: &str| json!({"type": "DOCKER", "docker": {"image": name}});
    let with_user = |user: &str| json!({"docker": {"image": "web", "parameters": [{"key": "user", "value": user}]}});
    let ready = |path: &str| json!([{"path": path, "portName": "http"}]);
    vec![
        ("cmd", json!("serve 2"), json!("crash")),
        ("cmd", json!("serve 3"), json!("silent")),
        ("cpus", json!(2), json!(100)),
        ("mem", json!(20), json!(100_000)),
        ("disk", json!(10), json!(100_000)),
        ("gpus", json!(1), json!(100)),
        ("resourceLimits", json!({"cpus": 2}), json!({"cpus": 0.5})),
        ("instances", json!(3), json!(-1)),
        ("executor", json!("//cmd"), json!("/own")),
        ("env", json!({"MODE": "fast"}), json!({"MODE": "crash"})),
        ("env", json!({"LISTEN": "0"}), json!({"LISTEN": "1"})),
        ("user", json!("web"), json!("crash")),
        ("user", json!("1000"), json!("1000:1000")),
        ("container", with_user("1000"), with_user("1000:1000")),
        ("role", json!("*"), json!("no role")),
        ("container", image("web:2"), image("web:crash")),
        ("constraints", json!([["hostname", "GROUP_BY"]]), json!([["hostname", "IS", "nowhere"]])),
        ("placementStrategy", json!("binpack"), json!("tight")),
        ("acceptedResourceRoles", json!(["*"]), json!(["others"])),
        ("fetch", json!([{"uri": "http://files/a"}]), json!([{"uri": "http://files/crash"}])),
        ("readinessChecks", ready("/health"), ready("/helth")),
        ("upgradeStrategy", json!({"maximumOverCapacity": 0.5}), json!({"maximumOverCapacity": 2})),
        ("backoffSeconds", json!(2), json!(-1)),
        ("backoffFactor", json!(2), json!(0.5)),
        ("maxLaunchDelaySeconds", json!(60), json!("long")),
        ("killSelection", json!("OLDEST_FIRST"), json!("ANY")),
        ("unreachableStrategy", json!("disabled"), json!({"inactiveAfterSeconds": 9, "expungeAfterSeconds": 1})),
        ("taskKillGracePeriodSeconds", json!(9), json!(-1)),
        ("dependencies", json!(["/other"]), json!(["/web"])),
        ("secrets", json!({"pw": {"source": "secret:/pw"}}), json!({"pw": {"source": "secret:/unknown"}})),
        ("tty", json!(false), json!("yes")),
        ("autoscale", json!({"minInstances": 2, "maxInstances": 4, "cpuPercent": 50}), json!({"maxInstances": 4})),
        ("everyAgent", json!(true), json!("all")),
    ]
}

/// Changes of which one field needs another.
fn related_fields() -> Vec<(Value, Value)> {
    let bridge = json!({
        "networks": [{"mode": "container/bridge"}], "portDefinitions": null,
        "labels": {"VIP_0": "/web:8000"},
        "container": {"docker": {"image": "web"}, "portMappings": [{"name": "http", "containerPort": 80, "hostPort": 0}]},
    });
    let fixed = |port: u16| json!({"requirePorts": true, "portDefinitions": [{"name": "http", "port": port}]});
    let moved = json!({"healthChecks": [check("/moved", 0)], "env": {"PAGE": "/moved"}});
    vec![
        (json!({"cmd": null, "args": ["serve"]}), json!({"cmd": null, "args": ["crash"]})),
        (bridge.clone(), with(&bridge, "cmd", "silent".into())),
        (fixed(31_099), fixed(99)),
        (moved, json!({"healthChecks": [check("/helth", 0)]})),
    ]
}

/// Changes of the way from a client to the program.
fn routes() -> Vec<(Value, Value)> {
    let new_first_port = json!({
        "portDefinitions": [{"name": "admin"}, {"name": "http"}], "healthChecks": [check("/health", 1)],
        "labels": {"HAPROXY_0_VHOST": null, "VIP_0": null, "HAPROXY_1_VHOST": "shop.test", "VIP_1": "/web:8000"},
    });
    let grpc = json!({"labels": {"HAPROXY_0_BACKEND_PROTOCOL": "grpc"}, "env": {"SPEAKS": "grpc"}});
    let renamed = json!({"labels": {"HAPROXY_0_VHOST": "new.test", "VIP_0": "/new:8000"}, "cmd": "crash"});
    let label = |name: &str, value: &str| json!({"labels": {name: value}});
    vec![
        (with(&new_first_port, "env", json!({"LISTEN": "1"})), new_first_port),
        (grpc.clone(), with(&grpc, "cmd", "crash".into())),
        (label("HAPROXY_0_VHOST", "shop.test,www.shop.test"), renamed),
        (label("HAPROXY_0_STICKY", "true"), label("HAPROXY_0_STICKY", "always")),
        (label("HAPROXY_0_PORT", "9000"), label("HAPROXY_0_PORT", "ninety")),
        (label("HAPROXY_0_PORT", "9001"), label("HAPROXY_0_PORT", "9090")),
        (label("HAPROXY_0_SSL_CERT", "/etc/ssl/shop.pem"), label("HAPROXY_0_SSL_CERT", "/etc/ssl/missing.pem")),
        (label("HAPROXY_0_BACKEND_TLS", "false"), label("HAPROXY_0_BACKEND_TLS", "true")),
    ]
}
