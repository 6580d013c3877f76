//! A machine with its own data directories, and the servers that start when it boots.

use crate::operations::shell::Shell;
use anyhow::{Context, Result};
use e2e::process::machine::{MachinePlan, Network, TEST_HOST};
use nix::sys::signal::Signal;
use std::fs;

const MOUNTS: &str = "
    mkdir -p certificates var-lib
    mount --bind var-lib /var/lib
    mount --bind certificates /etc/ssl/private
    # Agents recognise a reboot by this id.
    cat /proc/sys/kernel/random/uuid >/run/boot_id
    mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
    # No name server is in reach, and waiting for one would slow ZooKeeper down.
    echo 'nameserver 127.0.0.53' >/run/resolv.conf
    mount --bind /run/resolv.conf /etc/resolv.conf";

/// A machine. All its processes end when this is dropped.
pub(crate) struct Machine {
    /// The last part of its first address.
    pub(crate) number: u8,
    /// Its address, which is also its host name.
    pub(crate) address: String,
    pub(crate) shell: Shell,
    /// The command of `proffer setup` that it has joined with.
    pub(crate) setup: String,
    network: Network,
}

impl Machine {
    /// A machine that is switched off, with its files in a new directory next to the user's.
    pub(crate) fn new(address: &str, user: &Shell, network: Network) -> Result<Self> {
        let number = address.strip_prefix("10.0.0.").context("an address outside the network")?.parse()?;
        let shell = Shell { home: user.home.with_file_name(address), ..user.clone() };
        fs::create_dir(&shell.home)?;
        Ok(Self { number, address: address.to_owned(), shell, setup: String::new(), network })
    }

    /// The servers that report to the masters.
    pub(crate) fn roles(&self) -> Vec<&'static str> {
        let own: &[&str] = if self.unit() == "agent" { &["agent"] } else { &["master", "marathon", "batch", "docker"] };
        own.iter().copied().chain(self.setup.contains("--load-balancer").then_some("haproxy-gen")).collect()
    }

    pub(crate) fn runs(&self, role: &str) -> bool {
        self.roles().contains(&role)
    }

    /// `control` or `agent`.
    pub(crate) fn unit(&self) -> &str {
        self.setup.split(' ').nth(2).unwrap_or_default()
    }

    /// Switches it on, and starts its servers.
    pub(crate) async fn boot(&mut self) -> Result<()> {
        let (name, setup) =
            (&format!("machine{}", self.number), &format!("{MOUNTS}\necho {} >/run/machine", self.number));
        let plan = MachinePlan { name, host: self.number, has_own_pids: true, setup };
        self.shell.machine = Some(self.network.boot(plan, &self.shell.home).await?);
        self.set_address(self.address.clone()).await?;
        if self.shell.home.join(format!("{}.enabled", self.unit())).exists() {
            self.systemctl("restart").await?;
        }
        Ok(())
    }

    pub(crate) async fn set_address(&mut self, address: String) -> Result<()> {
        let steps = [
            "ip address flush dev eth0".to_owned(),
            format!("ip address add {address}/24 dev eth0 && ip route replace default via {TEST_HOST}"),
            format!("echo {address} >/proc/sys/kernel/hostname"),
        ];
        self.address = address;
        self.shell.run(&steps.join(" && ")).await.map(drop)
    }

    pub(crate) async fn systemctl(&self, verb: &str) -> Result<()> {
        self.shell.run(&format!("systemctl {verb} proffer-{}", self.unit())).await.map(drop)
    }

    /// The command lines of the processes that its unit has started, each behind its process id.
    pub(crate) async fn children(&self) -> Result<Vec<String>> {
        let listed = self.shell.run(&format!("pgrep -aP $(cat /run/{}.pid)", self.unit())).await?;
        Ok(listed.lines().map(str::to_owned).collect())
    }

    /// The log of its unit.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.shell.home.join(format!("{}.log", self.unit()))).unwrap_or_default()
    }

    pub(crate) async fn power_off(&mut self) -> Result<()> {
        // The shell keeps its clone, so that a later command fails instead of running on the real machine.
        self.shell.machine.clone().context("the machine is off")?.power_off().await
    }

    /// Stops or continues all its processes.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        self.shell.machine.as_ref().context("the machine is off")?.signal(signal)
    }
}
