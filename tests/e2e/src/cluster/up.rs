//! A cluster of `proffer up`, for tests that are not async and fail by panics.

use crate::{
    binary::program,
    ports::{Ports, own_port},
    process::{Process, descendants},
    wait::{WAIT_TIMEOUT, block_for, block_until},
};
use anyhow::Context;
use assert_cmd::assert::Assert;
use nix::{sys::signal::Signal, unistd::Pid};
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use tempfile::TempDir;

/// Flags with which several clusters can run side by side.
pub const FREE_PORTS: [&str; 8] = ["--marathon-port", "0", "--batch-port", "0", "--http-port", "0", "--dns-port", "0"];

/// Variables that give marathon-lite service ports of its own, because HAProxy would share them with another test's.
#[must_use]
pub fn service_ports(ports: &Ports) -> [(&'static str, String); 2] {
    let first = ports.all().start.to_string();
    let last = (ports.all().end - 1).to_string();
    [("PROFFER_MARATHON_LOCAL_PORT_MIN", first), ("PROFFER_MARATHON_LOCAL_PORT_MAX", last)]
}

/// A running `proffer up`. It ends when this is dropped.
pub struct LocalCluster {
    up: Process,
    /// The master's address.
    pub address: String,
    pub marathon: String,
    pub batch: String,
    /// The directory with its state.
    pub directory: PathBuf,
    /// Variables of the cluster that its clients get too.
    environment: Vec<(String, String)>,
    home: TempDir,
    /// For tasks and for services.
    _ports: [Ports; 2],
}

impl LocalCluster {
    #[must_use]
    pub fn up(agents: u32) -> Self {
        Self::up_with(agents, &[], &[])
    }

    #[must_use]
    pub fn up_with(agents: u32, flags: &[&str], environment: &[(&str, &str)]) -> Self {
        let home = harness::directory("up").unwrap();
        let port = own_port().unwrap();
        let ports = [Ports::claim().unwrap(), Ports::claim().unwrap()];
        let mut command = Command::new(program());
        command.args(["up", "--port", &port.to_string(), "--agents", &agents.to_string()]).args(FREE_PORTS);
        command.args(["--task-ports", &ports[0].range()]).args(flags).envs(service_ports(&ports[1]));
        command.env("TMPDIR", home.path()).env("PROFFER_DOCKER_SOCKET", "/no/such/engine");
        let up = Process::spawn("up", home.path(), command.envs(environment.iter().copied())).unwrap().watched();
        block_until("the cluster is up", || up.printed().contains("Ctrl-C stops"));
        Self {
            address: format!("127.0.0.1:{port}"),
            marathon: word_after(&up, "marathon  http://"),
            batch: word_after(&up, "batch     http://"),
            directory: word_after(&up, "The cluster is up, in ").into(),
            environment: environment.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect(),
            up,
            home,
            _ports: ports,
        }
    }

    /// The port on which HAProxy serves apps by host name.
    #[must_use]
    pub fn http_port(&self) -> String {
        word_after(&self.up, "http://NAME.localhost:")
    }

    #[must_use]
    pub fn dns_port(&self) -> String {
        word_after(&self.up, "dig @127.0.0.1 -p ")
    }

    /// Runs a command to its end.
    pub fn proffer(&self, arguments: &[&str]) -> Assert {
        self.command(&program()).args(arguments).assert()
    }

    /// The output of a command that must succeed.
    pub fn json(&self, arguments: &[&str]) -> serde_json::Value {
        serde_json::from_slice(&self.proffer(arguments).success().get_output().stdout).unwrap()
    }

    /// A client of this cluster, with a time limit.
    #[must_use]
    pub fn command(&self, program: &Path) -> assert_cmd::Command {
        let mut command = assert_cmd::Command::from_std(self.client(program));
        command.timeout(WAIT_TIMEOUT);
        command
    }

    /// Starts a command with pipes for its output. It runs in the test's directory, so it ends with the test.
    #[must_use]
    pub fn start(&self, arguments: &[&str]) -> Child {
        self.start_with_input(arguments, Stdio::null())
    }

    /// The same, with this standard input.
    #[must_use]
    pub fn start_with_input(&self, arguments: &[&str], input: impl Into<Stdio>) -> Child {
        let mut command = self.client(&program());
        command.stdin(input);
        command.args(arguments).current_dir(&self.home).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    }

    /// Starts a further agent with this host name and these flags.
    #[must_use]
    pub fn add_agent(&self, name: &str, flags: &[&str]) -> Process {
        let mut command = self.client(&program());
        command.args(["agent", "--listen", "127.0.0.1:0", "--stop-tasks", "--hostname", name, "--dir"]);
        command.arg(self.home.path().join(name)).args(flags).env("PROFFER_DOCKER_SOCKET", "/no/such/engine");
        Process::spawn(name, self.home.path(), &mut command).unwrap().watched()
    }

    fn client(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("PROFFER_MASTER", &self.address).env("PROFFER_MARATHON", &self.marathon);
        command.env("PROFFER_BATCH", &self.batch).envs(self.environment.clone());
        command
    }

    /// The process of a role, such as `master`. Waits if `proffer up` has not restarted it yet.
    #[must_use]
    pub fn process(&self, role: &str) -> Pid {
        let find = || descendants::in_role(self.home.path(), role).with_context(|| format!("no {role} runs"));
        block_for(WAIT_TIMEOUT, find).unwrap()
    }

    /// Ends it with Ctrl-C, and checks that it leaves neither files nor processes.
    pub fn down(mut self) {
        self.up.signal(Signal::SIGINT).unwrap();
        assert!(self.up.block_until_ended().unwrap().success());
        assert!(!self.directory.exists(), "{} is left", self.directory.display());
        let directory = self.directory.display().to_string();
        let mut environments =
            fs::read_dir("/proc").unwrap().filter_map(|entry| fs::read(entry.ok()?.path().join("environ")).ok());
        let is_left = environments.any(|environment| String::from_utf8_lossy(&environment).contains(&directory));
        assert!(!is_left, "processes of the cluster are left");
    }
}

impl Drop for LocalCluster {
    fn drop(&mut self) {
        // `proffer up` removes a temporary directory when it ends, so a failed test needs a copy.
        if std::thread::panicking() && self.directory.starts_with(&self.home) {
            let _ = Command::new("cp").arg("-a").arg(&self.directory).arg(self.home.path().join("state")).output();
        }
    }
}

fn word_after(up: &Process, text: &str) -> String {
    let printed = up.printed();
    let (_, rest) = printed.split_once(text).unwrap_or_else(|| panic!("`proffer up` does not print {text:?}"));
    rest.split([' ', ',', '\n']).next().unwrap_or_default().to_owned()
}
