//! State that past releases stored opens after an upgrade. `tests/fixtures/releases` has a directory for each release,
//! whose README lists what must be visible.

mod secured;
mod version_0_1;
mod version_0_2;
mod version_0_3;
mod version_0_4;
mod version_0_5;

use e2e::{
    cluster::up::LocalCluster,
    wait::{WAIT_TIMEOUT, block_for},
};

use serde_json::json;
use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::Command,
};
use tempfile::TempDir;

/// Unpacks the state of the release of this date into the subdirectory `state`.
fn unpack(date: &str, agents: &[&str]) -> TempDir {
    let home = unpack_archive(&format!("{date}/up-state.tgz"));
    for agent in agents {
        // An agent refuses a copied work directory.
        fs::remove_file(home.path().join("state").join(agent).join("origin")).unwrap();
    }
    home
}

/// Unpacks a file of `tests/fixtures/releases` into a new directory.
fn unpack_archive(archive: &str) -> TempDir {
    let home = harness::directory("files").unwrap();
    // Tasks of other Unix users must reach their sandboxes.
    fs::set_permissions(&home, Permissions::from_mode(0o711)).unwrap();
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/releases").join(archive);
    let status = Command::new("tar").args(["--numeric-owner", "-xzf"]).arg(stored).arg("-C").arg(home.path()).status();
    assert!(status.unwrap().success());
    home
}

/// Waits until marathon-lite and the batch framework are connected with these roles.
fn have_roles(cluster: &LocalCluster, marathon: &str, batch: &str) {
    let check = || {
        let all = cluster.json(&["frameworks", "--json"]);
        for (name, role) in [("marathon", marathon), ("batch", batch)] {
            let found = all.as_array().unwrap().iter().find(|one| one["name"] == name && one["state"] == "CONNECTED");
            anyhow::ensure!(found.is_some_and(|one| one["roles"] == json!([role])), "{all}");
        }
        Ok(())
    };
    block_for(WAIT_TIMEOUT, check).unwrap();
}

/// Waits until exactly these volumes are listed, each with its name, app and state.
fn have_volumes(cluster: &LocalCluster, expected: &serde_json::Value) {
    let check = || {
        let all = cluster.json(&["volume", "list", "--json"]);
        let listed = all.as_array().unwrap().iter().map(|one| json!([one["name"], one["app"], one["state"]]));
        anyhow::ensure!(serde_json::Value::from_iter(listed) == *expected, "{all}");
        Ok(())
    };
    block_for(WAIT_TIMEOUT, check).unwrap();
}

#[harness::test]
fn a_new_cluster_has_roles_for_services_and_jobs() {
    let cluster = LocalCluster::up(1);
    have_roles(&cluster, "services", "jobs");
    cluster.down();
}

/// The files of this name below a directory.
fn files(directory: &Path, name: &str) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let read = |path: std::path::PathBuf| match path.is_dir() {
        true => files(&path, name),
        false if path.ends_with(name) => vec![fs::read_to_string(path).unwrap()],
        false => Vec::new(),
    };
    entries.flat_map(read).collect()
}
