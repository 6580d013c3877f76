//! What a failed or skipped test shows. Each test runs a second copy of itself, which has the fault.

use anyhow::{Result, bail};
use harness::{
    body,
    process::{Process, descendants::is_alive},
    wait::block_until,
};
use nix::{
    sys::signal::{Signal, killpg, raise},
    unistd::{Pid, getpgrp},
};
use std::{env, fs, os::unix::process::CommandExt, process::Command};
use tempfile::TempDir;

/// Is set for the second copy.
const INNER: &str = "PROFFER_TEST_INNER";

struct Run {
    has_passed: bool,
    printed: String,
    temporary: TempDir,
}

/// Runs this body as the test of this name, with these variables set.
fn run(name: &str, variables: &[&str], test: fn() -> Result<()>) -> Run {
    if env::var_os(INNER).is_some() {
        harness::supervise(module_path!(), name, test);
        std::process::exit(0);
    }
    // Under root, a test would leave a directory below /tmp for one that tasks can reach.
    let temporary = tempfile::tempdir_in("/srv").or_else(|_| tempfile::tempdir()).unwrap();
    let mut command = Command::new(env::current_exe().unwrap());
    command
        .args([name, "--exact"])
        .env_clear()
        .env("PATH", env::var_os("PATH").unwrap())
        .env("TMPDIR", temporary.path());
    command.envs(variables.iter().chain([&INNER]).map(|variable| (variable, "1"))).current_dir(&temporary);
    let output = command.process_group(0).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    Run { has_passed: output.status.success(), printed, temporary }
}

impl Run {
    fn failed_with_evidence(&self, reason: &str) {
        let kept = fs::read_dir(&self.temporary).unwrap().next().expect("a kept directory").unwrap().path();
        assert!(!self.has_passed, "{}", self.printed);
        for text in [reason, "server.log:\nlast words", &format!("Its files are in {}", kept.display())] {
            assert!(self.printed.contains(text), "no {text:?} in\n{}", self.printed);
        }
        let orphan = Pid::from_raw(fs::read_to_string(kept.join("orphan")).unwrap().trim().parse().unwrap());
        block_until("the server's child has ended", || !is_alive(orphan));
    }
}

/// Starts a server that starts a child, prints a line and then runs this command.
fn server(command: &str) -> Result<Process> {
    let script = format!("sleep 1000 & echo $! >../orphan; echo last words; {command}");
    let server =
        Process::spawn("server", harness::directory("files")?.path(), Command::new("sh").args(["-c", &script]))?;
    block_until("the server has started", || !server.printed().is_empty());
    Ok(server.watched())
}

#[test]
fn an_error_keeps_the_evidence() {
    let test = || server("wait").and_then(|_| bail!("a wrong answer"));
    run("an_error_keeps_the_evidence", &[], test).failed_with_evidence("a wrong answer");
}

#[test]
fn a_panic_keeps_the_evidence() {
    let test = || server("wait").map(|_| panic!("a wrong answer"));
    run("a_panic_keeps_the_evidence", &[], test).failed_with_evidence("a wrong answer");
}

#[test]
fn a_timeout_keeps_the_evidence() {
    let test = || server("wait").and_then(|_| Ok(killpg(getpgrp(), Signal::SIGTERM)?));
    run("a_timeout_keeps_the_evidence", &["RUST_TEST_NOCAPTURE"], test).failed_with_evidence("SIGTERM");
}

#[test]
fn an_exit_ends_an_async_wait() {
    async fn waits() -> Result<()> {
        let _server = server("exit 3")?;
        std::future::pending().await
    }
    run("an_exit_ends_an_async_wait", &[], || body::current_thread(waits())).failed_with_evidence("exited with code 3");
}

#[test]
fn an_exit_ends_a_blocking_wait() {
    let test = || body::blocking(|| server("exit 3").map(|_server| block_until("never", || false)));
    run("an_exit_ends_a_blocking_wait", &[], test).failed_with_evidence("exited with code 3");
}

#[test]
fn ctrl_c_leaves_nothing() {
    let test = || server("wait").and_then(|_| Ok(killpg(getpgrp(), Signal::SIGINT)?));
    let run = run("ctrl_c_leaves_nothing", &[], test);
    assert!(!run.has_passed, "{}", run.printed);
    assert_eq!(fs::read_dir(&run.temporary).unwrap().count(), 0, "{}", run.printed);
}

#[test]
fn ctrl_c_leaves_nothing_if_the_test_ends_before_its_supervisor_is_told() {
    let test = || server("wait").and_then(|_| Ok(raise(Signal::SIGINT)?));
    let run = run("ctrl_c_leaves_nothing_if_the_test_ends_before_its_supervisor_is_told", &[], test);
    assert!(!run.has_passed, "{}", run.printed);
    assert_eq!(fs::read_dir(&run.temporary).unwrap().count(), 0, "{}", run.printed);
}

#[test]
fn a_pass_leaves_nothing() {
    let run = run("a_pass_leaves_nothing", &[], || server("wait").map(drop));
    assert!(run.has_passed, "{}", run.printed);
    assert_eq!(fs::read_dir(&run.temporary).unwrap().count(), 0);
}

#[test]
fn a_skip_is_shown_listed_or_forbidden() {
    let name = "a_skip_is_shown_listed_or_forbidden";
    let test = || {
        harness::require!(Program("sh"), Program("no-such-program"));
        bail!("the test continued")
    };
    let message = format!("failures::{name} needs the program no-such-program");
    let shown = run(name, &[], test);
    assert!(shown.has_passed && shown.printed.contains(&format!("skipped: {message}")), "{}", shown.printed);
    let forbidden = run(name, &["PROFFER_TEST_REQUIRE_ALL"], test);
    assert!(!forbidden.has_passed && forbidden.printed.contains(&message), "{}", forbidden.printed);
    let basic = run(name, &["PROFFER_TEST_BASIC", "PROFFER_TEST_SKIP_LIST"], test);
    let list = fs::read_to_string(basic.temporary.path().join("1")).unwrap();
    assert_eq!((basic.has_passed, list), (true, format!("failures::{name} needs the program sh\n")));
}
