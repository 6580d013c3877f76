//! A reader next to a running `proffer up`.

use super::{addresses::Addresses, session::Target};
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
    fs,
    path::{Path, PathBuf},
};
use tempfile::TempDir;

/// The cluster ends before its directory is removed.
pub(super) struct Up {
    cluster: Process,
    addresses: Addresses,
    environment: Vec<String>,
    _ports: [Ports; 2],
    home: TempDir,
}

impl Up {
    pub(super) async fn start(masters: &str) -> Result<Self> {
        harness::require!(
            Program("haproxy"),
            Program("curl"),
            Program("dig"),
            Program("ss"),
            Program("python3"),
            File("/usr/share/java/zookeeper.jar")
        );
        let home = harness::directory("files")?;
        let addresses = Addresses::choose()?;
        let service_ports = Ports::claim()?;
        for directory in ["bin", "work"] {
            fs::create_dir(home.path().join(directory))?;
        }
        std::os::unix::fs::symlink(proffer(Profile::Dev)?, home.path().join("bin/proffer"))?;
        // Otherwise curl exits with 0 after an HTTP error.
        fs::write(home.path().join(".curlrc"), "fail\n")?;
        let place = home.path().display().to_string();
        let path = std::env::var("PATH")?;
        let mut environment = addresses.variables();
        environment.extend([
            format!("HOME={place}"),
            format!("PATH={place}/bin:{place}/cluster/bin:{path}"),
            format!("PROFFER_DOCKER_SOCKET={place}/no-engine"),
            format!("PROFFER_MARATHON_LOCAL_PORT_MIN={}", service_ports.all().start),
            format!("PROFFER_MARATHON_LOCAL_PORT_MAX={}", service_ports.all().end - 1),
            "PROFFER_DNS_FORWARD=none".to_owned(),
        ]);
        let flags = format!("{masters} {}", addresses.flags().join(" "));
        let task_ports = Ports::claim()?;
        let up = format!("exec proffer up --agents 2 --dir ../cluster --task-ports {} {flags}", task_ports.range());
        let cluster = shell(home.path(), &environment, &up)?;
        let is_up = until("the cluster is up", async || cluster.printed().contains("Ctrl-C").then_some(()));
        is_up.await.with_context(|| cluster.printed())?;
        let _ports = [service_ports, task_ports];
        Ok(Self { cluster, addresses, environment, _ports, home })
    }

    pub(super) async fn stop(mut self) -> Result<()> {
        self.cluster.signal(Signal::SIGINT)?;
        ensure!(self.cluster.ended().await?.success(), "proffer up failed:\n{}", self.cluster.printed());
        Ok(())
    }
}

impl Target for Up {
    fn directory(&self) -> PathBuf {
        self.home.path().join("work")
    }

    fn translate(&self, line: &Line) -> Result<String> {
        self.addresses.translate(line)
    }

    fn spawn(&self, script: &str) -> Result<Process> {
        shell(self.home.path(), &self.environment, script)
    }

    fn press_ctrl_c(&self, process: &Process) -> Result<()> {
        process.signal(Signal::SIGINT)
    }

    /// Kills the process that the previous line named, but only if this session's `proffer up` has started it.
    fn kill_master(&self, last_output: &str) -> Result<()> {
        let named = last_output.split("pid=").nth(1).and_then(|rest| rest.split(',').next()?.parse().ok());
        let pid: i32 = named.with_context(|| format!("the previous line printed no pid:\n{last_output}"))?;
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        ensure!(status.contains(&format!("PPid:\t{}\n", self.cluster.pid())), "{pid} is no server of the cluster");
        Ok(kill(Pid::from_raw(pid), Signal::SIGKILL)?)
    }
}

/// Starts a shell in the working directory, with only these variables and with its own log.
fn shell(home: &Path, environment: &[String], script: &str) -> Result<Process> {
    let name = format!("command{}", fs::read_dir(home)?.count());
    let options = ["--ignore-environment", "--default-signal", "--chdir=work"].map(str::to_owned);
    let arguments = [&options[..], environment, &["sh", "-c", script].map(str::to_owned)].concat();
    Process::start(&name, home, Path::new("env"), &arguments)
}
