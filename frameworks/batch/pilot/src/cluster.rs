//! The agents and tokens of a group of pilots, as the master has them.

use super::{
    agent::KEY_ATTRIBUTE,
    pool::{Pilot, State},
    slurm::Job,
};
use access::{Permission, Permissions};
use anyhow::{Context, Result, ensure};
use batch_api::listing::Amounts;
use proffer_framework::operator::{Operator, v1};
use proto_types::{AgentInfo, ResourceName};
use std::collections::BTreeMap;

/// How long a pilot may wait in Slurm's queue before its token expires.
const TOKEN_VALID_MS: u64 = 30 * 86_400_000;

/// The agents by the keys of their pilots.
pub(super) type Agents = BTreeMap<String, (AgentInfo, v1::AgentRecord)>;

pub(super) struct Cluster {
    pub(super) operator: Operator,
    /// The start of the keys of the group's pilots.
    pub(super) prefix: String,
}

impl Cluster {
    pub(super) async fn agents(&mut self) -> Result<Agents> {
        let mut records = self.operator.agents().await?;
        // An agent that missed the answer to its registration is listed twice. The last one with a key stays.
        records.sort_by_key(|record| record.state() == v1::AgentState::Connected);
        let own = |mut record: v1::AgentRecord| {
            let info: AgentInfo = record.info.take()?.try_into().ok()?;
            let key = info.attributes.named(KEY_ATTRIBUTE).next()?.to_string();
            key.starts_with(&self.prefix).then_some((key, (info, record)))
        };
        Ok(records.into_iter().filter_map(own).collect())
    }

    /// Starts no more tasks on an agent, and removes it after its last job. The master does the rest by itself.
    pub(super) async fn stop(&mut self, agent: &v1::AgentRecord) -> Result<()> {
        let request = v1::DrainAgentRequest { agent_id: agent.id.clone(), mark_gone: true, ..Default::default() };
        Ok(self.operator.drain_agent_after_jobs(request).await?)
    }

    /// A token with which one agent can join. None if the cluster is not secured.
    pub(super) async fn create_token(&mut self, key: &str) -> Result<Option<String>> {
        // Creating a token would secure the cluster.
        if !self.access().await?.is_secured {
            return Ok(None);
        }
        let request = v1::CreateTokenRequest {
            kind: "agent".to_owned(),
            name: key.to_owned(),
            valid_ms: Some(TOKEN_VALID_MS),
            uses: Some(1),
            account: None,
            label: "pilot".to_owned(),
        };
        let request = &request;
        let created = self.operator.access(|mut client| async move { client.create_token(request.clone()).await });
        Ok(Some(created.await?.token))
    }

    /// Fails unless the caller may drain agents and create tokens.
    pub(super) async fn check_permission(&mut self) -> Result<()> {
        if self.access().await?.is_secured {
            let asked = self.operator.access(|mut client| async move { client.who_am_i(v1::WhoAmIRequest {}).await });
            let identity = asked.await?.identity.unwrap_or_default();
            let may = identity.permissions.parse::<Permissions>().is_ok_and(|all| all.include(&Permission::Operate));
            ensure!(may, "{} lacks the permission `operate`, which pilots need", identity.principal);
        }
        Ok(())
    }

    async fn access(&mut self) -> Result<v1::Access> {
        let request = v1::GetAccessRequest { without_machines: true };
        self.operator
            .access(|mut client| async move { client.get_access(request).await })
            .await
            .context("cannot list the tokens")
    }

    /// Removes the agents and tokens of pilots that have left Slurm's queue. Returns whether none is left.
    pub(super) async fn clean_up(&mut self, jobs: &[Job], agents: &Agents) -> Result<bool> {
        let has_ended = |key: &str| jobs.iter().all(|job| job.name.key != key);
        let mut connected = Vec::new();
        for (key, (_, agent)) in agents.iter().filter(|(key, _)| has_ended(key)) {
            match agent.state() {
                v1::AgentState::Gone => {}
                // It may have outlived its job, and then its tasks still run.
                v1::AgentState::Connected => {
                    connected.push(key);
                    self.stop(agent).await?;
                }
                _ => self.operator.mark_agent_gone(&agent.id).await?,
            }
        }
        for token in self.access().await?.tokens {
            let is_own = token.kind == "agent" && token.name.starts_with(&self.prefix);
            if is_own && has_ended(&token.name) && !connected.contains(&&token.name) {
                let request = &v1::WithdrawRequest { id: token.id };
                self.operator.access(|mut client| async move { client.withdraw(request.clone()).await }).await?;
            }
        }
        Ok(connected.is_empty())
    }
}

/// Joins what Slurm and the master say about a pilot.
pub(super) fn pilot(job: &Job, agents: &Agents) -> Pilot {
    let Some((info, agent)) = agents.get(&job.name.key) else {
        let state = if job.waits_for.is_some() { State::Queued } else { State::Starting };
        return Pilot { job: job.id, state, size: job.name.size, ends_ms: None };
    };
    let state = match (agent.state(), agent.duty()) {
        (v1::AgentState::Gone, _) => State::Stopping,
        _ if agent.drain.is_some_and(|drain| drain.mark_gone) => State::Stopping,
        (v1::AgentState::Connected, v1::AgentDuty::Active) if agent.tasks == 0 && agent.is_in_service() => State::Idle,
        (v1::AgentState::Connected, _) if agent.tasks == 0 => State::OutOfService,
        _ => State::Busy,
    };
    let names = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus];
    let [cpus, mem, gpus] = names.map(|name| info.resources.scalar(&name).milli() / 1000);
    let ends_ms = agent.unavailability.map(|maintenance| maintenance.start_ms);
    Pilot { job: job.id, state, size: Amounts { cpus, mem, gpus }, ends_ms }
}
