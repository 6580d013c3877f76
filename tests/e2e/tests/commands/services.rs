//! Services by the commands that people use.

use super::failure;
use e2e::{binary::program, cluster::up::LocalCluster, wait::block_until};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::Command,
};

/// A web server of this binary with a health check, and something that waits for it. The first check comes late enough
/// for a command to see the instances run during their deployment.
fn documents(version: &str, instances: u32) -> String {
    let program = program().display().to_string();
    format!(
        "id: /shop/web\nargs: [{program}, demo-service]\ncpus: 0.1\nmem: 16\ninstances: {instances}\n\
         env: {{VERSION: \"{version}\"}}\nhealthChecks: [{{protocol: HTTP, path: /health, intervalSeconds: 5}}]\n\
         ---\nid: /shop/worker\ncmd: sleep 1000\ncpus: 0.1\nmem: 16\ndependencies: [/shop/web]\n"
    )
}

#[harness::test]
fn services_are_as_files_say() {
    let cluster = LocalCluster::up(2);
    let files = harness::directory("files").unwrap();
    let file = files.path().join("shop.yaml");
    let apply = |text: &str, more: &[&str]| {
        std::fs::write(&file, text).unwrap();
        let arguments = [&["apply", "-f", files.path().to_str().unwrap()], more].concat();
        cluster.proffer(&arguments)
    };
    apply(&documents("one", 2), &["--dry-run"]).success();
    assert!(cluster.json(&["app", "list", "--json"]).as_array().unwrap().is_empty());
    let said = failure(&apply(&documents("one", 2), &[]).success().stdout(""));
    assert!(said.contains("app /shop/web is new: 2 instances\n") && said.contains("/shop/web: 2 of 2 run"), "{said}");
    let web = cluster.json(&["app", "show", "/shop/web", "--json"]);
    assert_eq!((&web["tasksRunning"], &web["tasksHealthy"]), (&2.into(), &2.into()));

    let said = failure(&apply(&documents("one", 2), &[]).success());
    assert!(said.starts_with("nothing to change: ") && said.lines().count() == 1, "{said}");
    let plan = apply(&documents("two", 2), &["--dry-run", "--json"]).success();
    let plan: serde_json::Value = serde_json::from_slice(&plan.get_output().stdout).unwrap();
    assert_eq!(plan[0]["details"], serde_json::json!(["env.VERSION one -> two"]), "{plan}");
    apply(&documents("two", 2), &[]).success();
    cluster.proffer(&["app", "rollback", "shop/web"]).success();
    assert_eq!(cluster.json(&["app", "show", "/shop/web", "--json"])["env"]["VERSION"], "one");

    let wrong = documents("one", 2).replace("cpus: 0.1", "cpus: much");
    let said = failure(&apply(&wrong, &[]).code(2).stdout(""));
    assert!(said.contains("shop.yaml, document 1: /cpus: must be a number; "), "{said}");
    cluster.proffer(&["group", "rm", "/shop"]).success();
    assert!(cluster.json(&["tasks", "--active", "--json"]).as_array().unwrap().is_empty());
    cluster.down();
}

#[harness::test]
fn a_deployment_that_fails_says_why_and_is_taken_back() {
    let cluster = LocalCluster::up(1);
    // The command reports the exit code only while the next launch is delayed.
    let add = ["app", "add", "/broken", "cmd=exit 3", "cpus=0.1", "mem=16", "backoffFactor=10"];
    let said = failure(&cluster.proffer(&add).code(1).stdout(""));
    assert!(said.lines().last().unwrap().ends_with("exited with code 3"), "{said}");
    cluster.proffer(&["app", "add", "/web", "cmd=sleep 1000", "cpus=0.1", "mem=16"]).success();
    cluster.proffer(&["app", "update", "/web", "env.A=1", "labels.b=2"]).success();
    cluster.proffer(&["app", "update", "/web", "env=null"]).success();
    let web = cluster.json(&["app", "show", "/web", "--json"]);
    assert_eq!((&web["env"], &web["labels"]["b"]), (&serde_json::Value::Null, &"2".into()));
    let mistyped = failure(&cluster.proffer(&["app", "update", "/web", "instance=2"]).code(2));
    assert_eq!(mistyped, "proffer: /instance: there is no such field\n");
    let checks = r#"healthChecks=[{"protocol": "TCP", "intervalSeconds": 1}]"#;
    // The instance must start, and the command must see that, before the deadline.
    let strategy = r#"upgradeStrategy={"progressDeadlineSeconds": 10, "rollbackOnFailure": true}"#;
    let said = failure(&cluster.proffer(&["app", "update", "/web", checks, strategy]).code(1).stdout(""));
    assert!(said.contains("/web: 1 started but did not pass the health checks yet"), "{said}");
    let last = said.lines().last().unwrap();
    assert!(last.contains("made no progress") && last.ends_with("its changes were rolled back"), "{last}");
    assert!(cluster.json(&["app", "show", "/web", "--json"])["healthChecks"].is_null());
    cluster.down();
}

#[harness::test]
fn a_failed_release_fails_again_until_it_is_rolled_back() {
    let cluster = LocalCluster::up(1);
    let files = harness::directory("files").unwrap();
    let file = files.path().join("web.yaml");
    std::fs::write(&file, "{id: /web, cmd: sleep 1000, cpus: 1000, mem: 16}").unwrap();
    let apply = || failure(&cluster.proffer(&["apply", "-f", file.to_str().unwrap(), "--timeout", "1s"]).code(1));
    let strategy = "upgradeStrategy.progressDeadlineSeconds=600";
    cluster.proffer(&["app", "add", "/web", "cmd=sleep 1000", "cpus=0.1", "mem=16", strategy]).success();
    apply();
    let deployment = cluster.json(&["deployment", "list", "--json"])[0]["id"].as_str().unwrap().to_owned();
    assert!(apply().contains(&format!("deployment {deployment} continues")));
    cluster.proffer(&["deployment", "stop", &deployment]).success();
    cluster.proffer(&["app", "update", "/web", "cpus=1000"]).code(1);
    cluster.proffer(&["app", "scale", "/web", "2"]).success();
    assert!(apply().contains("their release has failed"));
    let said = failure(&cluster.proffer(&["app", "rollback", "/web"]).success());
    assert!(said.starts_with("app /web is changed: cpus 1000"), "{said}");

    cluster.proffer(&["app", "update", "/web", "upgradeStrategy.deadline=null"]).code(2);
    cluster.proffer(&["app", "update", "/web", "upgradeStrategy=null"]).success();
    let web = cluster.json(&["app", "show", "/web", "--json"]);
    assert_eq!((&web["tasksRunning"], &web["labels"]), (&2.into(), &serde_json::json!({})));
    cluster.down();
}

#[harness::test]
fn waiting_ends_at_a_crash_loop_and_at_the_timeout() {
    let cluster = LocalCluster::up(1);
    let checks = r#"healthChecks=[{"protocol": "TCP", "intervalSeconds": 1}]"#;
    let said =
        failure(&cluster.proffer(&["app", "add", "/broken", "cmd=exit 3", "cpus=0.1", "mem=16", checks]).code(1));
    let last = said.lines().last().unwrap();
    assert!(last.contains("/broken is in a crash loop") && last.contains("exited with code 3"), "{said}");
    let deployment = cluster.json(&["deployment", "list", "--json"])[0]["id"].as_str().unwrap().to_owned();
    let said = failure(
        &cluster.proffer(&["deployment", "wait", &deployment, "--timeout", "1s", "--ignore-crash-loop"]).code(1),
    );
    assert!(said.contains(&format!("timed out after 1s; deployment {deployment} continues")), "{said}");
    cluster.down();
}

#[harness::test]
fn commands_report_the_last_attempt_of_a_run() {
    let cluster = LocalCluster::up(1);
    let files = harness::directory("files").unwrap();
    let add = |id: &str, fields: &[&str]| {
        cluster.proffer(&[&["app", "add", id, "cpus=0.1", "mem=16"], fields].concat()).success();
    };
    let fail_three_times =
        |name: &str| format!("cmd=cd {}; echo >>{name}; [ $(wc -l <{name}) -gt 3 ]", files.path().display());
    add("/alone", &[&fail_three_times("alone"), "runOnce=true", "runOncePolicy.maxAttempts=5"]);
    // This delay is longer than a command waits for an app that does not run.
    let fail_once = format!("cmd=! mkdir {}/once", files.path().display());
    add("/delayed", &[&fail_once, "runOnce=true", "runOncePolicy.maxAttempts=2", "backoffSeconds=12"]);

    add("/migrate", &["cmd=true", "runOnce=true", "runOncePolicy.maxAttempts=1"]);
    add("/web", &["cmd=sleep 1000", r#"dependencies=["/migrate"]"#]);
    for (name, attempts, code) in [("bad", 3, 1), ("good", 4, 0)] {
        let policy = format!("runOncePolicy.maxAttempts={attempts}");
        let update = ["app", "update", "/migrate", &fail_three_times(name), &policy];
        let said = failure(&cluster.proffer(&update).code(code));
        assert_eq!(std::fs::read(files.path().join(name)).unwrap().len(), attempts, "{said}");
        let said = failure(&cluster.proffer(&["logs", "/migrate"]).success());
        assert_eq!(said.contains("has succeeded since then"), code == 0, "{said}");
    }
    cluster.down();
}

#[harness::test]
fn a_fix_replaces_a_release_that_crashes_but_not_one_that_works() {
    let cluster = LocalCluster::up(1);
    let update = |fields: &[&str]| cluster.proffer(&[&["app", "update", "/web"], fields].concat());
    let strategy = "upgradeStrategy.minHealthySeconds=600";
    cluster.proffer(&["app", "add", "/web", "cmd=sleep 1000", "cpus=0.1", "mem=16", strategy]).success();
    let tasks = || cluster.json(&["app", "show", "/web", "--json"])["tasks"].take();
    let old = tasks()[0]["id"].take();
    let said = failure(&update(&["cmd=echo no database >&2; sleep 2; exit 1"]).code(1));
    assert!(said.contains("/web is in a crash loop"), "{said}");
    assert!(tasks().as_array().unwrap().iter().any(|task| task["id"] == old));
    let logs = cluster.proffer(&["logs", "--stderr", "/web"]).success();
    assert!(String::from_utf8_lossy(&logs.get_output().stdout).contains("no database"));

    let mut stream = TcpStream::connect(cluster.marathon.trim_start_matches("http://")).unwrap();
    stream.write_all(b"POST /v2/apps/web/restart HTTP/1.0\r\nhost: localhost\r\n\r\n").unwrap();
    let status = BufReader::new(stream).lines().next().unwrap().unwrap();
    assert!(status.contains(" 409 "), "Marathon's clients still get a conflict: {status}");

    update(&["cmd=sleep 2000", "--no-wait"]).success();
    block_until("the fix waits for its healthy time", || {
        cluster.json(&["app", "why", "/web", "--json"]).to_string().contains("must stay healthy for 10 minutes")
    });
    let locked = failure(&update(&["cmd=sleep 3000"]).code(1));
    assert!(locked.contains("/web is being changed by deployment") && locked.contains("--force"), "{locked}");
    cluster.down();
}

#[harness::test]
fn who_leaves_while_waiting_ends_nothing_and_why_is_known() {
    let cluster = LocalCluster::up(1);
    let mut adding = cluster.start(&["app", "add", "/big", "cmd=sleep 1000", "cpus=1000", "mem=16"]);
    let mut said = BufReader::new(adding.stderr.take().unwrap()).lines();
    assert_eq!(said.next().unwrap().unwrap(), "/big: 0 of 1 running");
    kill(Pid::from_raw(adding.id().cast_signed()), Signal::SIGINT).unwrap();
    assert_eq!(adding.wait().unwrap().code(), Some(130));
    assert!(said.any(|line| line.unwrap().contains("continues")));

    let needs = "its instance is waiting: each instance needs 1000 cpus, but the largest free amount is ";
    block_until(needs, || {
        cluster.json(&["app", "why", "/big", "--json"])["summary"].as_str().unwrap().starts_with(needs)
    });
    let deployment = cluster.json(&["deployment", "list", "--json"])[0]["id"].as_str().unwrap().to_owned();
    cluster.proffer(&["deployment", "rollback", &deployment]).success();
    assert!(failure(&cluster.proffer(&["app", "show", "/big"]).code(1)).contains("/big"));
    cluster.down();
}

#[harness::test]
fn services_are_reached_and_found_by_their_names() {
    harness::require!(Program("haproxy"), Program("/bin/busybox"), Program("dig"));
    let cluster = LocalCluster::up(1);
    let cmd = "cmd=echo hello > index.html; exec /bin/busybox httpd -f -p 127.0.0.1:$PORT0";
    let add = ["app", "add", "/shop/web", cmd, "cpus=0.1", "mem=16", "labels.HAPROXY_0_VHOST=web.localhost"];
    cluster.proffer(&add).success();
    let named = || {
        let question = ["@127.0.0.1", "-p", &cluster.dns_port(), "+short", "web.shop.marathon.proffer"];
        Command::new("dig").args(question).output().expect("dig").stdout == b"127.0.0.1\n"
    };
    block_until("the app has a name", named);
    let answer = || {
        let mut stream = TcpStream::connect(format!("127.0.0.1:{}", cluster.http_port())).ok()?;
        stream.write_all(b"GET / HTTP/1.0\r\nhost: web.localhost\r\n\r\n").ok()?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer).ok()?;
        answer.ends_with("\r\n\r\nhello\n").then_some(())
    };
    block_until("HAProxy leads to the app", || answer().is_some());
    let haproxy = std::fs::read_to_string(cluster.directory.join("haproxy-gen/haproxy.pid")).expect("its process id");
    cluster.down();
    assert!(!std::path::Path::new("/proc").join(haproxy.trim()).exists(), "Ctrl-C ends HAProxy too");
}
