//! Machines with their own network, mounts, host name and `/run`. They share the other files of the test.

use super::{Process, descendants};
use crate::wait::until;
use anyhow::{Context, Result, ensure};
use nix::{
    sched::{CloneFlags, unshare},
    sys::signal::Signal,
};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};
use tokio::runtime::{Handle, RuntimeFlavor};

/// The test's own address in a [`Network`].
pub const TEST_HOST: &str = "10.0.0.1";

/// A private network with a bridge. It has no route to the real machine or beyond.
#[derive(Debug, Clone, Copy)]
pub struct Network(());

/// What a [`Machine`] is made of.
#[derive(Debug)]
pub struct MachinePlan<'a> {
    pub name: &'a str,
    /// The last part of its address, from 2.
    pub host: u8,
    /// Whether it has its own process ids. Then all its processes end with it, but [`Process::signal`] reaches none.
    pub has_own_pids: bool,
    /// Shell commands that run while it boots, such as further mounts.
    pub setup: &'a str,
}

/// A machine in a [`Network`]. Its namespaces vanish with its last clone and its last process.
#[derive(Debug, Clone)]
pub struct Machine {
    /// Its host name, which is also the name of its link at the bridge.
    pub name: String,
    /// Its first IP address.
    pub address: String,
    has_own_pids: bool,
    init: Arc<Init>,
}

/// The process that keeps a machine's namespaces.
#[derive(Debug)]
struct Init(Process);

impl Drop for Init {
    fn drop(&mut self) {
        // `unshare --fork` ignores SIGTERM.
        let _ = self.0.signal(Signal::SIGKILL);
    }
}

impl Network {
    /// Moves this thread, and all that it starts from now on, to a new network for good.
    ///
    /// # Errors
    /// If the runtime has other threads, because they would stay in the real network.
    pub fn enter() -> Result<Self> {
        crate::require!(Root, Mounts, NetworkNamespaces);
        let is_alone =
            Handle::try_current().ok().is_none_or(|runtime| runtime.runtime_flavor() == RuntimeFlavor::CurrentThread);
        ensure!(is_alone, "a private network needs a runtime with one thread");
        unshare(CloneFlags::CLONE_NEWNET).context("create a network namespace")?;
        run("ip link set lo up")?;
        // Otherwise the bridge changes its address when a machine joins.
        run("ip link add br0 address 02:00:00:00:00:01 up type bridge")?;
        run(&format!("ip address add {TEST_HOST}/24 dev br0"))?;
        Ok(Self(()))
    }

    /// Adds `node1` at 10.0.0.11, `node2` at 10.0.0.12, and so on. It shares the process ids of the test.
    pub async fn add(&self, number: usize, directory: &Path) -> Result<Machine> {
        let name = &format!("node{number}");
        let host = u8::try_from(10 + number)?;
        self.boot(MachinePlan { name, host, has_own_pids: false, setup: "" }, directory).await
    }

    /// Adds any machine. Its setup runs in the directory, which also gets its log.
    pub async fn boot(&self, plan: MachinePlan<'_>, directory: &Path) -> Result<Machine> {
        let MachinePlan { name, host, has_own_pids, setup } = plan;
        let mut command = Command::new("unshare");
        command.args(["--net", "--mount", "--uts"]);
        if has_own_pids {
            command.args(["--pid", "--fork", "--kill-child", "--mount-proc"]);
        }
        // The first process of a namespace has to collect the orphans.
        let stay = if has_own_pids { "sleep infinity & wait" } else { "exec sleep infinity" };
        // The sockets of the real machine's engine and containerd are in /run.
        let boot =
            format!("mount -t tmpfs tmpfs /run\necho {name} >/proc/sys/kernel/hostname\n{setup}\n: >{name}.up\n{stay}");
        super::own_files::separate(name, directory, &mut command)?;
        let init = Init(Process::spawn(name, directory, command.args(["bash", "-ec", &boot]))?.watched());
        // Until then, commands would run in the namespaces of the test.
        until("the machine has booted", async || fs::remove_file(directory.join(format!("{name}.up"))).ok()).await?;
        let pid = init.0.pid();
        let address = format!("10.0.0.{host}");
        // With a fixed hardware address, the neighbours reach it at once after a reboot.
        let peer = format!("name eth0 address 02:00:00:00:01:{host:02x} netns {pid}");
        run(&format!("ip link add name {name} master br0 up type veth peer {peer}"))?;
        for step in ["link set lo up", &format!("address add {address}/24 dev eth0"), "link set eth0 up"] {
            run(&format!("nsenter --net --target {pid} ip {step}"))?;
        }
        Ok(Machine { name: name.to_owned(), address, has_own_pids, init: Arc::new(init) })
    }

    /// Drops all packets to and from this machine, so that neither side hears that a connection has ended.
    pub fn cut(&self, machine: &Machine) -> Result<()> {
        run(&format!("ip link set {} nomaster", machine.name))
    }

    /// Undoes [`Self::cut`].
    pub fn reconnect(&self, machine: &Machine) -> Result<()> {
        run(&format!("ip link set {} master br0", machine.name))
    }
}

impl Machine {
    /// A command that runs on this machine, in this directory. The program and its arguments are still to be added.
    #[must_use]
    pub fn command(&self, directory: &Path) -> Command {
        let mut command = Command::new("nsenter");
        command.args(["--net", "--mount", "--uts", &format!("--target={}", self.init.0.pid())]);
        command.args(self.has_own_pids.then(|| format!("--pid={}", self.pid_namespace_link())));
        command.args(["env", "--chdir"]).arg(directory);
        command
    }

    /// Like [`Process::start_with`], on this machine.
    pub fn start(
        &self,
        name: &str,
        directory: &Path,
        program: &Path,
        arguments: &[String],
        environment: &[(String, String)],
    ) -> Result<Process> {
        if let Some(work) = super::own_files::work_directory(arguments.iter().map(AsRef::as_ref)) {
            super::own_files::hide_from_each_other(self.init.0.pid(), directory.join(work))?;
        }
        Process::spawn(name, directory, self.command(directory).arg(program).args(arguments).envs(environment.to_vec()))
    }

    /// Ends all its processes. The link goes first, so that no peer hears that its connections have ended.
    pub async fn power_off(self) -> Result<()> {
        let namespace = self.pid_namespace()?;
        run(&format!("ip link delete {}", self.name))?;
        self.init.0.signal(Signal::SIGKILL)?;
        until("the machine's processes have ended", async || {
            descendants::in_namespace(&namespace).is_empty().then_some(())
        })
        .await
    }

    fn pid_namespace(&self) -> Result<PathBuf> {
        ensure!(self.has_own_pids, "{} shares its processes with the test", self.name);
        Ok(fs::read_link(self.pid_namespace_link())?)
    }

    fn pid_namespace_link(&self) -> String {
        format!("/proc/{}/ns/pid_for_children", self.init.0.pid())
    }
}

fn run(line: &str) -> Result<()> {
    let mut words = line.split(' ');
    let output = Command::new(words.next().unwrap_or_default()).args(words).output().context(line.to_owned())?;
    ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
