//! A reader's shell, next to a running `proffer up`.

use super::addresses::Addresses;
use crate::manual::shell::Line;
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::{Profile, proffer},
    ports::Ports,
    process::Process,
    wait::until,
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    fs::{self, Permissions},
    os::unix::{fs::PermissionsExt, process::ExitStatusExt},
    path::Path,
};
use tempfile::TempDir;

/// The exit code after Ctrl-C.
const INTERRUPTED: i32 = 130;

/// A cluster, and the state of the shell. The processes end before their directory is removed.
pub(super) struct Session {
    background: Vec<Process>,
    cluster: Process,
    addresses: Addresses,
    environment: Vec<String>,
    /// The `export` lines so far, which are repeated before each command.
    exports: String,
    last_output: String,
    _ports: [Ports; 2],
    home: TempDir,
}

impl Session {
    pub(super) async fn start(masters: &str) -> Result<Self> {
        harness::require!(
            Program("haproxy"),
            Program("curl"),
            Program("dig"),
            Program("ss"),
            Program("python3"),
            File("/usr/share/java/zookeeper.jar")
        );
        let (home, addresses, service_ports) = (harness::directory("files")?, Addresses::choose()?, Ports::claim()?);
        for directory in ["bin", "work"] {
            fs::create_dir(home.path().join(directory))?;
        }
        std::os::unix::fs::symlink(proffer(Profile::Dev)?, home.path().join("bin/proffer"))?;
        // Otherwise curl exits with 0 after an HTTP error.
        fs::write(home.path().join(".curlrc"), "fail\n")?;
        let (place, path) = (home.path().display().to_string(), std::env::var("PATH")?);
        let mut environment = addresses.variables();
        environment.extend([
            format!("HOME={place}"),
            format!("PATH={place}/bin:{place}/cluster/bin:{path}"),
            format!("PROFFER_DOCKER_SOCKET={place}/no-engine"),
            format!("PROFFER_MARATHON_LOCAL_PORT_MIN={}", service_ports.all().start),
            format!("PROFFER_MARATHON_LOCAL_PORT_MAX={}", service_ports.all().end - 1),
            "PROFFER_DNS_FORWARD=none".to_owned(),
        ]);
        let (flags, task_ports) = (format!("{masters} {}", addresses.flags().join(" ")), Ports::claim()?);
        let up = format!("exec proffer up --agents 2 --dir ../cluster --task-ports {} {flags}", task_ports.range());
        let cluster = shell(home.path(), &environment, &up)?;
        let is_up = until("the cluster is up", async || cluster.printed().contains("Ctrl-C").then_some(()));
        is_up.await.with_context(|| cluster.printed())?;
        let (background, exports, last_output) = (Vec::new(), String::new(), String::new());
        let _ports = [service_ports, task_ports];
        Ok(Self { background, cluster, addresses, environment, exports, last_output, _ports, home })
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.home.path().join("work").join(name);
        fs::write(&path, text)?;
        Ok(fs::set_permissions(path, Permissions::from_mode(0o755))?)
    }

    /// Runs a line and checks its exit code. `proffer up` runs already.
    pub(super) async fn run(&mut self, line: &Line) -> Result<()> {
        if line.code.starts_with("proffer up") {
            return Ok(());
        }
        if line.code == "kill -9 PID" {
            return self.kill_server();
        }
        let code = self.addresses.translate(line)?;
        if let Some(code) = code.strip_suffix('&') {
            self.background.push(self.spawn(&format!("exec env {code}"))?);
            return Ok(());
        }
        if line.comment.contains("Ctrl-C") {
            return self.interrupt(&code).await;
        }
        let stated = line
            .comment
            .split("exits with ")
            .nth(1)
            .and_then(|rest| rest.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok());
        let (expected, (actual, printed)) = (stated.unwrap_or(0), ended(self.spawn(&code)?).await?);
        ensure!(actual == expected, "exited with {actual} instead of {expected}:\n{printed}");
        self.last_output = printed;
        if code.starts_with("export ") {
            self.exports.extend([code.as_str(), "\n"]);
        }
        Ok(())
    }

    /// Repeats a line until it succeeds.
    pub(super) async fn repeat(&self, line: &Line) -> Result<()> {
        let code = self.addresses.translate(line)?;
        until("it succeeds", async || (ended(self.spawn(&code).ok()?).await.ok()?.0 == 0).then_some(())).await
    }

    pub(super) async fn stop(mut self) -> Result<()> {
        self.background.clear();
        self.cluster.signal(Signal::SIGINT)?;
        ensure!(self.cluster.ended().await?.success(), "proffer up failed:\n{}", self.cluster.printed());
        Ok(())
    }

    /// Kills the process that the previous line named, but only if this session's `proffer up` has started it.
    fn kill_server(&self) -> Result<()> {
        let named = self.last_output.split("pid=").nth(1).and_then(|rest| rest.split(',').next()?.parse().ok());
        let pid: i32 = named.with_context(|| format!("the previous line printed no pid:\n{}", self.last_output))?;
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        ensure!(status.contains(&format!("PPid:\t{}\n", self.cluster.pid())), "{pid} is no server of the cluster");
        Ok(kill(Pid::from_raw(pid), Signal::SIGKILL)?)
    }

    async fn interrupt(&self, code: &str) -> Result<()> {
        let process = self.spawn(&format!("exec env {code}"))?;
        until("it prints something", async || (!process.printed().is_empty()).then_some(())).await?;
        process.signal(Signal::SIGINT)?;
        let (code, printed) = ended(process).await?;
        ensure!([0, INTERRUPTED].contains(&code), "exited with {code} after Ctrl-C:\n{printed}");
        Ok(())
    }

    fn spawn(&self, code: &str) -> Result<Process> {
        shell(self.home.path(), &self.environment, &format!("{}{code}", self.exports))
    }
}

/// Starts a shell in the working directory, with only these variables and with its own log.
fn shell(home: &Path, environment: &[String], script: &str) -> Result<Process> {
    let name = format!("command{}", fs::read_dir(home)?.count());
    let options = ["--ignore-environment", "--default-signal", "--chdir=work"].map(str::to_owned);
    let arguments = [&options[..], environment, &["sh", "-c", script].map(str::to_owned)].concat();
    Process::start(&name, home, Path::new("env"), &arguments)
}

/// Waits for a process, and returns its exit code as a shell reports it, and its output.
async fn ended(mut process: Process) -> Result<(i32, String)> {
    let status = process.ended().await.with_context(|| process.printed())?;
    Ok((status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or_default()), process.printed()))
}
