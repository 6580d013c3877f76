//! Where apps, jobs and `proffer run` place their tasks.

use super::failure;
use e2e::cluster::up::LocalCluster;
use std::collections::BTreeSet;

/// Adds a small app, and returns the hosts of its instances.
fn add(cluster: &LocalCluster, id: &str, fields: &[&str]) -> BTreeSet<String> {
    cluster.proffer(&[&["app", "add", id, "cmd=sleep 1000", "cpus=0.1", "mem=16"], fields].concat()).success();
    let app = cluster.json(&["app", "show", id, "--json"]);
    app["tasks"].as_array().unwrap().iter().map(|task| task["host"].as_str().unwrap().to_owned()).collect()
}

/// Runs two instances, and returns their hosts.
fn run(cluster: &LocalCluster, strategy: &str) -> BTreeSet<String> {
    let arguments = ["run", "--strategy", strategy, "--instances", "2", "--shell", "--", "echo $PROFFER_HOSTNAME"];
    let output = String::from_utf8(cluster.proffer(&arguments).success().get_output().stdout.clone()).unwrap();
    output.lines().map(|line| line.rsplit(' ').next().unwrap().to_owned()).collect()
}

/// Runs a small job, and returns its host.
fn job(cluster: &LocalCluster, options: &[&str]) -> BTreeSet<String> {
    let arguments = [&["job", "submit", "--wait", "--mem", "16"], options, &["--", "true"]].concat();
    let id = String::from_utf8(cluster.proffer(&arguments).success().get_output().stdout.clone()).unwrap();
    let job = cluster.json(&["job", "show", id.trim(), "--json"]);
    BTreeSet::from([job["runs"][0]["tasks"][0]["host"].as_str().unwrap().to_owned()])
}

#[harness::test]
fn small_apps_leave_an_agent_to_a_job_and_strategies_choose_agents() {
    let cluster = LocalCluster::up(2);
    let used = add(&cluster, "/first", &[]);
    assert_eq!(add(&cluster, "/second", &[]), used);
    // On a machine with two cores, one CPU is a whole agent. On larger ones, --exclusive makes it so.
    let whole = job(&cluster, &["--cpus", "1", "--exclusive"]);
    assert_ne!(whole, used);

    assert_eq!(run(&cluster, "binpack"), used);
    assert_eq!(job(&cluster, &["--cpus", "0.1", "--strategy", "spread"]), whole);
    assert_eq!(add(&cluster, "/packed", &["instances=2", "placementStrategy=binpack"]), used);
    assert_eq!(run(&cluster, "spread").len(), 2);
    assert_eq!(add(&cluster, "/pair", &["instances=2"]).len(), 2);

    let said = failure(&cluster.proffer(&["run", "--strategy", "tight", "--", "true"]).code(2));
    assert!(said.contains("--strategy") && said.contains("must be spread, binpack or random"), "{said}");
    cluster.down();
}
