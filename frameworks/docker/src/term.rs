//! What the Docker front adds to a term of leadership.

use crate::{
    api::{BuildKitClaims, Copies, CopyLocks, Execs, Failure, InFlight},
    driver::Message,
    engines::{self, Engines, Reply},
    options::{MemLimit, Names},
    ports::Ports,
};
use docker_front_core::{Amounts, Answer, Command, Input, Node, NodeState, Refusal, View};
use docker_relay::runs::Runs;
use framework_durable::StoreUsage;
use framework_durable::{backup::Release, proxy::RequestError};
use membership::Member;
use proffer_framework::operator::Operator;
use proffer_proto::v1::{
    AgentRecord, AgentState, ExplainSubjectRequest, explain_subject_request::Subject,
    operator_service_client::OperatorServiceClient,
};
use proto_types::{AgentId, AgentInfo, problem::Problem};
use std::{collections::BTreeSet, ops::Deref, sync::Arc, time::Duration};
use tokio::time::timeout;

/// The usual size of a stored container.
const CONTAINER_BYTES: u64 = 1024;

/// How long a request waits for the master's explanation, or for its list of agents.
const MASTER_TIMEOUT: Duration = Duration::from_secs(5);

/// How long `proffer backup release` waits for the engines of the agents in service.
const RELEASE_GRACE: Duration = Duration::from_secs(10);

pub(crate) struct Term {
    /// The view, and the ways to the driver and the master.
    pub(crate) common: framework_durable::Term<View, Message>,
    pub(crate) member: Member,
    pub(crate) operator: Operator,
    pub(crate) engines: Engines,
    pub(crate) ports: Ports,
    pub(crate) in_flight: InFlight,
    pub(crate) copies: Copies,
    pub(crate) copy_locks: CopyLocks,
    pub(crate) buildkit_claims: BuildKitClaims,
    pub(crate) execs: Execs,
    pub(crate) runs: Runs,
    /// The framework's name.
    pub(crate) name: String,
    /// What a container claims if its owner sets no amounts.
    pub(crate) defaults: Amounts,
    pub(crate) mem_limit: MemLimit,
    pub(crate) names: Names,
}

impl Deref for Term {
    type Target = framework_durable::Term<View, Message>;

    fn deref(&self) -> &Self::Target {
        &self.common
    }
}

impl Term {
    /// Puts a command to the core, and waits until the result is stored.
    ///
    /// # Errors
    /// Why it was not done, or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        if let Command::Place(placement) = &command {
            let refuse = |full| Failure::conflict(format!("{full}; remove containers that have ended"));
            self.usage_with_share_of(&placement.owner).admit(&placement.owner, CONTAINER_BYTES).map_err(refuse)?;
        }
        let answer = self.request(|answer| Message::Command { command, answer }).await?;
        if let Err(Refusal::NoRoom { message, agent: Some(agent) }) = &answer
            && let Some(cause) = Box::pin(self.why_not_offered(agent)).await
        {
            return Err(Failure::busy(format!("{message}; agent {}: {cause}", self.view().hostname(agent))));
        }
        Ok(answer?)
    }

    /// The keys of the store name no owner, so each container counts with an equal part.
    fn usage_with_share_of(&self, owner: &str) -> StoreUsage {
        let mut usage = self.store_usage();
        let view = self.view();
        // Nobody is refused below that, and counting takes time.
        if usage.total() > usage.budget() / 2 {
            let own = view.containers.values().filter(|container| container.owner == owner).count() as u64;
            let bytes = usage.total() * own / view.containers.len().max(1) as u64;
            let now = framework_durable::now().wall;
            usage.change("", bytes, 0, now);
            usage.change(owner, 0, bytes, now);
        }
        usage
    }

    /// Only the master knows that an agent is deactivated, drained, broken or reserved.
    async fn why_not_offered(&self, agent: &AgentId) -> Option<String> {
        let asked = self.member.ask(|channel| {
            let request = ExplainSubjectRequest { subject: Some(Subject::AgentId(agent.to_string())) };
            async move { OperatorServiceClient::new(channel).explain_subject(request).await }
        });
        let mut reasons = timeout(MASTER_TIMEOUT, asked).await.ok()?.ok()?.reasons.into_iter();
        reasons.find_map(|reason| match reason.code.as_str() {
            "duty" => Some(reason.message),
            code if proto_types::ConditionKind::named(code).is_some_and(|kind| !kind.is_warning()) => {
                Some(reason.message)
            }
            // The caller may lack the permission to see for whom.
            "reserved" => Some("it is reserved by another framework".to_owned()),
            _ => None,
        })
    }

    /// Why these replies of all linked engines do not cover the whole pool. Empty if they do.
    pub(crate) fn unanswered(&self, replies: &[(AgentId, Result<Reply, engines::Error>)]) -> BTreeSet<String> {
        let view = self.view();
        let of_ready = replies.iter().filter(|(agent, _)| view.ready(agent).is_ok());
        let errors = of_ready.filter_map(|(_, reply)| reply.as_ref().err().map(ToString::to_string));
        errors.chain(view.missing_engines()).collect()
    }

    /// Starts the node executors at the pool's first request, and waits for those that have not reported in this term yet.
    /// The core limits that wait.
    pub(crate) async fn await_engines(&self) -> Result<(), Failure> {
        let is_expected =
            |node: &Arc<Node>| node.state == NodeState::Away(String::new()) && node.engine.version.is_null();
        let view = self.view();
        if view.nodes.is_empty() {
            let agents = Box::pin(self.connected_agents()).await;
            self.inbox().put(Message::Input(Box::new(Input::Agents(agents)))).await;
        }
        if view.nodes.is_empty() || view.awaits_agents() || view.nodes.values().any(is_expected) {
            self.ask(Command::ConnectEngines).await?;
        }
        Ok(())
    }

    /// Offers do not show the agents that another framework is offered. Empty if the master does not answer.
    async fn connected_agents(&self) -> Vec<(AgentId, AgentInfo)> {
        let records = timeout(MASTER_TIMEOUT, self.operator.clone().agents()).await.into_iter().flatten().flatten();
        records.filter(|record| record.state() == AgentState::Connected).filter_map(described_agent).collect()
    }

    /// The agents that answer and are offered, so that nothing keeps a working engine from reporting.
    async fn agents_in_service(&self) -> Result<Vec<AgentId>, RequestError> {
        let Ok(Ok(mut records)) = timeout(MASTER_TIMEOUT, self.operator.clone().agents()).await else {
            return Err(RequestError::unavailable("the master has not listed its agents; try again"));
        };
        records.retain(|record| record.state() == AgentState::Connected && record.silent_since_ms.is_none());
        records.retain(AgentRecord::is_in_service);
        Ok(records.into_iter().filter_map(|record| AgentId::new(record.id).ok()).collect())
    }

    /// Starts the node executors, and waits until the restored front needs no report from these agents any more.
    async fn await_reports(&self, agents: &[AgentId]) {
        // This fails if no engine is up yet.
        drop(Box::pin(self.await_engines()).await);
        drop(self.views().wait_for(|view| !view.awaits_any(agents)).await);
    }
}

pub(crate) fn described_agent(record: AgentRecord) -> Option<(AgentId, AgentInfo)> {
    Some((AgentId::new(record.id).ok()?, record.info?.try_into().ok()?))
}

/// A release gives up the engines that never report although their agents work. It never gives up an agent that is
/// away, because operators release after every restore, and that agent's volumes would then start empty elsewhere.
impl Release for Term {
    async fn release(&self) -> Result<Option<Problem>, RequestError> {
        if self.view().restore_problem().is_none() {
            return Ok(None);
        }
        let earlier = Box::pin(self.agents_in_service()).await?;
        // An early release must not give up the engines that are about to report.
        let _ = timeout(RELEASE_GRACE, self.await_reports(&earlier)).await;
        // An agent that has left or entered service meanwhile has not had that time.
        let mut agents = Box::pin(self.agents_in_service()).await?;
        agents.retain(|agent| earlier.contains(agent));
        let ended = self.view().restore_problem_of(&agents);
        drop(self.request(|answer| Message::Command { command: Command::StopAwaiting(agents), answer }).await?);
        Ok(ended)
    }

    fn remaining_wait(&self) -> Option<Problem> {
        self.view().restore_problem()
    }
}
