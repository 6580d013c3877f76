//! `proffer map` with many short inputs, which follow each other on the agent.

use e2e::cluster::up::LocalCluster;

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
