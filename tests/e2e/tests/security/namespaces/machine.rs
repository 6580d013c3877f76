//! Machines that are network namespaces. Each vanishes with its last process.

use crate::security::support::{entries_below, output, words};
use anyhow::{Context, Result};
use e2e::{cluster::manual::ManualCluster, process::Process, wait::until};
use serde_json::{Value, json};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use tokio::process::Command;

/// A machine with one address besides loopback.
pub(super) struct Machine<'a> {
    pub(super) address: &'static str,
    name: &'static str,
    site: &'a ManualCluster,
    holder: Process,
    environment: Vec<(String, String)>,
}

impl<'a> Machine<'a> {
    /// Its programs have the site's variables and these.
    pub(super) async fn new(
        site: &'a ManualCluster,
        (name, address): (&'static str, &'static str),
        variables: &[(&str, String)],
    ) -> Result<Self> {
        let arguments = words("--net sleep infinity");
        let holder = Process::start(&format!("machine-{name}"), site.home(), Path::new("unshare"), &arguments)?;
        // Until then, commands would configure the network of the real machine.
        let (own, new) = (fs::read_link("/proc/self/ns/net")?, format!("/proc/{}/ns/net", holder.pid()));
        until("the namespace exists", async || fs::read_link(&new).ok().filter(|new| *new != own)).await?;
        let mut environment = site.environment();
        environment.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
        let machine = Self { address, name, site, holder, environment };
        machine.run("ip link set lo up").await?;
        Ok(machine)
    }

    /// Joins two machines by a pair of veth devices, each named after the machine that it leads to.
    pub(super) async fn link(&self, other: &Self) -> Result<()> {
        let (here, there) = (self.name, other.name);
        self.run(&format!("ip link add to-{there} type veth peer name to-{here} netns {}", other.holder.pid())).await?;
        for (one, peer) in [(self, other), (other, self)] {
            one.run(&format!("ip address add {} peer {} dev to-{}", one.address, peer.address, peer.name)).await?;
            one.run(&format!("ip link set to-{} up", peer.name)).await?;
        }
        Ok(())
    }

    fn arguments(&self, line: &str) -> Vec<String> {
        words(&format!("--net --target {} {line}", self.holder.pid()))
    }

    /// A command on this machine, to which arguments can be added.
    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new("nsenter");
        command.args(self.arguments(line)).env_clear().envs(self.environment.clone()).current_dir(self.site.home());
        command
    }

    pub(super) async fn run(&self, line: &str) -> Result<String> {
        output(&mut self.command(line)).await.with_context(|| format!("on {}: {line}", self.name))
    }

    /// Runs a command until it succeeds and prints this text.
    pub(super) async fn eventually(&self, line: &str, text: &str) -> Result<()> {
        match until(line, async || self.run(line).await.ok().filter(|printed| printed.contains(text))).await {
            Ok(_) => Ok(()),
            Err(error) => Err(error.context(format!("{:?}", self.run(line).await))),
        }
    }

    pub(super) fn start(&self, name: &str, line: &str) -> Result<Process> {
        Process::start_with(name, self.site.home(), Path::new("nsenter"), &self.arguments(line), &self.environment)
    }

    /// All sockets that listen on this machine, as the kernel lists them.
    pub(super) async fn listeners(&self) -> Result<Vec<Listener>> {
        let listed = self.run("ss --listening --numeric --extended --no-header --tcp --udp --unix").await?;
        listed
            .lines()
            .map(|line| self.listener(line).with_context(|| format!("cannot find what ss lists as {line:?}")))
            .collect()
    }

    fn listener(&self, line: &str) -> Option<Listener> {
        let words = words(line);
        let [kind, _, _, _, local, details @ ..] = &words[..] else { return None };
        let mut local = local.clone();
        // HAProxy renames its sockets after it has bound them, and the kernel still lists the first name.
        if kind.starts_with("u_") && !local.starts_with('@') && !(local.starts_with('/') && Path::new(&local).exists())
        {
            let inode: u64 = details.iter().find_map(|word| word.strip_prefix("ino:"))?.parse().ok()?;
            let is_it = |file: &PathBuf| fs::symlink_metadata(file).is_ok_and(|found| found.ino() == inode);
            local = entries_below(self.site.home()).into_iter().find(is_it)?.display().to_string();
        }
        Some(Listener { kind: kind.clone(), local, machine: self.address })
    }
}

/// A socket that listens.
#[derive(Debug)]
pub(super) struct Listener {
    /// `tcp`, `udp`, or `u_str` and the like for Unix sockets.
    pub(super) kind: String,
    /// Its address and port, its path, or `@` and its abstract name.
    pub(super) local: String,
    machine: &'static str,
}

impl Listener {
    /// How the probe reaches it from a machine, if it can at all.
    pub(super) fn seen_from(&self, machine: &Machine<'_>) -> Option<Value> {
        let is_here = machine.address == self.machine;
        if self.kind.starts_with("u_") {
            return is_here.then(|| json!({"kind": self.kind, "address": self.local}));
        }
        let address = match self.local.rsplit_once(':')? {
            ("*" | "0.0.0.0" | "[::]", port) => format!("{}:{port}", self.machine),
            (host, _) if is_here || host == self.machine => self.local.clone(),
            _ => return None,
        };
        Some(json!({"kind": self.kind, "address": address}))
    }
}
