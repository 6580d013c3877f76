//! `proffer demo`, the first command of the README.

use e2e::{binary::program, cluster::up::service_ports, ports::Ports};
use serde_json::Value;
use std::{
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::Path,
    process::Command,
};

const NOBODY: u32 = 65534;

/// Runs the demo, which must pass and leave no files. Returns the names of its parts.
fn demo(mut command: Command, directory: &Path) -> Vec<String> {
    let temporary = harness::directory("files").unwrap();
    let ports = Ports::claim().unwrap();
    fs::set_permissions(&temporary, Permissions::from_mode(0o777)).unwrap();
    command.args(["demo", "--json"]).current_dir(directory).envs(service_ports(&ports)).env("TMPDIR", temporary.path());
    let output = command.env("HOME", directory).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&[output.stderr, output.stdout].concat()));
    assert_eq!(fs::read_dir(&temporary).unwrap().count(), 0);
    let summary: Value = serde_json::from_slice(&output.stdout).unwrap();
    summary["parts"].as_array().unwrap().iter().map(|part| part["name"].as_str().unwrap().to_owned()).collect()
}

/// One test runs both, because all demos offer the same ports to their tasks.
#[harness::test]
fn the_demo_passes_with_and_without_root_docker_and_haproxy() {
    e2e::require!(Root, Docker, Mounts, Program("haproxy"));
    let home = harness::directory("files").unwrap();
    let empty = harness::directory("files").unwrap();
    let has = |parts: &[String]| {
        ["map-docker", "docker-api", "service-traffic"].map(|name| parts.iter().any(|part| part == name))
    };
    let parts = demo(Command::new(program()), empty.path());
    assert_eq!(has(&parts), [true; 3]);
    assert_eq!(parts.iter().filter(|part| part.starts_with("sharing-")).count(), 3, "{parts:?}");

    // The build's directory may be closed to other users.
    fs::copy(program(), home.path().join("proffer")).unwrap();
    fs::set_permissions(&home, Permissions::from_mode(0o555)).unwrap();
    fs::write(home.path().join("unreadable"), "").unwrap();
    fs::set_permissions(home.path().join("unreadable"), Permissions::from_mode(0o600)).unwrap();
    // An empty /usr/sbin hides HAProxy from this process alone.
    let line = format!(
        "mount -t tmpfs tmpfs /usr/sbin && exec setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups ./proffer \"$@\""
    );
    let mut limited = Command::new("unshare");
    limited.args(["--mount", "sh", "-c", &line, "sh"]).env("PROFFER_DOCKER_SOCKET", "/no/such/engine");
    assert_eq!(has(&demo(limited, home.path())), [false; 3]);
}
