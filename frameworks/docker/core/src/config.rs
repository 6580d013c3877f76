//! The settings of the core.

use crate::Amounts;
use framework_core::placement::Strategy;
use proto_types::{AgentInfo, ExecutorId, release::VERSION, task::Command};
use std::{fmt, str::FromStr, sync::Arc, time::Duration};

/// Ends the id of a node executor whose agent runs another version than the front.
pub const OTHER_VERSION_SUFFIX: &str = "-other-version";

#[derive(Clone)]
pub struct Config {
    pub strategy: Strategy,
    /// What a container claims if its owner sets no amounts.
    pub defaults: Amounts,
    /// How long a request waits for room.
    pub wait: Duration,
    /// How long a container that was never started keeps its claim.
    pub created_for: Duration,
    /// How long a container may run without a claim before it is stopped.
    pub adopt_within: Duration,
    /// Containers without a restart policy are removed at this age.
    pub max_age: Option<Duration>,
    pub publish: Publish,
    /// The id of the node executor. It must change whenever `executor_command` does.
    pub executor_id: ExecutorId,
    pub executor_command: Command,
    /// Returns the cluster's id, for the label [`docker_front_api::labels::POOL`]. The pool calls it once, at its first
    /// subscription.
    pub cluster: Arc<dyn Fn() -> String + Send + Sync>,
    /// Secret random text, new for each term. Ids, names and the pool's secret are derived from it.
    pub seed: String,
}

/// Where published ports are reached.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Publish {
    /// At the front's address, so a number can be used once in the pool.
    #[default]
    Front,
    /// At the agent's address, so a number can be used once on each agent.
    Agents,
}

impl Config {
    /// The default settings.
    #[must_use]
    pub fn new(executor_id: ExecutorId, executor_command: Command, seed: String) -> Self {
        Self {
            strategy: Strategy::Spread,
            defaults: Amounts { millicpus: 100, mem: 256, gpus: 0 },
            wait: Duration::from_secs(20),
            created_for: Duration::from_secs(600),
            adopt_within: Duration::from_secs(300),
            max_age: None,
            publish: Publish::Front,
            executor_id,
            executor_command,
            cluster: Arc::new(String::new),
            seed,
        }
    }

    /// The node executor for an agent that has these already. An executor runs its agent's binary, so one that starts
    /// before the agent's upgrade gets another id, and is replaced afterwards.
    pub(crate) fn executor_for(&self, agent: &AgentInfo, running: &[ExecutorId]) -> ExecutorId {
        let is_current = ["", VERSION].contains(&agent.version.as_str()) || running.contains(&self.executor_id);
        let other = || ExecutorId::new(format!("{}{OTHER_VERSION_SUFFIX}", self.executor_id)).ok();
        (!is_current).then(other).flatten().unwrap_or_else(|| self.executor_id.clone())
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config").field("strategy", &self.strategy).field("wait", &self.wait).finish_non_exhaustive()
    }
}

impl FromStr for Publish {
    type Err = crate::Refusal;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.to_ascii_lowercase().as_str() {
            "front" => Ok(Self::Front),
            "agents" => Ok(Self::Agents),
            _ => Err(crate::Refusal::Invalid(format!("{text:?} is neither front nor agents"))),
        }
    }
}

impl fmt::Display for Publish {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Front => "front",
            Self::Agents => "agents",
        })
    }
}
