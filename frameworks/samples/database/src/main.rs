//! Keeps three Redis servers running in Docker. Each has its own agent, port and persistent volume.
//!
//! ```text
//! database NAME ROLE IMAGE [REVISION]
//! ```
//!
//! The scheduler keeps its state in `NAME.id` and `NAME.servers`. You can kill it at any time, and start it again.
//! With another image or revision, it restarts the servers one at a time.

mod scheduler;
mod server;
#[cfg(test)]
mod tests;

use anyhow::{Context, Result, bail};
use proffer_framework::{Builder, DrainPolicy, Framework};
use scheduler::Database;
use std::time::Duration;

/// The servers keep running for so long without a scheduler.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

fn framework(name: &str, role: &str) -> Builder {
    let framework = Framework::builder(name).roles([role]).id_file(format!("{name}.id"));
    framework.failover_timeout(FAILOVER_TIMEOUT).drain_policy(DrainPolicy::MoveTasks)
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let ([name, role, image] | [name, role, image, _]) = arguments.as_slice() else {
        bail!("usage: database NAME ROLE IMAGE [REVISION]");
    };
    let (file, version) = (format!("{name}.servers"), arguments[2..].join(" "));
    let mut database = Database::open(&file, name, image, &version).with_context(|| format!("cannot use {file}"))?;
    Ok(framework(name, role).run(&mut database).await?)
}
