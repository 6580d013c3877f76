//! Machines with their own network, processes, host name and data directories. A bridge in the test's own network
//! namespace connects them.

use crate::operations::shell::Shell;
use anyhow::{Context, Result};
use e2e::{process::Process, wait::until};
use nix::{
    sched::{CloneFlags, unshare},
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// The user's address, at the bridge.
const USER: &str = "10.0.0.1";

/// Moves this thread, and all that it starts from now on, to a new network.
pub(crate) async fn create_network(user: &Shell) -> Result<()> {
    unshare(CloneFlags::CLONE_NEWNET).context("create a network namespace")?;
    let bridge = format!("ip link add br0 address 02:00:00:00:00:01 type bridge && ip address add {USER}/24 dev br0");
    user.run(&format!("ip link set lo up && {bridge} && ip link set br0 up")).await.map(drop)
}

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
    /// The shell at the bridge.
    user: Shell,
    /// The parent of its first process.
    holder: Option<Process>,
}

impl Machine {
    /// A machine that is switched off, with its files in a new directory next to the user's.
    pub(crate) fn new(address: &str, user: &Shell) -> Result<Self> {
        let number = address.strip_prefix("10.0.0.").context("an address outside the network")?.parse()?;
        let shell = Shell { home: user.home.with_file_name(address), ..user.clone() };
        fs::create_dir(&shell.home)?;
        let (address, user) = (address.to_owned(), user.clone());
        Ok(Self { number, address, shell, servers: Vec::new(), has_zookeeper: false, user, holder: None })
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
        let (home, number) = (self.shell.home.clone(), self.number);
        let flags = "--net --mount --uts --pid --fork --kill-child --mount-proc".split(' ').map(str::to_owned);
        let init = [self.shell.programs.join("init"), number.to_string().into(), home.clone()];
        let arguments: Vec<String> = flags.chain(init.map(|word| word.display().to_string())).collect();
        let holder = self.holder.insert(Process::start("init", &home, Path::new("unshare"), &arguments)?);
        // Until then, commands could change the real machine.
        let booted = until("the machine has booted", async || fs::remove_file(home.join("booted")).ok());
        booted.await.with_context(|| holder.printed())?;
        let pid = holder.pid();
        self.shell.machine = Some(pid.as_raw());
        let peer = format!("peer name eth0 address 02:00:00:00:01:{number:02x} netns {pid}");
        self.user.run(&format!("ip link add to{number} master br0 up type veth {peer}")).await?;
        self.set_address(self.address.clone()).await?;
        if self.has_zookeeper {
            self.shell.run("service zookeeper restart").await?;
        }
        for (role, _) in &self.servers {
            self.start(role).await?;
        }
        Ok(())
    }

    pub(crate) async fn set_address(&mut self, address: String) -> Result<()> {
        let steps = [
            "ip link set eth0 up && ip address flush dev eth0".to_owned(),
            format!("ip address add {address}/24 dev eth0 && ip route replace default via {USER}"),
            format!("echo {address} >/proc/sys/kernel/hostname"),
        ];
        self.address = address;
        self.shell.run(&steps.join(" && ")).await.map(drop)
    }

    pub(crate) async fn start(&self, role: &str) -> Result<()> {
        let line = self.line(role).context("no such server")?;
        self.shell.run(&format!("{line} >>{role}.log 2>&1 & echo $! >/run/{role}.pid")).await.map(drop)
    }

    /// Sends a server SIGTERM, and waits for its end.
    pub(crate) async fn stop(&self, role: &str) -> Result<()> {
        let wait = "tail --pid $pid --sleep-interval 0.1 --follow /dev/null";
        self.shell.run(&format!("pid=$(cat /run/{role}.pid) && kill $pid && {wait}")).await.map(drop)
    }

    /// Cuts its power. The link goes first, so that no peer hears that its connections have ended.
    pub(crate) async fn power_off(&mut self) -> Result<()> {
        self.user.run(&format!("ip link delete to{}", self.number)).await?;
        let namespace = self.namespace()?;
        self.kill();
        until("the machine's processes have ended", async || processes(&namespace).is_empty().then_some(())).await
    }

    /// Sends all its processes a signal, also those that start meanwhile.
    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let (namespace, mut done) = (self.namespace()?, Vec::new());
        loop {
            let new: Vec<Pid> = processes(&namespace).into_iter().filter(|pid| !done.contains(pid)).collect();
            if new.is_empty() {
                return Ok(());
            }
            for pid in new {
                // It may have ended meanwhile.
                let _ = kill(pid, signal);
                done.push(pid);
            }
        }
    }

    fn namespace(&self) -> Result<PathBuf> {
        let holder = self.holder.as_ref().context("the machine is off")?;
        Ok(fs::read_link(format!("/proc/{}/ns/pid_for_children", holder.pid()))?)
    }

    fn kill(&mut self) {
        if let Some(holder) = self.holder.take() {
            let _ = holder.signal(Signal::SIGKILL);
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The living processes of a process namespace.
fn processes(namespace: &Path) -> Vec<Pid> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let inside = entries.filter(|entry| fs::read_link(entry.path().join("ns/pid")).is_ok_and(|own| own == namespace));
    let pids = inside.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).map(Pid::from_raw);
    pids.filter(|pid| e2e::process::descendants::is_alive(*pid)).collect()
}
