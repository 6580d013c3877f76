//! Every command with every form of name.

use super::failure;
use assert_cmd::assert::Assert;
use e2e::{binary::program, cluster::up::LocalCluster, wait::block_until};
use std::{
    io::{BufRead, BufReader, Write},
    net::TcpStream,
};

fn printed(assert: &Assert) -> String {
    String::from_utf8_lossy(&assert.get_output().stdout).into_owned()
}

/// A command that prints this word, writes it to the file `note`, and keeps running.
fn saying(word: &str) -> String {
    format!("echo {word}; echo {word} >note; exec sleep 600")
}

/// The id of the running task of this name, and that of its framework.
fn running(cluster: &LocalCluster, name: &str) -> (String, String) {
    let mut found = None;
    block_until(name, || {
        let tasks = cluster.json(&["tasks", "--json"]);
        let is_meant = |task: &&serde_json::Value| task["name"] == name && task["state"] == "RUNNING";
        found = tasks.as_array().unwrap().iter().find(is_meant).cloned();
        found.is_some()
    });
    let text = |key: &str| found.as_ref().unwrap()[key].as_str().unwrap().to_owned();
    (text("id"), text("framework_id"))
}

#[harness::test]
fn every_command_takes_every_form_of_a_tasks_name() {
    let cluster = LocalCluster::up(1);
    let apply = |text: &str| {
        let mut command = cluster.command(&program());
        command.args(["apply", "-f", "-"]).write_stdin(text).assert().success();
    };
    let small = "cpus: 0.1, mem: 16";
    apply(&format!(
        "[{{id: /shop/web, cmd: '{}', {small}}}, {{id: /shop/pod, containers: [{{name: clock, resources: {{{small}}}, \
         exec: {{command: {{shell: '{}'}}}}}}]}}]",
        saying("app"),
        saying("pod"),
    ));
    let job = saying("job");
    let submit = ["job", "submit", "-c", "0.1", "--mem", "16", "--array", "3", "--job-name", "train", "--"];
    cluster.proffer(&[&submit[..], &["sh", "-c", &job]].concat()).success();
    let (web, marathon) = running(&cluster, "web.shop");
    let (clock, _) = running(&cluster, "clock");
    let instance = clock.strip_suffix(".clock").unwrap();
    // The word that it prints, a word of its history, and its names.
    let table = [
        ("app", "web", format!("/shop/web shop/web /shop/web/ web.shop {web} marathon/{web} {marathon}/{web}")),
        ("pod", "pod", format!("/shop/pod shop/pod /shop/pod/clock clock {instance} {clock}")),
        ("job", "1", format!("1 1_3 train batch/1 {}", running(&cluster, "train").0)),
    ];
    for (word, _, names) in &table {
        let first = names.split(' ').next().unwrap();
        let line = format!("{word}\n");
        block_until(word, || printed(&cluster.proffer(&["files", first, "note", "--cat"])) == line);
        for name in names.split(' ') {
            let note = format!("{name}:note");
            for command in [
                &["logs", name][..],
                &["files", name, "note", "--cat"],
                &["exec", name, "--", "cat", "note"],
                &["cp", &note, "-"],
            ] {
                assert_eq!(printed(&cluster.proffer(command).success()), line, "{command:?}");
            }
            let why = printed(&cluster.proffer(&["why", name]).success());
            assert!(why.to_lowercase().contains("running"), "why {name}: {why}");
        }
    }
    for name in ["shop/web", "/shop/pod/clock", "train"] {
        assert!(failure(&cluster.proffer(&["kill", name, "--drain", "0s"]).success()).contains("is being killed"));
    }
    // Their frameworks replace killed tasks.
    cluster.proffer(&["job", "cancel", "train"]).success();
    cluster.proffer(&["group", "rm", "/shop", "--force"]).success();
    block_until("all have ended", || cluster.json(&["tasks", "--active", "--json"]) == serde_json::json!([]));
    for (_, mention, names) in &table {
        for name in names.split(' ') {
            assert!(failure(&cluster.proffer(&["kill", name]).success()).contains("has already ended"), "{name}");
            block_until(name, || {
                let events = printed(&cluster.proffer(&["history", name, "--kind", "task_ended"]).success());
                events.contains(mention)
            });
        }
    }
    for command in ["logs", "files", "exec", "kill", "why", "history"] {
        assert!(failure(&cluster.proffer(&[command, "/shop/none"]).code(1)).contains("/shop/none"), "{command}");
    }
    cluster.down();
}

#[harness::test]
fn every_command_takes_every_form_of_an_agents_name() {
    let cluster = LocalCluster::up(1);
    let agent = cluster.add_agent("node1.lab.test", &["--resources", "cpus:1;mem:64"]);
    let mut id = None;
    block_until("the agent has joined", || {
        let agents = cluster.json(&["agents", "--json"]);
        let joined = agents.as_array().unwrap().iter().find(|agent| agent["hostname"] == "node1.lab.test");
        id = joined.map(|agent| agent["id"].as_str().unwrap().to_owned());
        id.is_some()
    });
    let id = id.unwrap();
    let commands = [
        "why @",
        "history @",
        "tasks --agent @",
        "top --agent @",
        "status --without @",
        "agent drain --dry-run @",
        "agent deactivate @",
        "agent reactivate @",
        "agent reserve @ mine --role r --resources cpus:0.5",
        "agent unreserve @ mine",
        "maintenance schedule --in 1h @",
        "maintenance cancel @",
    ];
    let run = |line: &str, name: &str| cluster.proffer(&line.replace('@', name).split(' ').collect::<Vec<_>>());
    for line in commands {
        for name in [id.as_str(), "node1.lab.test", "node1", "NODE1"] {
            run(line, name).success();
        }
        assert!(failure(&run(line, "node2").code(1)).contains("node2"), "{line}");
    }
    drop(agent);
    assert!(failure(&run("agent gone @", "node1").success()).contains(&id));
    assert!(printed(&run("history @", "node1").success()).contains(&id));

    for line in ["tasks --framework @", "top --framework @", "history --kind @", "job list --state @"] {
        assert!(failure(&run(line, "misspelt").failure()).contains("misspelt"), "{line}");
    }
    let mut batch = TcpStream::connect(&cluster.batch).unwrap();
    batch.write_all(b"GET /v1/jobs?state=misspelt HTTP/1.0\r\nhost: localhost\r\n\r\n").unwrap();
    assert!(std::io::read_to_string(batch).unwrap().contains("is not one of PENDING, RUNNING"));
    assert!(printed(&run("history --kind @", "Leader-Elected").success()).contains(&cluster.address));
    cluster.down();
}

#[harness::test]
fn logs_follow_all_instances_through_a_deployment() {
    let cluster = LocalCluster::up(1);
    let fields = ["cmd=echo $WORD; exec sleep 600", "env.WORD=old", "cpus=0.1", "mem=16", "instances=2"];
    cluster.proffer(&[&["app", "add", "/shop/web"][..], &fields].concat()).success();
    block_until("both have printed", || {
        printed(&cluster.proffer(&["logs", "/shop/web"])).matches(" | old\n").count() == 2
    });
    assert!(failure(&cluster.proffer(&["kill", "/shop/web"]).code(1)).contains("has 2 running tasks: name one of"));

    let mut following = cluster.start(&["logs", "-f", "/shop/web"]);
    let mut lines = BufReader::new(following.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut expect_two = |word: &str| {
        let [one, other] = [(); 2].map(|()| lines.next().expect("it keeps following"));
        let is_right = |line: &str| line.starts_with("shop_web.") && line.ends_with(&format!(" | {word}"));
        assert!(one != other && is_right(&one) && is_right(&other), "{one}\n{other}");
    };
    expect_two("old");
    cluster.proffer(&["app", "update", "/shop/web", "env.WORD=new"]).success();
    expect_two("new");
    cluster.proffer(&["app", "rm", "/shop/web"]).success();
    assert_eq!(lines.next(), None);
    assert!(following.wait().unwrap().success());
    cluster.down();
}
