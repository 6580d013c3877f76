//! A PostgreSQL server in a temporary directory.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use sqlx::{Connection, Executor, PgConnection};
use tempfile::TempDir;

use crate::support::eventually;

/// PostgreSQL refuses to run as root.
const NOBODY: u32 = 65534;

pub(crate) struct Server {
    directory: TempDir,
    is_root: bool,
    port: u16,
    process: Option<Child>,
}

impl Server {
    pub(crate) async fn create() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let is_root = directory.path().metadata().unwrap().uid() == 0;
        if is_root {
            chown(directory.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let mut server = Self { directory, is_root, port: free_port(), process: None };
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
        command.args(["-D", "data", "-F", "-h", "127.0.0.1", "-k", "", "-p", &self.port.to_string()]);
        self.process = Some(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        eventually(async || PgConnection::connect(&self.url()).await.is_ok()).await;
    }

    /// Stops the server like a crash, except that it removes its child processes and shared memory.
    pub(crate) fn stop(&mut self) {
        if let Some(mut process) = self.process.take() {
            self.command("pg_ctl").args(["kill", "QUIT", &process.id().to_string()]).status().unwrap();
            process.wait().unwrap();
        }
    }

    pub(crate) async fn execute(&self, statement: &'static str) {
        PgConnection::connect(&self.url()).await.unwrap().execute(statement).await.unwrap();
    }

    /// The number of entries, or none while the table is missing.
    pub(crate) async fn count(&self) -> Option<i64> {
        let mut connection = PgConnection::connect(&self.url()).await.unwrap();
        sqlx::query_scalar("SELECT count(*) FROM audit").fetch_one(&mut connection).await.ok()
    }

    fn command(&self, program: &str) -> Command {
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

/// Stays below the ports of the kernel and of other tests, so that no connection takes the port while the server is stopped.
fn free_port() -> u16 {
    loop {
        let port = rand::random_range(15_000..20_000);
        if TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}

/// Debian keeps the server programs outside of the search path.
fn locate(program: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let installed = versions.map(|version| version.path().join("bin").join(program)).filter(|path| path.exists()).max();
    installed.unwrap_or_else(|| Path::new(program).to_owned())
}
