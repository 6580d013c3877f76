//! A work queue that scales with its backlog. Every file in `DIRECTORY/waiting` is a shell script that runs as one task.
//! The queue takes as much of the cluster as its jobs need, and nothing while it is empty.
//!
//! ```text
//! work-queue [--until-empty] DIRECTORY [MASTER]
//! ```
//!
//! Give every job its own name. Write it under a name that starts with a dot, and then rename it. You can kill the
//! scheduler at any time and start it again: no job is lost, and none runs twice.

mod queue;
mod scheduler;

use anyhow::{Context, Result, bail};
use proffer_framework::Framework;
use std::path::Path;

#[tokio::main]
async fn main() -> Result<()> {
    let (flags, arguments): (Vec<_>, Vec<_>) = std::env::args().skip(1).partition(|word| word.starts_with('-'));
    if !(1..=2).contains(&arguments.len()) || flags.iter().any(|flag| flag != "--until-empty") {
        bail!("usage: work-queue [--until-empty] DIRECTORY [MASTER]");
    }
    let directory = Path::new(&arguments[0]);
    let queue = queue::Queue::open(directory).with_context(|| format!("cannot open {}", directory.display()))?;
    let mut framework = Framework::builder("work-queue").id_file(directory.join("framework-id"));
    if let Some(master) = arguments.get(1) {
        framework = framework.master(master);
    }
    Ok(framework.run(&mut scheduler::WorkQueue::new(queue, !flags.is_empty())).await?)
}
