//! The cluster of one measurement, and the commands that users run on it.

use super::timeline::Timeline;
use crate::harness::clusters;
use anyhow::{Result, ensure};
use e2e::{
    cluster::{Cluster, Plan, auth::logins_below, running::Running},
    process::Process,
    roles::batch::Batch,
};
use proffer_proto::v1::{AgentState, Resource, resource::Value};
use std::{
    path::Path,
    process::{Command, Stdio},
};

pub(super) const AGENT: &str = "cpus:4;mem:8192";
pub(super) const CPUS: usize = 16;

/// The seconds of a task that outlasts the measurement.
pub(super) const ENDLESS: &str = "600";

pub(super) struct Setup {
    _batch: Batch,
    pub(super) cluster: Cluster,
    pub(super) timeline: Timeline,
}

impl Setup {
    /// Starts four agents, and the batch framework in the role `jobs`.
    pub(super) async fn start(name: &str) -> Result<Self> {
        Self::start_with(name, [AGENT; 4].map(str::to_owned), "jobs").await
    }

    pub(super) async fn start_with(name: &str, agents: [String; 4], batch_role: &str) -> Result<Self> {
        let flags = |(number, resources)| {
            let own = format!("--hostname=n{number} --resources={resources};ports:[31{number}00-31{number}99]");
            // The agents offer more CPUs than the machine may have, and need no containers.
            let flags = format!("{own} --cores=none --isolation=posix --docker-socket=no-engine --kill-grace=1s");
            flags.split(' ').map(str::to_owned).collect()
        };
        let agents = agents.into_iter().enumerate().map(flags).collect();
        let mut cluster = Box::pin(Plan { agents, ..clusters::plan(0, AGENT) }.start()).await?;
        cluster.directory.disable_cleanup(true);
        let batch = Box::pin(Batch::start_with_flags(&cluster, &["--role", batch_role])).await?;
        let timeline = Timeline(cluster.home().join(format!("{name}.timeline")));
        Ok(Self { _batch: batch, cluster, timeline })
    }

    /// A program that uses this cluster.
    pub(super) fn client(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command.env("PROFFER_MASTER", &self.cluster.address).envs(self.cluster.auth.environment());
        command.envs([logins_below(self.cluster.home())]).current_dir(self.cluster.home()).stdin(Stdio::null());
        command
    }

    pub(super) fn proffer(&self, arguments: &str) -> Command {
        let mut command = self.client(self.cluster.binary());
        command.args(arguments.split(' '));
        command
    }

    /// A `map` whose tasks have one CPU, and the name of their role.
    pub(super) fn map(&self, role: &str, lengths: impl Iterator<Item = String>) -> Command {
        let mut command = self.proffer(&format!("map --role {role} --cpus 1 --mem 128 --"));
        command.args(self.timeline.task(role)).arg(":::").args(lengths);
        command
    }

    pub(super) fn job(&self, name: &str, options: &str, seconds: &str) -> Command {
        let mut command = self.proffer(&format!("job submit --mem 128 {options} --"));
        command.args(self.timeline.task(name)).arg(seconds);
        command
    }

    /// Runs a command until the result is dropped.
    pub(super) fn background(&self, name: &str, mut command: Command) -> Result<Process> {
        Process::spawn(name, self.cluster.home(), &mut command)
    }

    /// The part of the connected agents' CPUs that tasks have.
    pub(super) async fn allocated_percent(&self) -> Result<f64> {
        let mut agents = Box::pin(self.cluster.list_agents()).await?;
        agents.retain(|agent| agent.state() == AgentState::Connected);
        let used = agents.iter().flat_map(|agent| &agent.used);
        let total = agents.iter().filter_map(|agent| agent.info.as_ref()).flat_map(|info| &info.resources);
        Ok(100.0 * cpus(used) / cpus(total))
    }
}

fn cpus<'a>(resources: impl Iterator<Item = &'a Resource>) -> f64 {
    let amount = |resource: &Resource| match resource.value {
        Some(Value::ScalarMilli(milli)) if resource.name == "cpus" => milli as f64 / 1000.0,
        _ => 0.0,
    };
    resources.map(amount).sum()
}

/// Runs a command to its end.
pub(super) async fn succeed(command: Command) -> Result<()> {
    let mut command = tokio::process::Command::from(command);
    let output = command.kill_on_drop(true).output().await?;
    ensure!(output.status.success(), "{:?}: {}", command.as_std(), String::from_utf8_lossy(&output.stderr));
    Ok(())
}
