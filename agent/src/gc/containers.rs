//! Removes orphaned containers, whose executor ended while the engine was down, or with the machine.
//! While their framework has an executor here, that executor is responsible for them.

use crate::{
    executors::process::{PROCESS, Process},
    read_model::Model,
};
use agent_executor::{
    docker::{Engine, Error},
    layout::Layout,
};
use proto_types::{ExecutorId, FrameworkId, TaskKey};
use std::{path::Path, time::Duration};
use tokio::time::MissedTickBehavior;
use tracing::{debug, info};

/// What says whose containers are.
#[derive(Debug, Clone)]
pub(crate) struct Owners {
    pub(crate) layout: Layout,
    pub(crate) model: Model,
    pub(crate) boot_id: String,
}

/// Looks for such containers as often as this, for ever. Nobody waits for it, as it may wait for an engine.
pub(crate) async fn run(engine: Engine, owners: Owners, interval: Duration) {
    let mut ticker = tokio::time::interval(interval);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticker.tick().await;
        if let Err(error) = collect(&engine, &owners).await {
            debug!(error = %proffer_client::exit::chain(&error), "cannot clean up orphaned containers");
        }
    }
}

async fn collect(engine: &Engine, owners: &Owners) -> Result<(), Error> {
    let mut left = engine.in_directory(&owners.layout.sandboxes()).await?;
    left.retain(|container| !owners.may_want(&container.sandbox));
    if !left.is_empty() {
        info!(containers = left.len(), "removing orphaned containers");
    }
    engine.remove_all(left).await
}

impl Owners {
    /// Whether anybody may ask for a container with this sandbox, or report on it.
    fn may_want(&self, sandbox: &Path) -> bool {
        let Some(key) = self.task(sandbox) else { return true };
        let executor = ExecutorId::built_in();
        // One that the agent does not know ends its tasks by itself, and gives them the time that they have.
        let noted = Process::load(&self.layout.run(&key.framework, &executor).join(PROCESS), &self.boot_id);
        self.model.may_be_active(&key)
            || self.model.may_live(&key.framework, &executor)
            || noted.is_some_and(|(process, _)| process.is_alive())
    }

    fn task(&self, sandbox: &Path) -> Option<TaskKey> {
        let framework: FrameworkId = sandbox.parent()?.file_name()?.to_str()?.parse().ok()?;
        let task = sandbox.file_name()?.to_str()?.parse().ok()?;
        let key = TaskKey { framework, task };
        (self.layout.sandbox(&key.framework, &key.task) == sandbox).then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::executors::process::PidFile;
    use agent_core::{Change, ExecutorView};
    use std::fs;

    #[test]
    fn containers_are_wanted_as_long_as_anybody_may_report_on_them() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let owners = Owners { layout: layout.clone(), model: Model::default(), boot_id: "boot".to_owned() };
        let framework: FrameworkId = "f".parse().unwrap();
        let sandbox = layout.sandbox(&framework, &"t".parse().unwrap());
        assert!(owners.may_want(&sandbox), "nothing is known yet");
        let owners = Owners { model: Model::empty(), ..owners };
        assert!(!owners.may_want(&sandbox));
        for elsewhere in [layout.sandboxes(), sandbox.join("inner"), "/elsewhere/sandboxes/f/t".into()] {
            assert!(owners.may_want(&elsewhere), "{} is no sandbox of this agent", elsewhere.display());
        }

        let run = layout.run(&framework, &ExecutorId::built_in());
        fs::create_dir_all(&run).unwrap();
        PidFile::begin(&run, "token", "boot").unwrap().complete().unwrap();
        assert!(owners.may_want(&sandbox), "an executor that the agent does not know lives");
        PidFile::begin(&run, "token", "another boot").unwrap().complete().unwrap();
        assert!(!owners.may_want(&sandbox));

        let view = ExecutorView { resources: "".parse().unwrap(), connected: false, pid: 0, tasks: 0, restarts: 0 };
        owners.model.apply(vec![Change::Executor(framework, ExecutorId::built_in(), view)]);
        assert!(owners.may_want(&sandbox), "its executor may live");
    }
}
