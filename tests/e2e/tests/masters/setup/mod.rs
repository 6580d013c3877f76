//! Machines that differ in their ZooKeeper, their firewall and the names that they know.

mod agents;
mod command;
mod zookeepers;

use anyhow::{Result, ensure};
use e2e::{
    binary::program,
    process::{
        Process,
        machine::{Machine, MachinePlan, Network},
    },
    wait::eventually,
};
use std::{
    fs,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::Command,
};

/// A machine that runs shell lines in a directory of its own.
struct Host {
    machine: Machine,
    home: PathBuf,
}

impl Host {
    /// Boots `node5` at 10.0.0.5, and so on. Its `/etc/hosts` is the file `hosts`.
    async fn boot(network: Network, number: u8, setup: &str, directory: &Path) -> Result<Self> {
        let name = &format!("node{number}");
        let home = directory.join(name);
        let bin = directory.join(name).join("bin");
        fs::create_dir_all(&bin)?;
        symlink(program(), bin.join("proffer"))?;
        let setup = &format!(
            "mount -t tmpfs -o mode=755 tmpfs /var/lib\necho 127.0.0.1 localhost >hosts\nmount --bind hosts /etc/hosts\n{setup}"
        );
        let machine = network.boot(MachinePlan { name, host: number, has_own_pids: true, setup }, &home).await?;
        Ok(Self { machine, home })
    }

    fn shell(&self, line: &str) -> Command {
        let mut command = self.machine.command(&self.home);
        command.args(["bash", "-ec", &format!("PATH=$HOME/bin:$PATH:/usr/sbin; {line}")]);
        command.env("HOME", &self.home).env("XDG_CONFIG_HOME", &self.home);
        command
    }

    fn start(&self, name: &str, line: &str) -> Result<Process> {
        Process::spawn(name, &self.home, &mut self.shell(line)).map(Process::watched)
    }

    /// Returns the line's output, followed by its messages.
    async fn run(&self, line: &str) -> Result<String> {
        let output = tokio::process::Command::from(self.shell(line)).output().await?;
        let printed = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(output.status.success(), "{line}: {}: {printed}", output.status);
        Ok(printed.trim().to_owned())
    }

    async fn prints(&self, line: &str, is_expected: impl Fn(&str) -> bool) -> Result<String> {
        eventually(async || {
            let printed = self.run(line).await?;
            ensure!(is_expected(&printed), "{line}: {printed}");
            Ok(printed)
        })
        .await
    }

    /// The flags with which another machine joins this one's master.
    async fn join_flags(&self, kind: &str) -> Result<String> {
        let token = self.prints(&format!("proffer token create {kind} --quiet 2>/dev/null"), |_| true).await?;
        Ok(format!("--master {}:5050 --join {token}", self.machine.address))
    }
}
