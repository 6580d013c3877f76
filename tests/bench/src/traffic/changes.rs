//! Requests that fail while a service and those who look after it change: the aim is none.

use super::Setup;
use crate::harness::figures::Figures;
use anyhow::{Context, Result};
use e2e::{
    clients::load::{Load, Outcome},
    roles::balancer::web,
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde_json::{Value, json};
use std::{fs, path::Path};

const INSTANCES: u32 = 10;

/// What happens meanwhile.
#[derive(Debug, Clone, Copy)]
enum Change {
    RollingDeployment,
    ScaleUpAndDown,
    KilledTask,
    NewVirtualHost,
    MarathonFailover,
}

impl Change {
    const ALL: [Self; 5] =
        [Self::RollingDeployment, Self::ScaleUpAndDown, Self::KilledTask, Self::NewVirtualHost, Self::MarathonFailover];

    fn name(self) -> &'static str {
        match self {
            Self::RollingDeployment => "rolling_deployment",
            Self::ScaleUpAndDown => "scale_up_and_down",
            Self::KilledTask => "killed_task",
            Self::NewVirtualHost => "new_virtual_host",
            Self::MarathonFailover => "marathon_failover",
        }
    }
}

pub(super) async fn measure(figures: &Figures, setup: &mut Setup) -> Result<()> {
    let pids = setup.cluster.directory.path().join("pids");
    fs::create_dir(&pids)?;
    setup.marathon.api.post("/v2/apps", &service("1", &pids)).await?;
    setup.settle(INSTANCES).await?;
    let mut reloads = 0;
    for change in Change::ALL {
        let before = setup.balancer.workers().await?;
        let load = Load::start(setup.balancer.http, "web.org")?;
        load.goes_on().await?;
        setup.make(change, &pids).await?;
        setup.settle(INSTANCES).await?;
        load.goes_on().await?;
        let Outcome { answers, failures } = load.outcome().await?;
        figures.print(&format!("{}_requests", change.name()), (answers + failures.len()) as f64, "1");
        figures.print(&format!("{}_failed", change.name()), failures.len() as f64, "1");
        failures.iter().take(3).for_each(|failure| eprintln!("{failure}"));
        let reloaded = setup.balancer.workers().await? != before;
        reloads += u32::from(reloaded && !matches!(change, Change::NewVirtualHost));
    }
    figures.print("reloads_for_membership", f64::from(reloads), "1");
    Ok(())
}

/// A web server whose instances write down their processes.
fn service(version: &str, pids: &Path) -> Value {
    let mut service = web("web", version, INSTANCES);
    let cmd = service["cmd"].as_str().unwrap_or_default().to_owned();
    service["cmd"] = format!("echo $$ > {}/$MESOS_TASK_ID; {cmd}", pids.display()).into();
    service
}

impl Setup {
    async fn settle(&self, instances: u32) -> Result<()> {
        self.marathon.api.settles().await?;
        self.balancer.served_by("/web", instances.into()).await
    }

    async fn make(&mut self, change: Change, pids: &Path) -> Result<()> {
        let api = &self.marathon.api;
        match change {
            Change::RollingDeployment => drop(api.put("/v2/apps/web", &service("2", pids)).await?),
            Change::ScaleUpAndDown => {
                api.put("/v2/apps/web", &json!({"instances": 2 * INSTANCES})).await?;
                self.settle(2 * INSTANCES).await?;
                self.marathon.api.put("/v2/apps/web", &json!({"instances": INSTANCES})).await?;
            }
            Change::KilledTask => {
                let tasks = api.tasks("/web").await?;
                let id = tasks.first().and_then(|task| task["id"].as_str()).context("a task")?;
                let pid = fs::read_to_string(pids.join(id)).context("its process")?;
                kill(Pid::from_raw(pid.trim().parse()?), Signal::SIGKILL)?;
                let is_gone = |tasks: &Value| {
                    let tasks = tasks["tasks"].as_array()?;
                    let others = tasks.iter().filter(|task| task["id"] != id && task["state"] == "TASK_RUNNING");
                    (others.count() == INSTANCES as usize).then_some(())
                };
                api.shows("another one takes its place", "/v2/apps/web/tasks", is_gone).await?;
            }
            Change::NewVirtualHost => {
                api.post("/v2/apps", &web("other", "1", 1)).await?;
                self.balancer.served_by("/other", 1).await?;
            }
            Change::MarathonFailover => self.marathon.restart().await?,
        }
        Ok(())
    }
}
