//! The state and the backup of the release of 2026-12-31, with volumes, owners' Unix ids and settings of roles.

use super::{
    have_roles, have_volumes,
    secured::{DAY, find, has_user, prints, text, up_at},
    unpack,
};
use e2e::{binary::program, cluster::up::LocalCluster, process::machine::Network};
use serde_json::json;
use std::{fs, path::Path};
use tempfile::TempDir;

/// 2027-01-01T00:00Z, in seconds. The certificates expire 29 days later.
const DAY_AFTER: i64 = 1_798_761_600;

const USED_VOLUME: &str = "shop_db.fadf712a-3936-875f-bfd0-36a4a591f4bb.0";
const KEPT_VOLUME: &str = "shop_old.aa0c26de-656d-89bd-9ad5-c499a591f4bb.0";

#[harness::test]
fn the_state_of_the_release_of_2026_12_31_opens() {
    opens_at(DAY_AFTER);
}

#[harness::test]
fn the_state_of_the_release_of_2026_12_31_opens_after_its_certificates_expired() {
    opens_at(DAY_AFTER + 1500 * DAY);
}

#[harness::test]
fn the_backup_of_the_release_of_2026_12_31_is_restored() {
    let home = prepare();
    let restore = ["backup", "restore", "cluster.backup", "--dir", "new"];
    assert_cmd::Command::new(program()).args(restore).current_dir(&home).assert().success();
    let cluster = up_at(DAY_AFTER, home.path(), "new");
    for volume in [USED_VOLUME, KEPT_VOLUME] {
        proffer_prints(&cluster, "volume list --json", volume);
    }
    cluster.proffer(&["agent", "gone", "A1-1"]).success();
    cluster.proffer(&["backup", "release"]).success();
    check(&cluster, home.path());
}

fn prepare() -> TempDir {
    Network::enter().unwrap();
    unpack("2026-12-31", &["agent1"])
}

fn proffer_prints(cluster: &LocalCluster, line: &str, expected: &str) {
    prints(cluster, &format!("{} {line}", program().display()), expected);
}

fn opens_at(time: i64) {
    let home = prepare();
    // The earlier instances have printed the same line as the new one must.
    for sandbox in fs::read_dir(home.path().join("state/agent1/sandboxes/F1-2")).unwrap() {
        fs::write(sandbox.unwrap().path().join("stdout"), "").unwrap();
    }
    let cluster = up_at(time, home.path(), "state");
    proffer_prints(&cluster, "logs /shop/db", "row-of-/shop/db-1798708506 app-Zoë 2100701794");
    have_volumes(&cluster, &json!([[USED_VOLUME, "/shop/db", "in use"], [KEPT_VOLUME, "/shop/old", "kept"]]));
    proffer_prints(&cluster, "volume export /shop/old | tar -xO --no-anchored row", "row-of-/shop/old-1798708508");
    check(&cluster, home.path());
}

fn check(cluster: &LocalCluster, home: &Path) {
    roles(cluster);
    let secrets = cluster.json(&["secret", "list", "--json"]);
    for (path, apps) in [("/shop/password", json!(["/shop/db"])), ("/shop/job-key", json!([]))] {
        assert_eq!(find(&secrets, "path", path)["versions"][0]["usedBy"], apps);
    }
    has_user(cluster, "alice", &["framework:shop", "deploy:/shop", "jobs"], &home.join("alice.token"));
    has_user(cluster, "bob~2", &["view"], &home.join("bob.token"));
    jobs(cluster);
}

fn roles(cluster: &LocalCluster) {
    have_roles(cluster, "services", "jobs");
    let roles = cluster.json(&["roles", "--json"]);
    assert_eq!(find(&roles, "role", "services")["guarantee"], "cpus:0.5;mem:128");
    assert_eq!(find(&roles, "role", "jobs")["reclaimable_ms"], 120_000);
}

fn jobs(cluster: &LocalCluster) {
    prints(cluster, "sacct -nPX -j1,2 -oJobID,User,State", "1|alice|COMPLETED\n2|alice|PENDING\n");
    let report = "sreport -nP cluster UserUtilizationByAccount start=2026-12-31 end=2027-01-01 format=Login,Jobs";
    prints(cluster, report, "alice|1");
    assert!(text(cluster, &["job", "policy", "show"]).contains("[per_user]\ncpus = 1\n"));
    assert_eq!(cluster.json(&["job", "show", "2", "--json"])["spec"]["held"], true);
    cluster.proffer(&["job", "release", "2"]).success();
    proffer_prints(cluster, "job logs 2", "job-Zoë 2100278352");
}
