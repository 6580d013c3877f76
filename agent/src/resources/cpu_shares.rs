//! Makes the CPU weights of containers and process tasks comparable in version 2 of cgroups.
//!
//! Runtimes convert a container's shares to a weight on scales of their own. Under systemd, containers are also siblings of
//! the whole scope with the process tasks, so the scope needs the sum of their weights.

use crate::read_model::{Model, ModelData};
use agent_executor::cgroup::{Hierarchy, container_cgroup, cpu_weight};
use proto_types::{ResourceName, Resources};
use std::{fs, path::Path, time::Duration};
use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

/// The least and the most time between two rounds. systemd resets the weights whenever it reloads.
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// The thousandths of cpus that have the default weight.
const DEFAULT_MILLI: u64 = 1000;

/// The cpus of everything that runs, in thousandths.
#[derive(Debug, Default)]
struct Shares {
    containers: Vec<(String, u64)>,
    processes: u64,
}

/// Sets the weights while there are containers.
pub(crate) async fn run(hierarchy: Option<Hierarchy>, model: Model) {
    let Some(hierarchy @ Hierarchy::V2 { .. }) = hierarchy else { return };
    let Some(parent) = hierarchy.container_parent() else { return };
    let mut starts = model.starts();
    let mut had_containers = true;
    loop {
        let shares = Shares::of(&model.read());
        if std::mem::replace(&mut had_containers, !shares.containers.is_empty()) || had_containers {
            let hierarchy = hierarchy.clone();
            let parent = parent.clone();
            let _ = spawn_blocking(move || shares.apply(&hierarchy, &parent)).await;
        }
        sleep(PAUSE_MIN).await;
        let _ = timeout(PAUSE_MAX - PAUSE_MIN, starts.changed()).await;
    }
}

impl Shares {
    fn of(data: &ModelData) -> Self {
        let cpus = |resources: &Resources| resources.scalar(&ResourceName::Cpus).milli();
        let processes = data.executors.values().map(|executor| cpus(&executor.resources)).sum();
        let mut shares = Self { containers: Vec::new(), processes };
        for task in data.tasks.values().filter(|task| !task.latest.state.is_terminal()) {
            let Some(info) = &task.info else { continue };
            if !task.executor.is_built_in() || info.container.is_none() {
                shares.processes += cpus(&info.resources);
            } else if let Some(status) = task.latest.container.as_ref().filter(|one| !one.container_id.is_empty()) {
                shares.containers.push((status.container_id.clone(), cpus(&info.resources)));
            }
        }
        shares
    }

    fn apply(&self, hierarchy: &Hierarchy, parent: &str) {
        let mut has_siblings = false;
        for (id, milli) in &self.containers {
            let Some(cgroup) = container_cgroup(parent, id) else { continue };
            has_siblings = true;
            // A container without cpus keeps the engine's default.
            if *milli > 0 {
                set_weight(&cgroup, *milli);
            }
        }
        if let Some(scope) = hierarchy.scope() {
            set_weight(scope, if has_siblings && self.processes > 0 { self.processes } else { DEFAULT_MILLI });
        }
    }
}

fn set_weight(cgroup: &Path, milli: u64) {
    if let Err(error) = fs::write(cgroup.join("cpu.weight"), cpu_weight(milli).to_string()) {
        tracing::debug!(cgroup = %cgroup.display(), %error, "cannot set a CPU weight");
    }
}
