//! Keeps three Redis servers running in Docker. Each has its own agent, port and persistent volume.
//!
//! ```text
//! database NAME ROLE IMAGE [REVISION]
//! ```
//!
//! The scheduler keeps no files, because the master stores its state under NAME. A second scheduler waits as a standby.
//! With another image or revision, it restarts the servers one at a time. `app.yaml` runs it on the cluster.
//! If the variable `GIVE_UP_AGENT` has an agent's id, the server of that agent starts empty on another one.

mod scheduler;
mod server;
#[cfg(test)]
mod tests;

use anyhow::{Result, bail};
use proffer_framework::{Builder, DrainPolicy, Framework};
use scheduler::Database;

fn framework(name: &str, role: &str) -> Builder {
    Framework::builder(name).named().roles([role]).drain_policy(DrainPolicy::MoveTasks)
}

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let ([name, role, image] | [name, role, image, _]) = arguments.as_slice() else {
        bail!("usage: database NAME ROLE IMAGE [REVISION]");
    };
    let mut database = Database::new(name, role, image, &arguments[2..].join(" "))?;
    if let Ok(agent) = std::env::var("GIVE_UP_AGENT") {
        database.give_up(agent.parse()?);
    }
    framework(name, role).run(&mut database).await?;
    database.error.map_or(Ok(()), Err)
}
