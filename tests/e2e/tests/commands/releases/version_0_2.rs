//! The state of the release of 2026-12-26, which is a secured cluster.

use super::{files, unpack};
use e2e::{binary::program, cluster::up::LocalCluster, wait::block_until};
use serde_json::{Value, json};
use std::{
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

/// 2026-12-27T00:00Z, in seconds. The certificates expire 29 days later.
const DAY_AFTER: i64 = 1_798_329_600;
const DAY: i64 = 24 * 60 * 60;

/// The library of Debian's faketime. The dynamic linker expands `$LIB`.
const FAKETIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";

#[harness::test]
fn the_state_of_the_release_of_2026_12_26_opens() {
    e2e::require!(Root);
    opens_at(DAY_AFTER);
}

#[harness::test]
fn the_state_of_the_release_of_2026_12_26_opens_after_its_certificates_expired() {
    e2e::require!(Root);
    opens_at(DAY_AFTER + 1500 * DAY);
}

/// Starts the cluster and its clients with clocks that show this time.
fn opens_at(time: i64) {
    let home = unpack("2026-12-26", &["agent1"]);
    let state = home.path().join("state");
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed();
    let (offset, token) = (format!("{:+}", time - now), state.join("master/security/administrator.token"));
    let environment = [
        ("PROFFER_MASTER_EVENTS_KEEP", "9000days"),
        ("PROFFER_MASTER_HISTORY_KEEP", "9000days"),
        ("PROFFER_BATCH_KEEP", "9000days"),
        ("PROFFER_TOKEN_FILE", token.to_str().unwrap()),
        ("XDG_CONFIG_HOME", home.path().to_str().unwrap()),
        ("LD_PRELOAD", FAKETIME),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    let cluster = LocalCluster::up_with(1, &["--dir", state.to_str().unwrap()], &environment);
    apps(&cluster, &state);
    jobs(&cluster, &state);
    roles(&cluster);
    users(&cluster, home.path());
    history(&cluster);
}

fn text(cluster: &LocalCluster, arguments: &[&str]) -> String {
    String::from_utf8(cluster.proffer(arguments).success().get_output().stdout.clone()).unwrap()
}

fn apps(cluster: &LocalCluster, state: &Path) {
    let app = |id| cluster.json(&["app", "show", id, "--json"]);
    block_until("/shop/web is healthy", || app("/shop/web")["tasksHealthy"] == 1);
    let web = app("/shop/web");
    assert_eq!((&web["instances"], &web["env"]["NAME"]), (&json!(1), &json!("Zoë ✓")), "{web}");
    let logs = || files(&state.join("agent1/volume-files"), "log");
    block_until("/db has written its line", || app("/db")["tasksRunning"] == 1 && logs().concat().lines().count() > 1);
    assert_eq!(logs(), ["start\nstart\n"], "a line for each start");
}

fn jobs(cluster: &LocalCluster, state: &Path) {
    let job = |id| cluster.json(&["job", "show", id, "--json"]);
    block_until("the batch framework serves", || cluster.proffer(&["job", "list"]).try_success().is_ok());
    let sacct =
        cluster.command(&state.join("bin/sacct")).args(["-nP", "-j1", "-oJobID,JobName,State,Account"]).assert();
    let rows = String::from_utf8(sacct.success().get_output().stdout.clone()).unwrap();
    for row in ["1|steps|COMPLETED|physics", "1.0|echo|COMPLETED|physics", "1.1|true|COMPLETED|physics"] {
        assert!(rows.lines().any(|line| line == row), "{row} in\n{rows}");
    }
    let failed = job("2");
    assert_eq!((&failed["state"], &failed["runs"][0]["end"]["exit_code"]), (&json!("FAILED"), &json!(3)), "{failed}");
    let held = job("3");
    let found = [&held["state"], &held["spec"]["held"], &held["spec"]["array"]];
    assert_eq!(found, [&json!("PENDING"), &json!(true), &json!("1-5%2")], "{held}");
}

fn find<'a>(list: &'a Value, field: &str, value: &str) -> &'a Value {
    let found = list.as_array().unwrap().iter().find(|item| item[field] == value);
    found.unwrap_or_else(|| panic!("{value} is missing in {list}"))
}

fn roles(cluster: &LocalCluster) {
    let roles = cluster.json(&["roles", "--json"]);
    let research = find(&roles, "role", "research");
    assert_eq!((&research["weight"], &research["limit"]), (&json!(2.0), &json!("cpus:1.5")));
}

fn users(cluster: &LocalCluster, home: &Path) {
    let users = cluster.json(&["user", "list", "--json"]);
    for (name, permissions) in [("alice", json!(["deploy:/shop", "jobs"])), ("bob", json!(["view"]))] {
        assert_eq!(find(&users, "principal", &format!("user:{name}"))["permissions"], permissions);
        let mut whoami = cluster.command(&program());
        let token = home.join(format!("{name}.token"));
        let said = whoami.arg("whoami").env("PROFFER_TOKEN_FILE", token).assert().success();
        assert!(String::from_utf8_lossy(&said.get_output().stdout).contains(name), "{said}");
    }
}

fn history(cluster: &LocalCluster) {
    let audit = text(cluster, &["audit", "--json", "--by", "alice", "--since", "9000days"]);
    let entries: Vec<Value> = audit.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let entries: Vec<Value> =
        entries.iter().map(|entry| json!([entry["action"], entry["object"], entry["result"]])).collect();
    assert_eq!(entries, [json!(["change app", "/shop/web", "done"]), json!(["change role", "", "refused"])]);
    for (name, event) in [("/shop/web", "scale /shop/web from 2 to 1 instance"), ("greeting", "Task greeting finished")]
    {
        let events = text(cluster, &["history", name]);
        assert!(events.contains(event), "{event} in\n{events}");
    }
}
