//! A real PostgreSQL as an app, with its data on a persistent volume.

use anyhow::{Result, ensure};
use nix::unistd::Uid;
use serde_json::{Value, json};
use tokio::process::Command;

/// Like the usual images, it creates a new database if its volume is empty.
const COMMAND: &str = r#"set -e
PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
if [ ! -d data/db ]; then
  rm -rf data/new
  initdb -D data/new -U proffer -A trust -E UTF8 --no-locale --no-sync --wal-segsize 1
  echo 'host all all all trust' >>data/new/pg_hba.conf
  mv data/new data/db
fi
# After a reboot, another task of this user may have the pid in this file.
rm -f data/db/postmaster.pid
exec postgres -D data/db -F -h "$LISTEN" -p $PORT0 -c unix_socket_directories= -c shared_buffers=8MB \
  -c dynamic_shared_memory_type=mmap"#;

/// The app. It listens on the address in its variable `LISTEN`, and asks for no password.
#[must_use]
pub fn app(id: &str) -> Value {
    let mut app = json!({
        "id": id, "cpus": 0.5, "mem": 256, "cmd": COMMAND, "env": {"LISTEN": "127.0.0.1"},
        "portDefinitions": [{"port": 0}],
        "container": {"type": "MESOS", "volumes": [
            {"containerPath": "data", "mode": "RW", "persistent": {"size": 100}}
        ]}
    });
    // PostgreSQL refuses to run as root.
    if Uid::effective().is_root() {
        app["user"] = json!("nobody");
    }
    app
}

/// The address for `psql` of the instance at `HOST:PORT`.
#[must_use]
pub fn url(address: &str) -> String {
    format!("postgres://proffer@{address}/postgres?sslmode=disable&connect_timeout=10")
}

/// The rows of a statement, with `|` between the columns.
pub async fn query(address: &str, statement: &str) -> Result<String> {
    let ended = Command::new("psql").args(["-XAtqc", statement, &url(address)]).kill_on_drop(true).output().await?;
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&ended.stderr));
    Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned())
}
