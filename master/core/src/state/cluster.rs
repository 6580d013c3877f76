//! The tables of the master, for code that may read them but must not change them.

use crate::{
    Config, Master,
    agents::{Agent, Agents},
    budgets::Accounts,
    frameworks::Frameworks,
    offers::Offers,
    roles::Roles,
    tasks::Task,
};
use proto_types::{Now, TaskKey, time::Wall};
use std::time::Duration;

#[derive(Clone, Copy)]
pub(crate) struct Cluster<'a> {
    pub(crate) config: &'a Config,
    pub(crate) now: Now,
    pub(crate) agents: &'a Agents,
    pub(crate) frameworks: &'a Frameworks,
    pub(crate) offers: &'a Offers,
    pub(crate) roles: &'a Roles,
    pub(crate) budgets: &'a Accounts,
}

impl<'a> Cluster<'a> {
    /// Lists the agent's tasks that use resources.
    pub(crate) fn charged_tasks(self, agent: &'a Agent) -> impl Iterator<Item = (&'a TaskKey, &'a Task)> {
        let frameworks = self.frameworks;
        agent.tasks.iter().filter_map(move |key| Some((key, frameworks.task(key).filter(|task| task.charged)?)))
    }

    pub(crate) fn age_of(self, task: &Task) -> Duration {
        Duration::from_millis(self.now.wall.0.saturating_sub(task.started.0))
    }

    pub(crate) fn time_until(self, time: Wall) -> Duration {
        Duration::from_millis(time.0.saturating_sub(self.now.wall.0))
    }
}

impl Master {
    pub(crate) fn as_cluster(&self) -> Cluster<'_> {
        Cluster {
            config: &self.config,
            now: self.now,
            agents: &self.agents,
            frameworks: &self.frameworks,
            offers: &self.offers,
            roles: &self.roles,
            budgets: &self.budgets,
        }
    }
}
