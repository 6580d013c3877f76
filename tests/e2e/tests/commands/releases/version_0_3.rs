//! The state and the backup of the release of 2026-12-28, with secrets, a stable address and a policy for jobs.

use super::{
    secured::{DAY, failed_and_held_jobs, prints, text, up_at, users},
    unpack,
};
use e2e::{binary::program, cluster::up::LocalCluster, process::machine::Network, wait::block_until};
use serde_json::{Value, json};
use std::path::Path;
use tempfile::TempDir;

/// 2026-12-29T00:00Z, in seconds. The certificates expire 29 days later.
const DAY_AFTER: i64 = 1_798_502_400;

const STABLE_ADDRESS: &str = "198.18.240.26";

#[harness::test]
fn the_state_of_the_release_of_2026_12_28_opens() {
    let home = prepare();
    check(&up_at(DAY_AFTER, home.path(), "state"), home.path());
}

#[harness::test]
fn the_state_of_the_release_of_2026_12_28_opens_after_its_certificates_expired() {
    let home = prepare();
    check(&up_at(DAY_AFTER + 1500 * DAY, home.path(), "state"), home.path());
}

#[harness::test]
fn the_backup_of_the_release_of_2026_12_28_is_restored() {
    let home = prepare();
    let restore = ["backup", "restore", "cluster.backup", "--dir", "new"];
    assert_cmd::Command::new(program()).args(restore).current_dir(&home).assert().success();
    let cluster = up_at(DAY_AFTER, home.path(), "new");
    // The backup has no volume, and the list does not wait for its agent.
    super::have_volumes(&cluster, &json!([]));
    cluster.proffer(&["agent", "gone", "A1-1"]).success();
    check(&cluster, home.path());
}

fn prepare() -> TempDir {
    harness::require!(Program("haproxy"), Program("curl"), Program("dig"));
    // All these tests have the same stable address.
    Network::enter().unwrap();
    unpack("2026-12-28", &["agent1"])
}

fn check(cluster: &LocalCluster, home: &Path) {
    apps(cluster);
    super::have_roles(cluster, "marathon", "*");
    secrets(cluster);
    jobs(cluster);
    users(cluster, home);
}

fn apps(cluster: &LocalCluster) {
    let app = |id| cluster.json(&["app", "show", id, "--json"]);
    block_until("both apps run", || app("/shop/web")["tasksRunning"] == 2 && app("/collector")["tasksRunning"] == 1);
    let scaling: Value =
        serde_json::from_str(app("/shop/web")["labels"]["PROFFER_AUTOSCALE"].as_str().unwrap()).unwrap();
    assert_eq!([&scaling["minInstances"], &scaling["maxInstances"]], [2, 4]);
    assert_eq!(app("/collector")["labels"]["PROFFER_EVERY_AGENT"], "true");
    // dig hangs with libfaketime.
    prints(
        cluster,
        &format!("LD_PRELOAD= dig @127.0.0.1 -p {} +short web.shop.vip.proffer", cluster.dns_port()),
        STABLE_ADDRESS,
    );
}

fn secrets(cluster: &LocalCluster) {
    let versions = cluster.json(&["secret", "versions", "/shop/password", "--json"]);
    let versions =
        versions.as_array().unwrap().iter().map(|one| json!([one["version"], one["createdBy"], one["current"]]));
    assert_eq!(Value::from_iter(versions), json!([[2, "user:alice", true], [1, "user:root", false]]));
    assert!(text(cluster, &["config", "list"]).contains("/shop/greeting.txt"));
    let request = format!("curl -sm 5 --noproxy '*' {STABLE_ADDRESS}:8088");
    prints(cluster, &request, "second-Zoë Hello ✓");
    cluster.proffer(&["secret", "rollback", "/shop/password"]).success();
    prints(cluster, &request, "first-Zoë Hello ✓");
}

fn jobs(cluster: &LocalCluster) {
    let jobs = "1|alice|physics|short|urgent|COMPLETED\n2|alice|physics|short|normal|FAILED\n\
                3_[1-5%2]|alice|physics|short|normal|PENDING\n";
    let report =
        "sreport -nP cluster UserUtilizationByAccount start=2026-12-28 end=2026-12-29 format=Login,Account,Jobs";
    for (line, expected) in [
        ("sinfo -ho %R", "short"),
        ("sacctmgr -nP show account format=account", "physics"),
        ("sacctmgr -nP show qos format=name", "urgent"),
        ("scontrol show licenses", "solver\n    Total=2 "),
        ("sacct -nPX -j1,2,3 -oJobID,User,Account,Partition,QOS,State", jobs),
        (report, "alice|physics|2"),
    ] {
        prints(cluster, line, expected);
    }
    failed_and_held_jobs(cluster);
}
