//! A supervisor kills the whole control group of an agent, as systemd does by default when it stops or restarts a service.

use crate::faults::plans::start;
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::{Profile, proffer},
    cluster::Plan,
    history,
    wait::until,
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_proto::v1::TaskState;
use std::{
    collections::BTreeSet,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// Where supervisors find the processes of a service: with version 1 of control groups, with both, and with version 2.
const TREES: [&str; 3] = ["/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified", "/sys/fs/cgroup"];

/// The control group of a service. It is removed when this is dropped.
struct Group(PathBuf);

impl Group {
    /// None where this test may not make one.
    fn make(tree: &str) -> Option<Self> {
        let tree = Path::new(tree);
        let group = tree.join(format!("proffer-e2e-{}.service", std::process::id()));
        tree.join("cgroup.procs").exists().then(|| fs::create_dir(&group).ok())??;
        Some(Self(group))
    }

    /// Kills all processes of the group and of those below it.
    async fn kill(&self) -> Result<()> {
        until("nothing is left in the agent's group", || async {
            let processes = processes(&self.0);
            for pid in &processes {
                let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
            }
            processes.is_empty().then_some(())
        })
        .await
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.0);
    }
}

fn processes(group: &Path) -> Vec<i32> {
    let own = fs::read_to_string(group.join("cgroup.procs")).unwrap_or_default();
    let below = fs::read_dir(group).into_iter().flatten().flatten().map(|entry| entry.path());
    let below = below.filter(|path| path.is_dir()).flat_map(|group| processes(&group));
    own.lines().filter_map(|pid| pid.parse().ok()).chain(below).collect()
}

/// A program that starts agents in these groups, as a supervisor does.
fn supervised(directory: &Path, groups: &[Group]) -> Result<PathBuf> {
    let doors: String = groups.iter().map(|group| format!(" {}", group.0.join("cgroup.procs").display())).collect();
    let program = directory.join("supervised");
    let script = format!(
        "#!/bin/sh\nif [ \"$1\" = agent ]; then for door in{doors}; do echo $$ > $door; done; fi\nexec {} \"$@\"\n",
        proffer(Profile::Dev)?.display()
    );
    fs::write(&program, script).context("write a program")?;
    fs::set_permissions(&program, Permissions::from_mode(0o755)).context("make it executable")?;
    Ok(program)
}

#[harness::test]
async fn no_task_is_lost_when_the_agents_control_group_is_killed() -> Result<()> {
    e2e::require!(Cgroups);
    let groups: Vec<Group> = TREES.into_iter().filter_map(Group::make).collect();
    ensure!(!groups.is_empty(), "cannot create a cgroup in any of {TREES:?}");
    let directory = harness::directory("files")?;
    let binary = Some(supervised(directory.path(), &groups)?);
    let mut world = start(Plan { binary, ..Plan::agents(1, "cpus:8;mem:4096") }).await?;
    let ids = world.launch_waiting("t", 7).await?;
    let mut short = BTreeSet::new();
    for round in 0..4 {
        let names: BTreeSet<String> = (0..5).map(|number| format!("r{round}-{number}")).collect();
        world.launch(names.iter().map(|id| world.task(id, "sleep 0.2")).collect()).await?;
        world.cluster.agents[0].expect_exit();
        // Wherever the agent is with them.
        for group in &groups {
            group.kill().await?;
        }
        world.cluster.agents[0].ended().await?;
        world.cluster.agents[0] = world.cluster.start_agent(0)?;
        world.observe().await?;
        short.extend(names);
    }
    world.all_over(&short).await?;
    let failed: Vec<_> =
        world.log.history().seen.into_iter().filter(|seen| seen.state == TaskState::TaskFailed).collect();
    ensure!(failed.is_empty(), "{failed:?}");
    let runs = history::collect(&world.cluster, &world.log).await?.runs;
    ensure!(runs.iter().filter(|run| ids.contains(&run.key.task)).all(|run| run.end.is_none()), "{runs:?}");
    world.ends(&ids).await
}
