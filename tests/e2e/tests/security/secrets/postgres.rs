//! A PostgreSQL server that asks for a password.

use crate::support::{output, words};
use anyhow::{Context, Result};
use e2e::{ports::own_port, process::Process, wait::until};
use nix::unistd::Uid;
use std::{fs, path::Path};
use tempfile::TempDir;
use tokio::process::Command;

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

/// It ends when this is dropped.
pub(super) struct Postgres {
    _process: Process,
    _directory: TempDir,
    port: u16,
    password: &'static str,
}

impl Postgres {
    pub(super) async fn start(password: &'static str) -> Result<Self> {
        let (directory, port) = (tempfile::Builder::new().prefix("proffer-postgres-").tempdir()?, own_port()?);
        fs::write(directory.path().join("password"), password)?;
        let mut user = String::new();
        if Uid::effective().is_root() {
            std::os::unix::fs::chown(directory.path(), Some(NOBODY), Some(NOBODY))?;
            user = format!("--reuid {NOBODY} --regid {NOBODY} --clear-groups");
        }
        let versions = fs::read_dir("/usr/lib/postgresql").context("PostgreSQL is not installed")?;
        let programs = versions.flatten().map(|version| version.path().join("bin")).max().unwrap_or_default();
        let arguments = |line: &str| words(&format!("{user} --pdeathsig QUIT {}/{line}", programs.display()));
        let create =
            arguments("initdb -D data -U proffer -A scram-sha-256 --pwfile password -E UTF8 --no-locale --no-sync");
        output(Command::new("setpriv").args(create).current_dir(&directory)).await?;
        let serve = arguments(&format!("postgres -D data -F -h 127.0.0.1 -p {port} -c unix_socket_directories="));
        let process = Process::start("postgres", directory.path(), Path::new("setpriv"), &serve)?;
        until("PostgreSQL serves", async || process.printed().contains("ready to accept").then_some(())).await?;
        Ok(Self { _process: process, _directory: directory, port, password })
    }

    /// Its address with this password, which may be a wrong one.
    pub(super) fn url(&self, password: &str) -> String {
        format!("postgres://proffer:{password}@127.0.0.1:{}/postgres?sslmode=disable", self.port)
    }

    /// All that it stores, as text.
    pub(super) async fn dump(&self) -> Result<String> {
        let arguments = words(&format!("-h 127.0.0.1 -p {} -U proffer postgres", self.port));
        output(Command::new("pg_dump").args(arguments).env("PGPASSWORD", self.password)).await
    }
}
