//! `proffer map` with many short inputs, which follow each other on the agent.

use e2e::cluster::up::LocalCluster;
use nix::sys::signal::{Signal, kill};
use std::io::Read;

#[harness::test]
fn short_inputs_survive_a_long_one_and_a_large_output() {
    let cluster = LocalCluster::up(1);
    // The inputs behind the long one are dropped on the agent. That must not use up their only attempt.
    let script = "case $1 in 40) sleep 1.5 ;; 60) seq 10000 ;; esac; echo $1";
    let inputs: Vec<String> = (0..100).map(|number| number.to_string()).collect();
    let mut arguments = vec!["map", "--cpus", "1", "--retries", "0", "--", "sh", "-c", script, "sh", "{}", ":::"];
    arguments.extend(inputs.iter().map(String::as_str));
    let expected: String = (0..60).chain(1..=10_000).chain(60..100).map(|number| format!("{number}\n")).collect();
    cluster.proffer(&arguments).success().stdout(expected).stderr("");
    cluster.down();
}

#[harness::test]
fn finished_work_is_a_success_although_no_master_confirms_the_teardown() {
    let cluster = LocalCluster::up(1);
    // The output exceeds a pipe's buffer, so the command waits for its reader before the teardown.
    let mut map = cluster.start(&["map", "--", "seq", "{}", ":::", "30000"]);
    map.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
    let master = cluster.process("master");
    kill(master, Signal::SIGSTOP).unwrap();
    let output = map.wait_with_output().unwrap();
    kill(master, Signal::SIGCONT).unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(output.stdout.ends_with(b"\n30000\n"));
    cluster.down();
}

#[harness::test]
fn the_remaining_inputs_stop_when_nobody_reads_the_output() {
    let cluster = LocalCluster::up(1);
    let mut map = cluster.start(&["map", "--cpus", "0.1", "--", "sh", "-c", ":::", "echo first", "sleep 999"]);
    drop(map.stdout.take());
    map.wait().unwrap();
    cluster.down();
}
