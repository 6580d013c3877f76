//! Runs commands on a machine, and lists its sockets.

use crate::security::support::{entries_below, output, words};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::ManualCluster,
    process::{Process, machine},
    wait::eventually,
};
use serde_json::{Value, json};
use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};
use tokio::process::Command;

/// A machine of the site, with the variables of its programs.
pub(super) struct Machine<'a> {
    site: &'a ManualCluster,
    node: machine::Machine,
    environment: Vec<(String, String)>,
}

impl<'a> Machine<'a> {
    /// Its programs have the site's variables and these.
    pub(super) fn new(site: &'a ManualCluster, node: machine::Machine, variables: &[(&str, String)]) -> Self {
        let mut environment = site.environment();
        environment.extend(variables.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
        Self { site, node, environment }
    }

    /// A command on this machine, to which arguments can be added.
    pub(super) fn command(&self, line: &str) -> Command {
        self.command_in(self.site.home(), line)
    }

    pub(super) fn command_in(&self, directory: &Path, line: &str) -> Command {
        let mut command = Command::from(self.node.command(directory));
        command.args(words(line)).env_clear().envs(self.environment.clone());
        command
    }

    pub(super) async fn run(&self, line: &str) -> Result<String> {
        output(&mut self.command(line)).await.with_context(|| format!("on {}: {line}", self.node.name))
    }

    /// Runs a command until it succeeds and prints this text.
    pub(super) async fn eventually(&self, line: &str, text: &str) -> Result<()> {
        eventually(async || {
            let printed = self.run(line).await?;
            ensure!(printed.contains(text), "{line} prints no {text:?}: {printed}");
            Ok(())
        })
        .await
    }

    pub(super) fn start(&self, name: &str, line: &str) -> Result<Process> {
        self.node.start(name, self.site.home(), Path::new("env"), &words(line), &self.environment).map(Process::watched)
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
        Some(Listener { kind: kind.clone(), local, machine: self.node.address.clone() })
    }
}

/// A socket that listens.
#[derive(Debug)]
pub(super) struct Listener {
    /// `tcp`, `udp`, or `u_str` and the like for Unix sockets.
    pub(super) kind: String,
    /// Its address and port, its path, or `@` and its abstract name.
    pub(super) local: String,
    machine: String,
}

impl Listener {
    /// How the probe reaches it from a machine, if it can at all.
    pub(super) fn seen_from(&self, machine: &Machine<'_>) -> Option<Value> {
        let is_here = machine.node.address == self.machine;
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
