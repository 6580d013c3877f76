//! Starts the secured clusters of past releases, and checks what they all contain.

use anyhow::ensure;
use e2e::{
    binary::program,
    cluster::up::LocalCluster,
    wait::{WAIT_TIMEOUT, block_for},
};
use serde_json::{Value, json};
use std::{
    path::Path,
    time::{SystemTime, UNIX_EPOCH},
};

pub(super) const DAY: i64 = 24 * 60 * 60;

/// The library of Debian's faketime. The dynamic linker expands `$LIB`.
const FAKETIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";

/// Starts the cluster in this subdirectory. It and its clients have clocks that show this time, in seconds.
pub(super) fn up_at(time: i64, home: &Path, directory: &str) -> LocalCluster {
    harness::require!(Root, Program("python3"));
    let variables = variables_at(time, home, &home.join("state/master/security/administrator.token"));
    let environment: Vec<(&str, &str)> = variables.iter().map(|(name, value)| (*name, value.as_str())).collect();
    LocalCluster::up_with(1, &["--dir", home.join(directory).to_str().unwrap()], &environment)
}

/// The variables of servers and clients whose clocks show this time, in seconds. The servers keep all their history.
pub(super) fn variables_at(time: i64, home: &Path, token: &Path) -> Vec<(&'static str, String)> {
    harness::require!(Program("faketime"));
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs().cast_signed();
    let offset = format!("{:+}", time - now);
    let variables = [
        ("PROFFER_MASTER_EVENTS_KEEP", "9000days"),
        ("PROFFER_MASTER_HISTORY_KEEP", "9000days"),
        ("PROFFER_BATCH_KEEP", "9000days"),
        ("PROFFER_TOKEN_FILE", token.to_str().unwrap()),
        ("XDG_CONFIG_HOME", home.to_str().unwrap()),
        ("LD_PRELOAD", FAKETIME),
        ("FAKETIME", &offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    variables.map(|(name, value)| (name, value.to_owned())).into()
}

pub(super) fn text(cluster: &LocalCluster, arguments: &[&str]) -> String {
    String::from_utf8(cluster.proffer(arguments).success().get_output().stdout.clone()).unwrap()
}

/// Waits until a shell line prints this text. It can use Slurm's commands.
pub(super) fn prints(cluster: &LocalCluster, line: &str, expected: &str) {
    let script = format!("PATH={}/bin:$PATH; {line}", cluster.directory.display());
    let check = || {
        let output = cluster.command(Path::new("sh")).args(["-c", &script]).env("TZ", "UTC").output()?;
        ensure!(
            String::from_utf8_lossy(&output.stdout).contains(expected),
            "{line} prints no {expected:?}: {output:?}"
        );
        Ok(())
    };
    block_for(WAIT_TIMEOUT, check).unwrap();
}

pub(super) fn find<'a>(list: &'a Value, field: &str, value: &str) -> &'a Value {
    let found = list.as_array().unwrap().iter().find(|item| item[field] == value);
    found.unwrap_or_else(|| panic!("{value} is missing in {list}"))
}

pub(super) fn users(cluster: &LocalCluster, home: &Path) {
    has_user(cluster, "alice", &["deploy:/shop", "jobs"], &home.join("alice.token"));
    has_user(cluster, "bob", &["view"], &home.join("bob.token"));
}

pub(super) fn has_user(cluster: &LocalCluster, name: &str, permissions: &[&str], token: &Path) {
    let users = cluster.json(&["user", "list", "--json"]);
    assert_eq!(find(&users, "principal", &format!("user:{name}"))["permissions"], json!(permissions));
    let said = cluster.command(&program()).arg("whoami").env("PROFFER_TOKEN_FILE", token).assert().success();
    assert!(String::from_utf8_lossy(&said.get_output().stdout).contains(name), "{said}");
}

pub(super) fn failed_and_held_jobs(cluster: &LocalCluster) {
    let job = |id| cluster.json(&["job", "show", id, "--json"]);
    let failed = job("2");
    assert_eq!((&failed["state"], &failed["runs"][0]["end"]["exit_code"]), (&json!("FAILED"), &json!(3)), "{failed}");
    let held = job("3");
    let found = [&held["state"], &held["spec"]["held"], &held["spec"]["array"]];
    assert_eq!(found, [&json!("PENDING"), &json!(true), &json!("1-5%2")], "{held}");
}
