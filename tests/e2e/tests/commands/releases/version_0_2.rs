//! The state of the release of 2026-12-26, which is a secured cluster.

use super::{
    files,
    secured::{DAY, failed_and_held_jobs, find, text, up_at, users},
    unpack,
};
use e2e::{cluster::up::LocalCluster, wait::block_until};
use serde_json::{Value, json};
use std::path::Path;

/// 2026-12-27T00:00Z, in seconds. The certificates expire 29 days later.
const DAY_AFTER: i64 = 1_798_329_600;

#[harness::test]
fn the_state_of_the_release_of_2026_12_26_opens() {
    opens_at(DAY_AFTER);
}

#[harness::test]
fn the_state_of_the_release_of_2026_12_26_opens_after_its_certificates_expired() {
    opens_at(DAY_AFTER + 1500 * DAY);
}

fn opens_at(time: i64) {
    let home = unpack("2026-12-26", &["agent1"]);
    let state = home.path().join("state");
    let cluster = up_at(time, home.path(), "state");
    apps(&cluster, &state);
    jobs(&cluster, &state);
    roles(&cluster);
    users(&cluster, home.path());
    history(&cluster);
}

fn apps(cluster: &LocalCluster, state: &Path) {
    let app = |id| cluster.json(&["app", "show", id, "--json"]);
    block_until("/shop/web is healthy", || app("/shop/web")["tasksHealthy"] == 1);
    let web = app("/shop/web");
    assert_eq!((&web["instances"], &web["env"]["NAME"]), (&json!(1), &json!("Zoë ✓")), "{web}");
    let logs = || files(&state.join("agent1/volume-files"), "log");
    block_until("/db has written its line", || app("/db")["tasksRunning"] == 1 && logs().concat().lines().count() > 1);
    assert_eq!(logs(), ["start\nstart\n"], "a line for each start");
    super::have_volumes(cluster, &json!([["db.896c1345-4b27-45bd-a2a3-f6f6e3747da7.0", "/db", "in use"]]));
}

fn jobs(cluster: &LocalCluster, state: &Path) {
    block_until("the batch framework serves", || cluster.proffer(&["job", "list"]).try_success().is_ok());
    let sacct =
        cluster.command(&state.join("bin/sacct")).args(["-nP", "-j1", "-oJobID,JobName,State,Account"]).assert();
    let rows = String::from_utf8(sacct.success().get_output().stdout.clone()).unwrap();
    for row in ["1|steps|COMPLETED|physics", "1.0|echo|COMPLETED|physics", "1.1|true|COMPLETED|physics"] {
        assert!(rows.lines().any(|line| line == row), "{row} in\n{rows}");
    }
    failed_and_held_jobs(cluster);
}

fn roles(cluster: &LocalCluster) {
    super::have_roles(cluster, "marathon", "*");
    let roles = cluster.json(&["roles", "--json"]);
    let research = find(&roles, "role", "research");
    assert_eq!((&research["weight"], &research["limit"]), (&json!(2.0), &json!("cpus:1.5")));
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
