//! Machines with their own network, mounts, host name and `/run`. They share the files and process ids of the test.

use super::Process;
use crate::wait::until;
use anyhow::{Context, Result, ensure};
use nix::sched::{CloneFlags, unshare};
use std::{fs, path::Path, process::Command, sync::Arc};
use tokio::runtime::{Handle, RuntimeFlavor};

/// The test's own address in a [`Network`].
pub const TEST_HOST: &str = "10.0.0.1";

/// A private network with a bridge. It has no route to the real machine or beyond.
#[derive(Debug)]
pub struct Network(());

/// A machine in a [`Network`]. Its namespaces vanish with its last clone and its last process.
#[derive(Debug, Clone)]
pub struct Machine {
    /// Its host name: `node1`, `node2` and so on.
    pub name: String,
    /// Its IP address.
    pub address: String,
    holder: Arc<Process>,
}

impl Network {
    /// Moves this thread, and all that it starts from now on, to a new network for good.
    ///
    /// # Errors
    /// If the runtime has other threads, because they would stay in the real network.
    pub fn enter() -> Result<Self> {
        let is_alone = Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread;
        ensure!(is_alone, "a private network needs a runtime with one thread");
        unshare(CloneFlags::CLONE_NEWNET).context("create a network namespace")?;
        run("ip link set lo up")?;
        // Otherwise the bridge changes its address when a machine joins.
        run("ip link add br0 address 02:00:00:00:00:01 up type bridge")?;
        run(&format!("ip address add {TEST_HOST}/24 dev br0"))?;
        Ok(Self(()))
    }

    /// Adds the machine with this number, from 1. Its log goes to the directory.
    pub async fn add(&self, number: usize, directory: &Path) -> Result<Machine> {
        let (name, address) = (format!("node{number}"), format!("10.0.0.{}", 10 + number));
        // The sockets of the real machine's engine and containerd are in /run.
        let boot = format!(
            "mount -t tmpfs tmpfs /run && echo {name} >/proc/sys/kernel/hostname && : >{name}.up && exec sleep infinity"
        );
        let arguments = ["--net", "--mount", "--uts", "sh", "-c", &boot].map(str::to_owned);
        let holder = Process::start(&name, directory, Path::new("unshare"), &arguments)?;
        // Until then, commands would run in the namespaces of the test.
        let booted =
            until("the machine has booted", async || fs::remove_file(directory.join(format!("{name}.up"))).ok());
        booted.await.with_context(|| holder.printed())?;
        let pid = holder.pid();
        run(&format!("ip link add {name} master br0 up type veth peer name eth0 netns {pid}"))?;
        for step in ["link set lo up", &format!("address add {address}/24 dev eth0"), "link set eth0 up"] {
            run(&format!("nsenter --net --target {pid} ip {step}"))?;
        }
        Ok(Machine { name, address, holder: Arc::new(holder) })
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
    /// Like [`Process::start_with`], on this machine.
    pub fn start(
        &self,
        name: &str,
        directory: &Path,
        program: &Path,
        arguments: &[String],
        environment: &[(String, String)],
    ) -> Result<Process> {
        let enter = format!("--net --mount --uts --target {} env --chdir", self.holder.pid());
        let paths = [directory, program].map(|path| path.display().to_string());
        let all: Vec<String> = enter.split(' ').map(str::to_owned).chain(paths).chain(arguments.to_vec()).collect();
        Process::start_with(name, directory, Path::new("nsenter"), &all, environment)
    }
}

fn run(line: &str) -> Result<()> {
    let mut words = line.split(' ');
    let output = Command::new(words.next().unwrap_or_default()).args(words).output().context(line.to_owned())?;
    ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
