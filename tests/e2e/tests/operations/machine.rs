//! A machine with its own data directories, and the servers that start when it boots.

use crate::operations::shell::Shell;
use anyhow::{Context, Result};
use e2e::process::{
    Process,
    machine::{MachinePlan, Network, TEST_HOST},
};
use nix::sys::signal::Signal;
use std::{cell::RefCell, collections::BTreeMap, fs};

const MOUNTS: &str = "
    mkdir -p var-lib etc-zookeeper certificates
    mount --bind var-lib /var/lib
    mount --bind etc-zookeeper /etc/zookeeper
    mount --bind certificates /etc/ssl/private
    # Agents recognise a reboot by this id.
    cat /proc/sys/kernel/random/uuid >/run/boot_id
    mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
    # No name server is in reach, and waiting for one would slow ZooKeeper down.
    [ ! -e /etc/resolv.conf ] || mount --bind /dev/null /etc/resolv.conf";

/// A machine. All its processes end when this is dropped.
pub(crate) struct Machine {
    /// The last part of its first address.
    pub(crate) number: u8,
    /// Its address, which is also its host name.
    pub(crate) address: String,
    pub(crate) shell: Shell,
    /// The lines that start its servers, by role.
    pub(crate) servers: Vec<(String, String)>,
    pub(crate) has_zookeeper: bool,
    network: Network,
    /// For each role, the `nsenter` that waits outside the machine for the server, and exits with it.
    running: RefCell<BTreeMap<String, Process>>,
}

impl Machine {
    /// A machine that is switched off, with its files in a new directory next to the user's.
    pub(crate) fn new(address: &str, user: &Shell, network: Network) -> Result<Self> {
        let number = address.strip_prefix("10.0.0.").context("an address outside the network")?.parse()?;
        let shell = Shell { home: user.home.with_file_name(address), ..user.clone() };
        fs::create_dir(&shell.home)?;
        let (address, running) = (address.to_owned(), RefCell::default());
        Ok(Self { number, address, shell, servers: Vec::new(), has_zookeeper: false, network, running })
    }

    pub(crate) fn runs(&self, role: &str) -> bool {
        self.line(role).is_some()
    }

    /// The `--zk` of one of its servers.
    pub(crate) fn zookeeper_address(&self, role: &str) -> Option<&str> {
        self.line(role)?.split(' ').skip_while(|word| *word != "--zk").nth(1)
    }

    fn line(&self, role: &str) -> Option<&str> {
        self.servers.iter().find(|(own, _)| own == role).map(|(_, line)| line.as_str())
    }

    /// Switches it on, and starts its servers.
    pub(crate) async fn boot(&mut self) -> Result<()> {
        let (name, setup) =
            (&format!("machine{}", self.number), &format!("{MOUNTS}\necho {} >/run/machine", self.number));
        let plan = MachinePlan { name, host: self.number, has_own_pids: true, setup };
        self.shell.machine = Some(self.network.boot(plan, &self.shell.home).await?);
        self.set_address(self.address.clone()).await?;
        if self.has_zookeeper {
            self.shell.run("service zookeeper restart").await?;
        }
        for (role, _) in &self.servers {
            self.start(role)?;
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

    pub(crate) fn start(&self, role: &str) -> Result<()> {
        let line = self.line(role).context("no such server")?;
        let mut command = self.shell.command(&format!("echo $$ >/run/{role}.pid; exec {line}"));
        let server = Process::spawn(role, &self.shell.home, &mut command)?.watched();
        self.running.borrow_mut().insert(role.to_owned(), server);
        Ok(())
    }

    /// Sends a server SIGTERM, and waits for its end.
    pub(crate) async fn stop(&self, role: &str) -> Result<()> {
        let mut server = self.running.borrow_mut().remove(role).context("the server does not run")?;
        server.expect_exit();
        self.shell.run(&format!("kill $(cat /run/{role}.pid)")).await?;
        server.ended().await.map(drop)
    }

    pub(crate) async fn power_off(&mut self) -> Result<()> {
        let servers = self.running.take();
        servers.values().for_each(Process::expect_exit);
        // The shell keeps its clone, so that a later command fails instead of running on the real machine.
        self.shell.machine.clone().context("the machine is off")?.power_off().await
    }

    /// Stops or continues all its processes.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        self.shell.machine.as_ref().context("the machine is off")?.signal(signal)?;
        // `nsenter` stops with its child, but does not continue with it.
        self.running
            .borrow()
            .values()
            .filter(|_| signal == Signal::SIGCONT)
            .try_for_each(|server| server.signal(signal))
    }
}
