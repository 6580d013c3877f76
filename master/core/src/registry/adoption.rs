//! Rebuilds a registry that was lost. The master adopts the frameworks and tasks that agents and schedulers report.
//! Without adoption, the master would treat those frameworks as removed.

use crate::{Master, effect::LogIndex, frameworks::Framework, state::ids::epoch_of};
use proto_types::{
    AgentId, Epoch, FrameworkId, FrameworkInfo, Labels, Principal, Role,
    link::{AgentExecutor, AgentTask},
    registry::Fact,
    time::{Monotonic, Wall},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The failover timeout of a framework that the master only knows from the reports of agents. The framework's real
/// timeout was lost with the registry. This value is long, because an operator who repairs a cluster may need days to
/// restart the schedulers.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(7 * 24 * 3600);

/// Running agents find a new leader within this time.
const RETURN_TIME: Duration = Duration::from_secs(30);

/// The master's record of a lost registry.
#[derive(Debug)]
pub(crate) struct Adoption {
    /// Ids with this epoch or an earlier epoch come from the lost registry.
    above: Epoch,
    /// The frameworks that have an id from the lost registry, and that were removed after the registry was lost. The
    /// master must not adopt these frameworks again.
    dead_frameworks: BTreeSet<FrameworkId>,
    forgotten_agents: BTreeSet<AgentId>,
    term_began: Wall,
    /// Until this time, the master expects agents to register that this registry does not know. Such agents may report
    /// tasks that the master does not know either.
    expects_until: Monotonic,
}

impl Adoption {
    pub(crate) fn new(above: Epoch, term_began: Wall, expects_until: Monotonic) -> Self {
        Self { above, dead_frameworks: BTreeSet::new(), forgotten_agents: BTreeSet::new(), term_began, expects_until }
    }

    /// Records that the registry was lost again. The newly lost registry had issued ids with epochs up to `above`.
    pub(crate) fn extend(&mut self, above: Epoch, expects_until: Monotonic) {
        self.above = self.above.max(above);
        self.expects_until = expects_until;
    }

    fn is_from_lost_registry(&self, id: &str) -> bool {
        epoch_of(id).is_some_and(|epoch| epoch <= self.above)
    }

    /// Lists the log entries from which a new leader can rebuild this record.
    pub(crate) fn facts(&self) -> impl Iterator<Item = Fact> {
        let dead = self.dead_frameworks.iter().map(|id| Fact::FrameworkRemoved { framework: id.clone() });
        let forgotten = self.forgotten_agents.iter().map(|id| Fact::AgentForgotten { agent: id.clone() });
        std::iter::once(Fact::ClusterAdopted { above: self.above }).chain(dead).chain(forgotten)
    }
}

impl Master {
    /// Whether this framework may have been in the lost registry. If so, the master must not treat it as removed.
    pub(crate) fn may_be_lost_framework(&self, id: &FrameworkId) -> bool {
        let lost =
            |adoption: &Adoption| adoption.is_from_lost_registry(id.as_str()) && !adoption.dead_frameworks.contains(id);
        self.adoption.as_ref().is_some_and(lost)
    }

    /// Whether this agent may have been in the lost registry. If so, the master must not treat it as gone.
    pub(crate) fn may_be_lost_agent(&self, id: &AgentId) -> bool {
        let lost = |adoption: &Adoption| {
            adoption.is_from_lost_registry(id.as_str()) && !adoption.forgotten_agents.contains(id)
        };
        self.adoption.as_ref().is_some_and(lost)
    }

    /// Whether agents that this registry does not know may still return with tasks.
    pub(crate) fn expects_lost_agents(&self) -> bool {
        self.adoption.as_ref().is_some_and(|adoption| self.now.monotonic < adoption.expects_until)
    }

    /// Whether agents may still report volumes that this registry lacks.
    ///
    /// The master normally waits only `RETURN_TIME` for the volumes of unknown agents, although it waits longer for
    /// their tasks. The reason is that this wait delays the creation of new volumes. The wait lasts longer if agents
    /// that the registry does know are missing.
    pub(crate) fn expects_lost_volumes(&self) -> bool {
        let early = self.now.monotonic + self.config.reregistration_timeout.saturating_sub(RETURN_TIME);
        self.adoption.as_ref().is_some_and(|adoption| {
            early < adoption.expects_until
                || self.agents.are_awaited()
                || self.expects_lost_agents() && self.agents.have_failed_to_return(adoption.term_began)
        })
    }

    /// Records a framework's removal, so that the master does not adopt the framework again.
    pub(crate) fn remember_dead_framework(&mut self, id: &FrameworkId) {
        if let Some(adoption) = &mut self.adoption
            && adoption.is_from_lost_registry(id.as_str())
        {
            adoption.dead_frameworks.insert(id.clone());
        }
    }

    /// Records that the master has forgotten a gone agent, so that the master does not adopt the agent again.
    pub(crate) fn remember_forgotten_agent(&mut self, id: &AgentId) {
        if let Some(adoption) = &mut self.adoption
            && adoption.is_from_lost_registry(id.as_str())
        {
            adoption.forgotten_agents.insert(id.clone());
        }
    }

    /// Adopts the frameworks that the master only knows from an agent's tasks and executors.
    pub(crate) fn adopt_lost_frameworks(
        &mut self,
        principal: &Principal,
        executors: &[AgentExecutor],
        tasks: &[AgentTask],
    ) {
        if self.adoption.is_none() {
            return;
        }
        let of_tasks = tasks.iter().map(|task| (&task.key.framework, &task.role));
        let of_executors = executors.iter().map(|executor| (&executor.framework, &executor.role));
        let mut lost: BTreeMap<FrameworkId, BTreeSet<Role>> = BTreeMap::new();
        for (framework, role) in of_tasks.chain(of_executors) {
            if self.frameworks.get(framework).is_none() && self.may_be_lost_framework(framework) {
                lost.entry(framework.clone()).or_default().insert(role.clone());
            }
        }
        for (id, roles) in lost {
            self.adopt_lost_framework(id, principal, roles);
        }
    }

    fn adopt_lost_framework(&mut self, id: FrameworkId, principal: &Principal, roles: BTreeSet<Role>) {
        let info = Arc::new(FrameworkInfo {
            id: Some(id.clone()),
            name: id.to_string(),
            user: None,
            roles: roles.into_iter().collect(),
            failover_timeout: FAILOVER_TIMEOUT,
            webui_url: String::new(),
            hostname: String::new(),
            labels: Labels::default(),
        });
        self.store_framework(id.clone(), info, 0, principal);
        self.subscribe_roles(&id);
        self.arm_failover(&id, FAILOVER_TIMEOUT);
    }

    /// Adds a new framework to the registry and to the table of frameworks.
    pub(crate) fn store_framework(
        &mut self,
        id: FrameworkId,
        info: Arc<FrameworkInfo>,
        incarnation: u64,
        principal: &Principal,
    ) -> LogIndex {
        let mut framework = Framework::new(info, incarnation, principal.clone(), self.now.wall);
        let written = self.out.append(principal, framework.fact());
        framework.written = Some(written);
        self.frameworks.insert(id, framework);
        written
    }
}
