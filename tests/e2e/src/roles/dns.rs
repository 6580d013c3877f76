//! Starts the DNS server beside a cluster, and queries it with `dig`.

use crate::{
    cluster::{
        auth::{Auth, Role},
        free_port,
    },
    process::Process,
};
use anyhow::{Context, Result, ensure};
use std::{path::Path, process::Command};

/// A `proffer dns` that runs. It ends when this is dropped.
#[derive(Debug)]
pub struct NameServer {
    /// The address of its pages and metrics.
    pub http: String,
    port: String,
    _process: Process,
}

impl NameServer {
    /// Starts one that follows the master and the marathon-lite at these addresses.
    pub fn start(directory: &Path, binary: &Path, master: &str, marathon: &str) -> Result<Self> {
        let port = free_port()?.to_string();
        let http = free_port()?.to_string();
        let listen = format!("127.0.0.1:{port}");
        let home = directory.join("dns").display().to_string();
        let own = ["dns", "--dir", &home, "--listen", &listen, "--http-port", &http, "--forward", "none"];
        let mut arguments: Vec<String> =
            own.iter().chain(&["--master", master, "--marathon", marathon]).map(|&word| word.to_owned()).collect();
        arguments.extend(Auth::at(master).flags(Role::Observer));
        let process = Process::start("dns", directory, binary, &arguments)?.watched();
        Ok(Self { http: format!("127.0.0.1:{http}"), port, _process: process })
    }

    /// The answers to a question that is put as people do, sorted.
    pub fn dig(&self, question: &[&str]) -> Result<Vec<String>> {
        harness::require!(Program("dig"));
        let output = Command::new("dig").args(["@127.0.0.1", "-p", &self.port, "+short"]).args(question).output();
        let output = output.context("run dig")?;
        ensure!(output.status.success(), "dig {question:?}: {}", String::from_utf8_lossy(&output.stdout));
        let mut lines: Vec<String> = String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect();
        lines.sort();
        Ok(lines)
    }
}
