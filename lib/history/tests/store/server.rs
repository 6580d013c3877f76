//! A PostgreSQL server in a temporary directory.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use harness::{ports::own_port, process::Process};
use tempfile::TempDir;
use tokio_postgres::{Client, NoTls};

use crate::support::eventually;

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

pub(crate) struct Server {
    directory: TempDir,
    is_root: bool,
    pub(crate) port: u16,
    process: Option<Process>,
}

impl Server {
    pub(crate) async fn create() -> Self {
        harness::require!(File("/usr/lib/postgresql"));
        let directory = harness::directory("files").unwrap();
        let is_root = directory.path().metadata().unwrap().uid() == 0;
        if is_root {
            chown(directory.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let mut server = Self { directory, is_root, port: own_port().unwrap(), process: None };
        let arguments = ["-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync"];
        let output = server.command("initdb").args(arguments).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        server.start().await;
        server
    }

    pub(crate) fn url(&self) -> String {
        format!("postgres://test:secret@127.0.0.1:{}/postgres?sslmode=disable", self.port)
    }

    pub(crate) async fn start(&mut self) {
        let mut command = self.command("postgres");
        command.args(["-D", "data", "-F", "-h", "127.0.0.1", "-p", &self.port.to_string(), "-k"]).arg(self.path());
        self.process = Some(Process::spawn("postgres", self.path(), &mut command).unwrap().watched());
        eventually(async || self.connect().await.is_some()).await;
    }

    /// Stops the server like a crash, except that it removes its child processes and shared memory.
    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            process.expect_exit();
            self.command("pg_ctl").args(["kill", "QUIT", &process.pid().to_string()]).status().unwrap();
            process.block_until_ended().unwrap();
        }
    }

    /// The directory with the data directory `data`, and with the Unix socket.
    pub(crate) fn path(&self) -> &Path {
        self.directory.path()
    }

    async fn connect(&self) -> Option<Client> {
        let (client, socket) = tokio_postgres::connect(&self.url(), NoTls).await.ok()?;
        tokio::spawn(socket);
        Some(client)
    }

    pub(crate) async fn execute(&self, statement: &str) {
        self.connect().await.unwrap().batch_execute(statement).await.unwrap();
    }

    /// The number that a statement selects, or none while its table is missing.
    pub(crate) async fn number(&self, statement: &str) -> Option<i64> {
        Some(self.connect().await.unwrap().query_one(statement, &[]).await.ok()?.get(0))
    }

    /// The number of entries, or none while the table is missing.
    pub(crate) async fn count(&self) -> Option<i64> {
        self.number("SELECT count(*) FROM audit").await
    }

    /// Runs a script in the server's directory, as its user.
    pub(crate) fn shell(&self, script: &str) {
        let output = self.command("sh").args(["-ec", script]).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }

    /// A program that runs in the server's directory, as its user.
    pub(crate) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(locate(program));
        command.current_dir(self.directory.path());
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Debian keeps the server programs outside of the search path.
fn locate(program: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let installed = versions.map(|version| version.path().join("bin").join(program)).filter(|path| path.exists()).max();
    installed.unwrap_or_else(|| Path::new(program).to_owned())
}
