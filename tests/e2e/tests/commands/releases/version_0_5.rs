//! The state of the release of 2027-01-04: a control machine with its ZooKeeper, an agent, and a Python scheduler's queue.

use super::{
    secured::{DAY, find, variables_at},
    unpack_archive,
};
use anyhow::{Result, ensure};
use e2e::{
    binary::program,
    external::python,
    process::{Process, machine::Network},
    require,
    wait::{WAIT_TIMEOUT, block_for},
};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// 2027-01-05T00:00Z, in seconds.
const DAY_AFTER: i64 = 1_799_107_200;

/// All certificates have expired by then.
const EXPIRY: i64 = DAY_AFTER + 30 * DAY;

const ADMINISTRATOR: &str = "control/master/security/administrator.token";
const ALICE: &str = "alice.token";

/// The unpacked state, and the variables of the programs that use it.
struct State<'a> {
    home: &'a Path,
    variables: Vec<(&'static str, String)>,
}

#[harness::test]
fn the_state_of_the_release_of_2027_01_04_opens() -> Result<()> {
    opens_at(DAY_AFTER)
}

#[harness::test]
fn the_state_of_the_release_of_2027_01_04_opens_after_its_certificates_expired() -> Result<()> {
    opens_at(DAY_AFTER + 1500 * DAY)
}

fn opens_at(time: i64) -> Result<()> {
    require!(Root, Program("java"), File("/usr/share/java/zookeeper.jar"));
    let python = python::interpreter(&in_repository("tests/e2e/tests/commands/releases/requirements.txt"))?;
    Network::enter()?;
    ensure!(Command::new("ip").args(["address", "add", "10.0.0.5/24", "dev", "br0"]).status()?.success());
    let directory = unpack_archive("2027-01-04/control-state.tgz");
    let home = directory.path();
    // An agent refuses a copied work directory.
    fs::remove_file(home.join("agent/origin"))?;
    // The earlier instances have printed the same lines as the new ones must.
    for sandbox in fs::read_dir(home.join("agent/sandboxes/F1-3"))? {
        fs::write(sandbox?.path().join("stdout"), "")?;
    }
    let state = State { home, variables: variables_at(time, home, &home.join(ADMINISTRATOR)) };
    let _control = state.start("control", "--address 10.0.0.5 --dir control")?;
    state.prints("user list", "alice")?;
    if time >= EXPIRY {
        // The control machine renews its own certificates, but another machine needs the operator's consent.
        state.run("ca recover", ADMINISTRATOR)?;
    }
    let _agent = state
        .start("agent", "--dir agent --hostname 10.0.0.5 --isolation posix --resources cpus:4;mem:4096;disk:1024")?;
    apps(&state)?;
    jobs(&state)?;
    user(&state)?;
    queue(&state, &python)
}

fn apps(state: &State<'_>) -> Result<()> {
    instances_print(state, "/shop/db", "first-row app-Zoë v2", 1)?;
    instances_print(state, "/shop/web", "good", 2)?;
    assert_eq!(state.json("app show /shop/web")?["cmd"], "exit 3");
    state.prints("app show /shop/web", "exited with code 3")
}

/// Waits until exactly this many running instances have printed the line.
fn instances_print(state: &State<'_>, app: &str, line: &str, expected: usize) -> Result<()> {
    block_for(WAIT_TIMEOUT, || {
        let shown = state.json(&format!("app show {app}"))?;
        let mut outputs = Vec::new();
        for task in shown["tasks"].as_array().into_iter().flatten().filter(|task| task["state"] == "TASK_RUNNING") {
            outputs.push(state.run(&format!("logs {}", task["id"].as_str().unwrap()), ADMINISTRATOR)?);
        }
        let count = outputs.iter().filter(|output| output.trim() == line).count();
        ensure!(count == expected, "the instances of {app} have printed {outputs:?}");
        Ok(())
    })
}

fn jobs(state: &State<'_>) -> Result<()> {
    state.prints("job show 13", "PENDING")?;
    for id in 1..=12 {
        let job = state.json(&format!("job show {id}"))?;
        assert_eq!([&job["user"], &job["state"]], ["alice", "COMPLETED"], "job {id}");
    }
    let held = state.json("job show 13")?;
    let found = json!([held["user"], held["spec"]["held"], held["spec"]["dependency"]]);
    assert_eq!(found, json!(["alice", true, "afterok:1"]));
    state.run("job release 13", ALICE)?;
    state.prints("job logs 13", "after-the-archive")
}

fn user(state: &State<'_>) -> Result<()> {
    let users = state.json("user list")?;
    assert_eq!(find(&users, "principal", "user:alice")["permissions"], json!(["developer"]));
    let said = state.run("whoami", ALICE)?;
    assert!(said.contains("alice"), "{said}");
    Ok(())
}

fn queue(state: &State<'_>, python: &Path) -> Result<()> {
    let mut command = state.client(python, ALICE);
    command.arg("six.py").env("PYTHONPATH", in_repository("frameworks/python/src")).env("PYTHONDONTWRITEBYTECODE", "1");
    let mut scheduler = Process::spawn("scheduler", state.home, &mut command)?;
    assert!(scheduler.block_until_ended()?.success(), "{}", scheduler.printed());
    let done = fs::read_to_string(state.home.join("six.done"))?;
    assert_eq!(done.lines().collect::<BTreeSet<_>>(), ["t0", "t1", "t2", "t3", "t4", "t5"].into());
    assert!(done.lines().count() <= 7, "{done}");
    Ok(())
}

fn in_repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path)
}

impl State<'_> {
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.home).envs(self.variables.clone()).env("HOME", self.home);
        command
    }

    fn client(&self, program: &Path, token: &str) -> Command {
        let mut command = self.command(program);
        command.env("PROFFER_MASTER", "10.0.0.5:5050").env("PROFFER_TOKEN_FILE", self.home.join(token));
        command
    }

    fn start(&self, role: &str, flags: &str) -> Result<Process> {
        let mut command = self.command(&program());
        command.arg(role).args(flags.split(' ')).env_remove("PROFFER_TOKEN_FILE");
        // With faketime's workaround for timed waits, ZooKeeper runs several times slower.
        command.env("FAKETIME_FORCE_MONOTONIC_FIX", "0");
        Ok(Process::spawn(role, self.home, &mut command)?.watched())
    }

    fn run(&self, line: &str, token: &str) -> Result<String> {
        let output = self.client(&program(), token).args(line.split(' ')).output()?;
        ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        Ok(String::from_utf8(output.stdout)?)
    }

    fn json(&self, line: &str) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&format!("{line} --json"), ADMINISTRATOR)?)?)
    }

    /// Waits until a command prints this text.
    fn prints(&self, line: &str, expected: &str) -> Result<()> {
        block_for(WAIT_TIMEOUT, || {
            let printed = self.run(line, ADMINISTRATOR)?;
            ensure!(printed.contains(expected), "{line} prints no {expected:?}: {printed}");
            Ok(())
        })
    }
}
