//! Keeps the manual's commands inside the test's own cluster.

use crate::manual::shell::Line;
use anyhow::{Context, Result, ensure};
use e2e::ports::own_port;
use regex::Regex;

/// The programs that a page may start, besides `proffer`.
const PROGRAMS: [&str; 24] = [
    "cat", "curl", "dig", "echo", "export", "grep", "ls", "mkdir", "printf", "sacct", "sacctmgr", "salloc", "sbatch",
    "sbcast", "scancel", "scontrol", "seff", "sinfo", "sprio", "squeue", "sreport", "srun", "sshare", "sstat",
];

/// Commands that start servers or choose their own cluster.
const SERVERS: [&str; 10] =
    ["up", "demo", "login", "master", "agent", "marathon", "batch", "docker", "haproxy-gen", "dns"];

/// The flags of `proffer up` for its ports, and their defaults.
const DEFAULTS: [(&str, &str); 5] = [
    ("--port", "5050"),
    ("--marathon-port", "8080"),
    ("--batch-port", "8081"),
    ("--http-port", "8000"),
    ("--dns-port", "8053"),
];

/// The test's own port for each default port.
pub(super) struct Addresses {
    ports: Vec<u16>,
    address: Regex,
}

impl Addresses {
    pub(super) fn choose() -> Result<Self> {
        let others = DEFAULTS.iter().skip(1).map(|_| own_port());
        let ports = std::iter::once(first_of_three()).chain(others).collect::<Result<_>>()?;
        Ok(Self { ports, address: Regex::new(r"((?:localhost|127\.0\.0\.1)(?::| -p ))(\d+)")? })
    }

    /// The flags that make `proffer up` use these ports.
    pub(super) fn flags(&self) -> Vec<String> {
        DEFAULTS.iter().zip(&self.ports).map(|((flag, _), port)| format!("{flag}={port}")).collect()
    }

    /// The variables that lead commands to these ports.
    pub(super) fn variables(&self) -> Vec<String> {
        let names = ["PROFFER_MASTER", "PROFFER_MARATHON", "PROFFER_BATCH"];
        names.iter().zip(&self.ports).map(|(name, port)| format!("{name}=127.0.0.1:{port}")).collect()
    }

    /// The code of a line with the test's ports. It fails if the line could reach anything else.
    pub(super) fn translate(&self, line: &Line) -> Result<String> {
        line.commands.iter().try_for_each(|words| Self::check(words))?;
        let elsewhere = Regex::new(r"--(master|marathon|batch)\b|PROFFER_(MASTER|MARATHON|BATCH)=")?;
        ensure!(!elsewhere.is_match(&line.code), "the test chooses the cluster's addresses");
        let mut code = String::new();
        let mut done = 0;
        for found in self.address.captures_iter(&line.code) {
            let port = found.get(2).context("an address has a port")?;
            let index = DEFAULTS.iter().position(|(_, default)| *default == port.as_str());
            let own = self.ports[index.with_context(|| format!("{} is no port of the cluster", port.as_str()))?];
            code.extend([&line.code[done..port.start()], own.to_string().as_str()]);
            done = port.end();
        }
        Ok(code + &line.code[done..])
    }

    fn check(words: &[String]) -> Result<()> {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        match words.as_slice() {
            ["proffer", "agent", action, ..] if !action.starts_with('-') => {}
            ["proffer", command, ..] => ensure!(!SERVERS.contains(command), "the test does not run proffer {command}"),
            ["dig", rest @ ..] => {
                let is_own = matches!(rest, ["@127.0.0.1" | "@localhost", "-p", "8053", ..]);
                ensure!(is_own, "dig must begin with @127.0.0.1 -p 8053");
            }
            ["ss", "-Hltnp", "src", "127.0.0.1:5050"] => {}
            ["curl", rest @ ..] => {
                let local = Regex::new(r"^(http://)?(([\w-]+\.)*localhost|127\.0\.0\.1):\d+(/|$)")?;
                let mut rest = rest.iter();
                while let Some(word) = rest.next() {
                    if ["-d", "-H", "-X", "-o", "-u"].contains(word) {
                        rest.next();
                    } else {
                        ensure!(word.starts_with('-') || local.is_match(word), "{word} is not in the cluster");
                    }
                }
            }
            [program, ..] => ensure!(PROGRAMS.contains(program), "the test does not run {program}"),
            [] => {}
        }
        Ok(())
    }
}

/// The first master's port. Standbys take the two that follow.
fn first_of_three() -> Result<u16> {
    loop {
        let first = own_port()?;
        if own_port()? == first + 1 && own_port()? == first + 2 {
            return Ok(first);
        }
    }
}

#[test]
fn commands_only_reach_the_cluster_of_the_test() -> Result<()> {
    let addresses = Addresses::choose()?;
    let translate = |line: &str| addresses.translate(&Line::parse(line));
    assert_eq!(translate("curl localhost:8080/ping")?, format!("curl localhost:{}/ping", addresses.ports[1]));
    assert_eq!(translate("dig @127.0.0.1 -p 8053 a")?, format!("dig @127.0.0.1 -p {} a", addresses.ports[4]));
    let refused = [
        "curl localhost/ping",
        "curl localhost:9092/status",
        "curl http://node.invalid:8080",
        "dig a",
        "ss -Hltnp",
        "kill -9 1",
        "proffer master",
        "proffer agent --dir here",
        "proffer agents --master node.invalid:5050",
        "echo a; systemctl start proffer-agent",
    ];
    for line in refused {
        assert!(translate(line).is_err(), "{line}");
    }
    Ok(())
}
