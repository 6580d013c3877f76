//! `proffer up`, `run` and `map`, and the commands for tasks and agents.

use super::failure;
use assert_cmd::Command;
use e2e::{
    binary::program,
    cluster::up::{FREE_PORTS, LocalCluster},
    ports::own_port,
    wait::{WAIT_TIMEOUT, block_until},
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    io::{BufRead, BufReader},
    process::Stdio,
};

#[harness::test]
fn the_master_lists_both_frameworks_as_soon_as_the_cluster_is_up() {
    let cluster = LocalCluster::up(1);
    let servers = cluster.json(&["server", "list", "--json"]);
    for address in [&cluster.marathon, &cluster.batch] {
        assert!(servers.as_array().unwrap().iter().any(|server| server["address"] == *address), "{address}: {servers}");
    }
    cluster.down();
}

#[harness::test]
fn addresses_of_other_servers_are_noticed() {
    let cluster = LocalCluster::up(1);
    let master = cluster.address.as_str();
    let marathon = cluster.marathon.as_str();
    for (command, said) in [
        (["agents", "--master", marathon].as_slice(), "the server at this address is not a master"),
        (&["app", "list", "--marathon", master], "the server at this address is not marathon-lite"),
        (&["job", "list", "--batch", marathon], "the server at this address is not a batch framework"),
    ] {
        let failed = failure(&cluster.proffer(command).failure());
        assert!(failed.contains(said), "{failed}");
    }
    cluster.proffer(&["agents", "--master", &format!("http://{master}/")]).success();
    cluster.down();
}

#[harness::test]
fn a_command_runs_and_its_exit_code_is_the_commands() {
    let cluster = LocalCluster::up(2);
    cluster.proffer(&["run", "--", "echo", "hello"]).success().stdout("hello\n").stderr("");
    cluster.proffer(&["run", "--shell", "--", "echo $NAME >&2; exit 7"]).code(7).stdout("");
    let assert = cluster.proffer(&["run", "--env", "NAME=x y", "--shell", "--", "echo $NAME >&2"]).success();
    assert_eq!(String::from_utf8_lossy(&assert.get_output().stderr), "x y\n");
    cluster.proffer(&["run", "--shell", "--", "kill -KILL $$"]).code(137);
    let assert = cluster.proffer(&["run", "--", "/no/such/program"]).code(1);
    assert!(String::from_utf8_lossy(&assert.get_output().stderr).contains("/no/such/program"));
    let assert = cluster.proffer(&["run", "--docker", "any", "--name", "contained"]).code(1).stdout("");
    let told = String::from_utf8_lossy(&assert.get_output().stderr).into_owned();
    assert!(told.starts_with("proffer: contained is FAILED: ") && told.contains("/no/such/engine"), "{told}");
    assert_eq!(told.lines().count(), 1, "{told}");

    let assert = cluster.proffer(&["run", "--instances", "3", "--name", "many", "--", "echo", "hi"]).success();
    let text = String::from_utf8_lossy(&assert.get_output().stdout).into_owned();
    let mut lines: Vec<&str> = text.lines().collect();
    lines.sort_unstable();
    assert_eq!(lines, ["many.0 | hi", "many.1 | hi", "many.2 | hi"]);

    assert_eq!(cluster.json(&["agents", "--json"]).as_array().unwrap().len(), 2);
    let tasks = cluster.json(&["tasks", "--json"]);
    let hello = tasks.as_array().unwrap().iter().find(|task| task["id"] == "many.1").unwrap();
    assert_eq!(hello["state"], "FINISHED");
    cluster.proffer(&["logs", "many.1"]).success().stdout("hi\n");
    let files = cluster.json(&["files", "many.1", "--json"]);
    assert!(files.as_array().unwrap().iter().any(|file| file["path"] == "stdout"));
    cluster.proffer(&["logs", "nothing"]).code(1);
    let said = failure(&cluster.proffer(&["logs", "/shop/nothing"]).code(1));
    assert!(said.contains("there is no task /shop/nothing"), "{said}");
    cluster.down();
}

#[harness::test]
fn a_running_task_is_found_and_killed() {
    let cluster = LocalCluster::up(1);
    let mut running = std::process::Command::new(program())
        .env("PROFFER_MASTER", &cluster.address)
        .args(["run", "--name", "sleeper", "--", "sh", "-c", "echo ready; exec sleep 600"])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(running.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "ready", "output comes while it runs");
    assert_eq!(cluster.json(&["tasks", "--active", "--json"]).as_array().unwrap().len(), 1);
    let why = cluster.json(&["why", "sleeper", "--json"]);
    assert!(why["summary"].as_str().unwrap().contains("RUNNING"), "{why}");
    cluster.proffer(&["kill", "sleeper"]).success().stdout("");
    assert_eq!(running.wait().unwrap().code(), Some(143));
    cluster.down();
}

#[harness::test]
fn a_request_to_end_kills_what_was_run() {
    let cluster = LocalCluster::up(1);
    for signal in [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP] {
        let mut running = cluster.start(&["run", "--", "sh", "-c", "echo ready; exec sleep 600"]);
        let mut lines = BufReader::new(running.stdout.take().unwrap()).lines();
        assert_eq!(lines.next().unwrap().unwrap(), "ready");
        kill(Pid::from_raw(running.id().cast_signed()), signal).unwrap();
        assert_eq!(running.wait().unwrap().code(), Some(130), "{signal}");
        assert!(cluster.json(&["tasks", "--active", "--json"]).as_array().unwrap().is_empty());
    }
    cluster.down();
}

#[harness::test]
fn what_nobody_reads_ends() {
    let cluster = LocalCluster::up(1);
    let mut running = cluster.start(&["run", "--", "yes"]);
    let mut lines = BufReader::new(running.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "y");
    drop(lines);
    assert_eq!(running.wait().unwrap().code(), Some(141));
    assert!(cluster.json(&["tasks", "--active", "--json"]).as_array().unwrap().is_empty());
    cluster.down();
}

#[harness::test]
fn all_output_arrives_also_what_was_put_aside_meanwhile() {
    let cluster = LocalCluster::up(1);
    // More than one file of output may hold; then the task goes on after its output was moved.
    let script = "seq 1 1000000; seq 1 10 >&2; until [ -e stdout.1 ]; do sleep 0.1; done; seq 1000001 1000010";
    let expected: String = (1..=1_000_010).map(|number| format!("{number}\n")).collect();
    let arguments = ["run", "--name", "long", "-e", "PROFFER_KEEP_OUTPUT=16", "--shell", "--", script];
    let run = cluster.proffer(&arguments).success();
    assert!(run.get_output().stdout == expected.as_bytes(), "{} bytes", run.get_output().stdout.len());
    let files = cluster.json(&["files", "long", "--json"]);
    assert!(files.as_array().unwrap().iter().any(|file| file["path"] == "stdout.1"), "{files}");
    let logs = cluster.proffer(&["logs", "long"]).success().stderr("");
    assert!(logs.get_output().stdout == expected.as_bytes(), "{} bytes", logs.get_output().stdout.len());
    cluster.proffer(&["logs", "long", "--tail", "8"]).success().stdout("1000010\n");
    let assert = cluster.proffer(&["run", "-e", "PROFFER_KEEP_OUTPUT=much", "--", "true"]).code(1);
    assert!(String::from_utf8_lossy(&assert.get_output().stderr).contains("must be a number of MiB"));
    cluster.down();
}

#[harness::test]
fn tasks_that_are_over_are_known_after_another_master_leads() {
    let cluster = LocalCluster::up(1);
    cluster.proffer(&["run", "--name", "broken", "--shell", "--", "echo last words; exit 7"]).code(7);
    let mut watching = cluster.start(&["agents", "--watch", "--json"]);
    let mut lists = BufReader::new(watching.stdout.take().unwrap()).lines();
    lists.next().unwrap().unwrap();
    kill(cluster.process("master"), Signal::SIGKILL).unwrap();
    lists.next().expect("another master answers").unwrap();
    watching.kill().unwrap();
    watching.wait().unwrap();
    // That list may still have been the old master's.
    let status = || String::from_utf8_lossy(&cluster.proffer(&["status"]).get_output().stdout).into_owned();
    block_until("another master leads", || status().contains("epoch 2"));
    block_until("the agent is back", || cluster.json(&["agents", "--json"])[0]["state"] == "CONNECTED");
    cluster.proffer(&["logs", "broken"]).success().stdout("last words\n");
    // The history may know the task before its agent is back.
    let listed = || cluster.json(&["tasks", "--json"]).as_array()?.iter().find(|task| task["id"] == "broken").cloned();
    block_until("it is listed", || listed().is_some());
    let broken = listed().unwrap();
    assert_eq!((&broken["state"], &broken["exit_code"]), (&"FAILED".into(), &7.into()));
    let why = cluster.json(&["why", "broken", "--json"]);
    let summary = why["summary"].as_str().unwrap();
    assert!(summary.starts_with("FAILED "), "{why}");
    cluster.down();
}

#[harness::test]
fn a_watched_list_comes_back_with_the_master() {
    let cluster = LocalCluster::up(1);
    let mut watching = cluster.start(&["agents", "--watch", "--json"]);
    let mut lists = BufReader::new(watching.stdout.take().unwrap()).lines();
    lists.next().unwrap().unwrap();
    kill(cluster.process("master"), Signal::SIGKILL).unwrap();
    let mut said = BufReader::new(watching.stderr.take().unwrap()).lines();
    assert!(said.next().unwrap().unwrap().contains("lost the connection to the master"));
    lists.next().expect("the list is shown again").unwrap();
    watching.kill().unwrap();
    watching.wait().unwrap();
    cluster.down();
}

#[harness::test]
fn a_cluster_whose_welcome_nobody_reads_leaves_nothing() {
    let port = own_port().unwrap();
    let temporary = harness::directory("files").unwrap();
    let mut child = std::process::Command::new(program())
        .args(["up", "--port", &port.to_string()])
        .args(FREE_PORTS)
        .env("TMPDIR", temporary.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    assert_eq!(child.wait().unwrap().code(), Some(141));
    assert!(std::fs::read_dir(temporary.path()).unwrap().next().is_none(), "something is left");
}

#[harness::test]
fn map_gathers_outputs_in_order_and_lists_failures() {
    harness::require!(Program("script"));
    let cluster = LocalCluster::up(2);
    let inputs: Vec<String> = (0..50).map(|number| number.to_string()).collect();
    let mut arguments = vec!["map", "--cpus", "0.1", "--", "echo", "<{}>", ":::"];
    arguments.extend(inputs.iter().map(String::as_str));
    let expected: String = inputs.iter().map(|input| format!("<{input}>\n")).collect();
    cluster.proffer(&arguments).success().stdout(expected).stderr("");

    let script = "test $1 != b && echo $1";
    let arguments = ["map", "--retries", "2", "--", "sh", "-c", script, "sh", "{}", ":::", "a", "b", "c"];
    let assert = cluster.proffer(&arguments).code(1).stdout("a\nc\n");
    let text = String::from_utf8_lossy(&assert.get_output().stderr).into_owned();
    assert!(text.contains("b: exit code 1") && text.contains("3 attempts"), "{text}");
    assert!(text.contains("1 of 3 inputs failed"), "{text}");

    // A terminal gets control characters as symbols.
    let line = format!(r"'{}' map -- printf '\033[2J%s' ::: x", program().display());
    let mut terminal = Command::new("script");
    terminal.env("PROFFER_MASTER", &cluster.address).args(["-qec", line.as_str(), "/dev/null"]);
    let assert = terminal.timeout(WAIT_TIMEOUT).assert().success();
    let text = String::from_utf8_lossy(&assert.get_output().stdout).into_owned();
    assert!(text.contains("␛[2Jx"), "{text}");
    cluster.down();
}

#[harness::test]
fn what_cannot_run_is_explained_and_a_second_cluster_refused() {
    let cluster = LocalCluster::up(1);
    let mut waiting = std::process::Command::new(program())
        .env("PROFFER_MASTER", &cluster.address)
        .args(["run", "--cpus", "100000", "--", "true"])
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(waiting.stderr.take().unwrap()).lines();
    let line = lines.next().unwrap().unwrap();
    assert!(line.contains("cpus:100000"), "{line}");
    waiting.kill().unwrap();
    waiting.wait().unwrap();

    let port = cluster.address.rsplit(':').next().unwrap();
    let assert = cluster.proffer(&[&["up", "--port", port], &FREE_PORTS[..]].concat()).code(2).stdout("");
    assert_eq!(String::from_utf8_lossy(&assert.get_output().stderr).lines().count(), 1);
    cluster.proffer(&["role", "set", "research", "--weight", "2.5", "--limit", "cpus:1"]).success();
    let roles = cluster.json(&["roles", "--json"]);
    let research = roles.as_array().unwrap().iter().find(|role| role["role"] == "research").unwrap();
    assert_eq!((&research["weight"], &research["limit"]), (&2.5.into(), &"cpus:1".into()));
    cluster.down();
}

#[harness::test]
fn a_cluster_that_is_interrupted_early_leaves_nothing() {
    let port = own_port().unwrap();
    let temporary = harness::directory("files").unwrap();
    let mut child = std::process::Command::new(program())
        .args(["up", "--port", &port.to_string()])
        .args(FREE_PORTS)
        .env("TMPDIR", temporary.path())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    // Its directory is the first thing it makes, after it listens for signals.
    while std::fs::read_dir(temporary.path()).unwrap().next().is_none() {
        assert!(child.try_wait().unwrap().is_none(), "it ended by itself");
        std::thread::yield_now();
    }
    let pid = Pid::from_raw(child.id().cast_signed());
    for _ in 0..2 {
        // It may be gone after the first.
        let _ = kill(pid, Signal::SIGINT);
    }
    let status = child.wait().unwrap();
    assert_eq!(status.code(), Some(130), "{status:?}");
    assert!(std::fs::read_dir(temporary.path()).unwrap().next().is_none(), "something is left");
}

#[harness::test]
fn agents_are_taken_out_of_use_and_given_back() {
    let cluster = LocalCluster::up(2);
    let agents = |key: &str| -> Vec<String> {
        let agents = cluster.json(&["agents", "--json"]);
        agents.as_array().unwrap().iter().map(|agent| agent[key].as_str().unwrap().to_owned()).collect()
    };
    let ids = agents("id");
    let hostnames = agents("hostname");
    cluster.proffer(&["agent", "drain", &hostnames[0], "--deadline", "10s", "--wait"]).success().stdout("");
    assert_eq!(agents("duty")[0], "DRAINED");
    cluster.proffer(&["agent", "drain", &ids[0]]).success();
    cluster.proffer(&["agent", "deactivate", &ids[1]]).success();
    let becomes = |duties: [&str; 2]| {
        block_until(&format!("the agents are {duties:?}"), || agents("duty") == duties);
    };
    becomes(["DRAINED", "DEACTIVATED"]);
    let assert = cluster.proffer(&["agent", "list"]).success();
    let table = String::from_utf8_lossy(&assert.get_output().stdout).into_owned();
    assert!(table.contains("DRAINED") && table.contains("DEACTIVATED"), "{table}");
    cluster.proffer(&["agent", "reactivate", &ids[0], &ids[1]]).success();
    becomes(["ACTIVE", "ACTIVE"]);

    cluster.proffer(&["maintenance", "schedule", "--in", "1h", "--for", "30m", &ids[0]]).success();
    let planned = cluster.json(&["maintenance", "show", "--json"]);
    assert_eq!((planned[0]["agent_id"].as_str(), planned.as_array().unwrap().len()), (Some(ids[0].as_str()), 1));
    cluster.proffer(&["maintenance", "schedule", &ids[0]]).success();
    becomes(["DRAINED", "ACTIVE"]);
    cluster.proffer(&["maintenance", "cancel", &ids[0]]).success();
    becomes(["ACTIVE", "ACTIVE"]);
    assert_eq!(cluster.json(&["maintenance", "show", "--json"]).as_array().unwrap().len(), 0);

    cluster.proffer(&["agent", "gone", &ids[1]]).success();
    cluster.proffer(&["agent", "gone", &ids[1]]).success();
    let assert = cluster.proffer(&["agent", "drain", &ids[1]]).failure();
    assert!(failure(&assert).contains(&format!("agent {} was marked gone", ids[1])), "{}", failure(&assert));
    let assert = cluster.proffer(&["agent", "drain", "nowhere"]).failure();
    assert_eq!(failure(&assert), "proffer: there is no agent nowhere\n");
    cluster.down();
}
