//! A PostgreSQL server that asks for a password.

use crate::{ports::own_port, process::Process, wait::until};
use anyhow::{Context, Result, ensure};
use nix::{sys::signal::Signal, unistd::Uid};
use std::{fs, path::Path};
use tempfile::TempDir;
use tokio::process::Command;

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

/// It ends when this is dropped.
pub struct Postgres {
    process: Option<Process>,
    directory: TempDir,
    port: u16,
    password: &'static str,
}

impl Postgres {
    pub async fn start(password: &'static str) -> Result<Self> {
        harness::require!(File("/usr/lib/postgresql"), Program("psql"));
        let directory = harness::directory("postgres")?;
        let port = own_port()?;
        fs::write(directory.path().join("password"), password)?;
        if Uid::effective().is_root() {
            std::os::unix::fs::chown(directory.path(), Some(NOBODY), Some(NOBODY))?;
        }
        let create =
            arguments("initdb -D data -U proffer -A scram-sha-256 --pwfile password -E UTF8 --no-locale --no-sync")?;
        output(Command::new("setpriv").args(create).current_dir(&directory)).await?;
        let mut postgres = Self { process: None, directory, port, password };
        postgres.start_again().await.map(|()| postgres)
    }

    /// Stops it as in a crash.
    pub async fn stop(&mut self) -> Result<()> {
        let mut process = self.process.take().context("PostgreSQL does not run")?;
        process.signal(Signal::SIGQUIT)?;
        process.ended().await.map(drop)
    }

    pub async fn start_again(&mut self) -> Result<()> {
        let serve = format!("postgres -D data -F -h 127.0.0.1 -p {} -c unix_socket_directories=", self.port);
        self.process = Some(
            Process::start("postgres", self.directory.path(), Path::new("setpriv"), &arguments(&serve)?)?.watched(),
        );
        until("PostgreSQL serves", async || self.select("SELECT 1").await.ok()).await.map(drop)
    }

    /// Its address with this password, which may be a wrong one.
    #[must_use]
    pub fn url(&self, password: &str) -> String {
        format!("postgres://proffer:{password}@127.0.0.1:{}/postgres?sslmode=disable", self.port)
    }

    /// The rows of a statement, with `|` between the columns.
    pub async fn select(&self, statement: &str) -> Result<String> {
        output(Command::new("psql").args(["-XAtc", statement, &self.url(self.password)])).await
    }

    /// All that it stores, as text.
    pub async fn dump(&self) -> Result<String> {
        output(Command::new("pg_dump").arg(self.url(self.password))).await
    }
}

/// The arguments of `setpriv` for a line with one of the server's programs.
fn arguments(line: &str) -> Result<Vec<String>> {
    let user = Uid::effective().is_root().then(|| format!("--reuid {NOBODY} --regid {NOBODY} --clear-groups"));
    let versions = fs::read_dir("/usr/lib/postgresql").context("PostgreSQL is not installed")?;
    let programs = versions.flatten().map(|version| version.path().join("bin")).max().unwrap_or_default();
    let line = format!("{} --pdeathsig QUIT {}/{line}", user.unwrap_or_default(), programs.display());
    Ok(line.split_whitespace().map(str::to_owned).collect())
}

async fn output(command: &mut Command) -> Result<String> {
    let ended = command.kill_on_drop(true).output().await?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned())
}
