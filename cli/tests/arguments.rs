//! What may stand on the command line, and what is said of what may not.

use assert_cmd::{Command, assert::Assert};

fn proffer(arguments: &[&str]) -> Assert {
    let mut command = Command::new(env!("CARGO_BIN_EXE_proffer"));
    command.env_remove("PROFFER_MASTER").args(arguments).assert()
}

fn stderr(assert: &Assert) -> String {
    String::from_utf8_lossy(&assert.get_output().stderr).into_owned()
}

/// Exit code 2, nothing on standard output, and one line that names what is wrong.
fn misused(arguments: &[&str], named: &str) {
    let assert = proffer(arguments).code(2).stdout("");
    let text = stderr(&assert);
    assert_eq!(text.lines().count(), 1, "{arguments:?}: {text}");
    assert!(text.starts_with("proffer: ") && text.contains(named), "{arguments:?}: {text}");
}

#[test]
fn what_is_wrong_is_named_in_one_line() {
    misused(&["agents", "--master", "nowhere"], "--master");
    misused(&["agents", "--master", "127.0.0.1:0"], "--master");
    misused(&["run", "--cpus", "many", "--", "true"], "--cpus");
    misused(&["run", "--cpus", "-1", "--", "true"], "--cpus");
    misused(&["map", "--mem", "-1", "--", "true", ":::", "a"], "--mem");
    misused(&["run", "--instances", "0", "--", "true"], "--instances");
    misused(&["run", "--env", "NAME", "--", "true"], "--env");
    misused(&["run", "--network", "bridge", "--", "true"], "--docker");
    misused(&["run", "--docker", "x", "--volume", "x", "--", "true"], "--volume");
    misused(&["run", "--name", "a/b", "--", "true"], "--name");
    misused(&["run", "--kill-grace", "soon", "--", "true"], "--kill-grace");
    misused(&["run", "--memory", "5", "true"], "--memory");
    misused(&["map", "--file", "inputs", "true"], "--file");
    misused(&["run"], "COMMAND");
    misused(&["map", ":::", "a"], "COMMAND");
    misused(&["up", "--agents", "0"], "--agents");
    misused(&["up", "--port", "70000"], "--port");
    for range in ["31000", "9-8", "0-9", "1-70000", "31000-31000"] {
        misused(&["up", "--agents", "2", "--task-ports", range], "--task-ports");
    }
    let port = harness::ports::own_port().unwrap().to_string();
    misused(&["up", "--port", &port, "--marathon-port", "0", "--dir", "/proc/nowhere"], "--dir");
    misused(&["role", "set", "r"], "--weight");
    misused(&["role", "set", "r", "--limit", "cpus:x"], "--limit");
    misused(&["role", "set", "r", "--weight", "-1"], "--weight");
    misused(&["demo", "--input", "/no/such/directory"], "--input");
    misused(&["completions", "tcl"], "SHELL");
    misused(&["master", "--listen", "nowhere"], "--listen");
    misused(&["master", "--log", "a=b=c"], "--log");
    misused(&["agent", "--config", "/no/such/file"], "--config");
    misused(&["agent", "drain"], "AGENT");
    misused(&["agent", "drain", "--deadline", "-5s", "a"], "-5");
    misused(&["agent", "drain", "--max-grace", "soon", "a"], "--max-grace");
    misused(&["agent", "gone"], "AGENT");
    misused(&["agent", "bogus"], "bogus");
    misused(&["maintenance", "schedule", "--start", "2020-01-01T00:00:00Z", "--for", "1h", "a"], "--start");
    misused(&["maintenance", "schedule", "--start", "soon", "a"], "--start");
    misused(&["maintenance", "schedule", "--for", "0s", "a"], "--for");
    misused(&["app", "add", "/web", "cpus"], "FIELD=VALUE");
    misused(&["app", "add", "/"], "/shop/web");
    misused(&["app", "scale", "/web", "-1"], "-1");
    misused(&["app", "list", "--marathon", "zk://a:1/b"], "--marathon");
    misused(&["group", "update", "/shop"], "--file");
    misused(&["apply"], "--file");
    misused(&["apply", "-f", "/no/such/file"], "/no/such/file");
    misused(&["apply", "-f", "/dev/null"], "/dev/null");
    misused(&["haproxy-gen", "--haproxy", "/no/such/haproxy"], "--haproxy");
    misused(&["haproxy-gen", "--marathon", "ftp://m1"], "--marathon");
    misused(&["haproxy-gen", "--service-ports", "9-1"], "--service-ports");
    misused(&["bogus"], "bogus");
}

#[test]
fn no_role_campaigns_with_an_address_that_others_cannot_reach() {
    // Of the range for documentation: no machine has this address, so ZooKeeper is elsewhere.
    let elsewhere = ["--zk", "zk://192.0.2.7:2181/p"];
    for role in ["master", "marathon", "batch"] {
        let listen = [role, "--listen", "127.0.0.1:0"];
        misused(&[&listen[..], &elsewhere].concat(), "--advertise");
        for wrong in ["0.0.0.0:5050", "[::]:5050", "m1:0"] {
            misused(&[&listen[..], &elsewhere, &["--advertise", wrong]].concat(), wrong);
        }
    }
}

#[test]
fn no_master_is_one_clear_line() {
    for command in [
        &["agents"][..],
        &["tasks", "--json"],
        &["kill", "t"],
        &["why", "x"],
        &["logs", "t"],
        &["agent", "drain", "a"],
        &["maintenance", "show"],
        &["maintenance", "list"],
        &["role", "list"],
        &["framework", "list"],
        &["offer", "list"],
        &["task", "list", "--json"],
    ] {
        // Nobody listens on port 1.
        let arguments: Vec<&str> = command.iter().copied().chain(["--master", "127.0.0.1:1"]).collect();
        misused(&arguments, "127.0.0.1:1");
    }
}

#[test]
fn no_marathon_is_one_clear_line() {
    for command in [&["app", "list"][..], &["app", "rm", "/web"], &["group", "show", "/"], &["deployment", "list"]] {
        let arguments: Vec<&str> = command.iter().copied().chain(["--marathon", "127.0.0.1:1,127.0.0.1:2"]).collect();
        misused(&arguments, "http://127.0.0.1:1, http://127.0.0.1:2");
    }
}

#[test]
fn messages_hide_the_password_of_an_address() {
    let address = "zk://ann:open-sesame@127.0.0.1";
    for [role, option] in
        [["agents", "--master"], ["agent", "--master"], ["master", "--zk"], ["marathon", "--zk"], ["batch", "--zk"]]
    {
        let text = stderr(&proffer(&[role, option, address]).code(2));
        assert!(text.contains("ann:***@") && !text.contains("open-sesame"), "{role}: {text}");
    }
}

#[test]
fn the_argument_list_hides_the_password_of_an_address() {
    let zookeeper = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("zk://ann:open-sesame@{}/x", zookeeper.local_addr().unwrap());
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_proffer"));
    let mut child = command.args(["agents", "--master", &address]).stderr(std::process::Stdio::null()).spawn().unwrap();
    // It waits for an answer until it is killed.
    let connection = zookeeper.accept().unwrap();
    let seen = std::fs::read_to_string(format!("/proc/{}/cmdline", child.id())).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    drop(connection);
    assert!(seen.contains("zk://ann:***********@127.0.0.1") && !seen.contains("open-sesame"), "{seen}");
}

#[test]
fn commands_say_what_they_wait_for() {
    let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_proffer"));
    // Nobody listens on port 1.
    command.args(["agents", "--master", "zk://127.0.0.1:1/x"]).stderr(std::process::Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut first = String::new();
    std::io::BufRead::read_line(&mut std::io::BufReader::new(child.stderr.take().unwrap()), &mut first).unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(first.starts_with("proffer: waiting for a leader: ") && first.contains("Connection refused"), "{first}");
}

#[test]
fn several_masters_may_be_named() {
    misused(&["agents", "--master", "127.0.0.1:1,127.0.0.1:2"], "127.0.0.1:1");
}

#[test]
fn the_environment_names_a_master() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_proffer"));
    let assert = command.env("PROFFER_MASTER", "127.0.0.1:1").arg("roles").assert().code(2);
    assert!(stderr(&assert).contains("127.0.0.1:1"));
}

#[test]
fn an_empty_variable_of_a_role_is_not_set() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_proffer"));
    for name in ["LISTEN", "CONFIG", "ADVERTISE", "OFFER_TIMEOUT", "INSECURE"] {
        command.env(format!("PROFFER_MASTER_{name}"), "");
    }
    let assert = command.env("PROFFER_ALLOWED_HOSTS", "").args(["master", "--ping-misses", "many"]).assert().code(2);
    assert!(stderr(&assert).contains("--ping-misses"), "{}", stderr(&assert));
}

#[test]
fn help_is_data() {
    let assert = proffer(&["--help"]).success().stderr("");
    let text = String::from_utf8_lossy(&assert.get_output().stdout).into_owned();
    for command in
        ["demo", "up", "run", "map", "apply", "app", "agent", "framework", "task", "offer", "role", "logs", "why"]
    {
        assert!(text.contains(&format!("\n  {command} ")), "{command} is not in {text}");
    }
    assert!(!text.contains("launcher"), "what people do not start is hidden");
    proffer(&["--version"]).success().stderr("");
    proffer(&[]).code(2).stdout("");
}

#[test]
fn shells_complete_commands() {
    for shell in ["bash", "zsh", "fish"] {
        let assert = proffer(&["completions", shell]).success();
        let script = String::from_utf8_lossy(&assert.get_output().stdout).into_owned();
        assert!(script.contains("PROFFER_COMPLETE"), "{shell}");
    }
    let mut command = Command::new(env!("CARGO_BIN_EXE_proffer"));
    let assert = command.env("PROFFER_COMPLETE", "fish").args(["--", "proffer", "frameworks", "--js"]).assert();
    assert!(assert.success().get_output().stdout.starts_with(b"--json\t"));
}

#[test]
fn a_typo_gets_a_suggestion() {
    misused(&["stauts"], "did you mean 'status'?");
    misused(&["app", "lsit"], "did you mean 'list'?");
    misused(&["run", "--instnces", "2", "true"], "did you mean '--instances'?");
}

#[test]
fn version_is_a_command_too() {
    assert_eq!(proffer(&["version"]).success().get_output().stdout, proffer(&["--version"]).get_output().stdout);
}

#[test]
fn input_needs_one_instance_with_a_command() {
    misused(&["run", "-i", "--instances", "2", "cat"], "only one instance");
    misused(&["run", "-i", "--docker", "busybox"], "name the command");
    misused(&["run", "--mem", "2X", "true"], "such as 512, 512M or 4G");
}
