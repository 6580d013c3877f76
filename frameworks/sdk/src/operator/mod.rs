//! A client for tools. It lists, changes and explains the cluster and reads sandbox files, through the leading master.

mod agents;
mod files;
mod lists;

pub use files::{FileWanted, Files};
pub use lists::TaskFilter;
pub use proffer_proto::v1;

use crate::{
    MasterAddress,
    connect::{channel_with, describe, is_of_another_server},
    election::Election,
};
use kit::credentials::Credential;
use proffer_proto::{
    convert::status::{Problem, read},
    v1::{access_service_client::AccessServiceClient, operator_service_client::OperatorServiceClient},
};
use proto_types::scheduling::{Explanation, Refusal};
use std::{future::Future, sync::Arc, time::Duration};
use tokio::time::timeout;
use tonic::{Response, Status, Streaming, transport::Channel};

/// The largest message taken: a page of a thousand records with long descriptions.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Masters that point at each other are followed only so far.
const REDIRECTS_MAX: u32 = 3;
/// How long it is waited for somebody to lead: longer than a session of ZooKeeper lives.
const ELECTION_PATIENCE: Duration = Duration::from_secs(20);
/// Time after which people are told why nobody leads yet.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// How often the elected leader is tried, and the pause between: what is announced may be dead for as long.
const ELECTION_TRIES_MAX: usize = 60;
/// See above.
const ELECTION_PAUSE: Duration = Duration::from_millis(300);
/// How long an answer may take.
const PATIENCE: Duration = Duration::from_secs(30);

/// Why an operator's call failed.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// No master answered.
    #[error("no master answers at {master}: {message}")]
    Unreachable {
        /// The addresses that the client tried.
        master: String,
        /// Why.
        message: String,
    },
    /// No master is the leader.
    #[error("the master at {master} does not lead and knows of no leader; try again in a few seconds")]
    NoLeader {
        /// The master that reported this.
        master: String,
    },
    /// The master refused.
    #[error("{0}")]
    Refused(Refusal),
    /// The call failed.
    #[error("{message}")]
    Failed {
        /// What the master said.
        message: String,
    },
}

/// A tool's connection to the leading master.
#[derive(Debug, Clone)]
pub struct Operator {
    /// Whom to ask: masters, or their election.
    masters: Vec<MasterAddress>,
    election: Option<Arc<Election>>,
    /// The master that is asked; at first, where masters are elected, none.
    master: MasterAddress,
    channel: Option<Channel>,
    /// None: that of the process.
    credential: Option<Credential>,
    /// Hears why a call has to wait for a leader.
    on_wait: Option<fn(&str)>,
}

impl OperatorError {
    /// Whether a retry may succeed, for example because the master or an agent was only unreachable.
    #[must_use]
    pub fn is_passing(&self) -> bool {
        !matches!(self, Self::Refused(_))
    }
}

impl Operator {
    /// Creates a client of this master. If another master is the leader, the client uses that one.
    #[must_use]
    pub fn new(master: MasterAddress) -> Self {
        Self::of(vec![master])
    }

    /// Creates a client that finds the leader through these masters. An empty list means the default address.
    #[must_use]
    pub fn of(masters: Vec<MasterAddress>) -> Self {
        let master = masters.first().cloned().unwrap_or_default();
        let channel = (!master.is_elected()).then(|| channel_with(&master, None));
        Self { masters, election: None, master, channel, credential: None, on_wait: None }
    }

    /// Uses this credential instead of the one that [`crate::channel`] would find.
    #[must_use]
    pub fn with_credential(mut self, credential: Credential) -> Self {
        self.channel = self.channel.map(|_| channel_with(&self.master, Some(credential.clone())));
        self.credential = Some(credential);
        self
    }

    /// Makes a call about users, tokens, certificates or the audit log. If this master is not the leader, the client
    /// repeats the call at the leader.
    ///
    /// # Errors
    /// The call failed.
    pub async fn access<T, F>(&mut self, call: impl Fn(AccessServiceClient<Channel>) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_over(|channel| call(AccessServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)))
            .await
    }

    /// Calls any of the master's services. `call` gets the channel to use. If this master is not the leader, the client
    /// repeats the call at the leader.
    ///
    /// # Errors
    /// The call failed.
    pub async fn call<T, F>(&mut self, call: impl Fn(Channel) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_over(call).await
    }

    /// Sets a callback that gets the reason when a call waits more than two seconds for a leader.
    #[must_use]
    pub fn on_wait(mut self, tell: fn(&str)) -> Self {
        self.on_wait = Some(tell);
        self
    }

    /// The address of the master that answered last.
    #[must_use]
    pub fn master(&self) -> &MasterAddress {
        &self.master
    }

    /// Returns an overview of the cluster.
    ///
    /// # Errors
    /// The call failed.
    pub async fn cluster(&mut self) -> Result<v1::Cluster, OperatorError> {
        self.ask(|mut client| async move { client.get_cluster(v1::GetClusterRequest {}).await }).await
    }

    /// Watches changes of these kinds. An empty list means all kinds.
    ///
    /// # Errors
    /// The call failed.
    pub async fn watch(&mut self, kinds: &[v1::WatchKind]) -> Result<Streaming<v1::WatchEvent>, OperatorError> {
        let kinds: Vec<i32> = kinds.iter().map(|kind| i32::from(*kind)).collect();
        self.ask(|mut client| {
            let request = v1::WatchRequest { kinds: kinds.clone() };
            async move { client.watch(request).await }
        })
        .await
    }

    /// Explains why a framework gets no offers.
    ///
    /// # Errors
    /// The call failed.
    pub async fn explain_framework(&mut self, framework: &str) -> Result<Explanation, OperatorError> {
        self.explain(v1::explain_subject_request::Subject::FrameworkId(framework.to_owned())).await
    }

    /// Explains a task's state. `task` is its id, or `framework/id`.
    ///
    /// # Errors
    /// The call failed.
    pub async fn explain_task(&mut self, task: &str) -> Result<Explanation, OperatorError> {
        self.explain(v1::explain_subject_request::Subject::Task(task.to_owned())).await
    }

    /// Explains a role's state.
    ///
    /// # Errors
    /// The call failed.
    pub async fn explain_role(&mut self, role: &str) -> Result<Explanation, OperatorError> {
        self.explain(v1::explain_subject_request::Subject::Role(role.to_owned())).await
    }

    /// Sets a role's weight, limit and guarantee.
    ///
    /// # Errors
    /// The call failed.
    pub async fn update_role(&mut self, request: v1::UpdateRoleRequest) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = request.clone();
            async move { client.update_role(request).await }
        })
        .await
        .map(|_: v1::UpdateRoleResponse| ())
    }

    /// Kills a task, and returns its framework's id.
    ///
    /// # Errors
    /// The call failed.
    pub async fn kill(&mut self, request: v1::KillTaskRequest) -> Result<String, OperatorError> {
        self.ask(|mut client| {
            let request = request.clone();
            async move { client.kill_task(request).await }
        })
        .await
        .map(|response: v1::KillTaskResponse| response.framework_id)
    }

    /// Removes a framework permanently.
    ///
    /// # Errors
    /// The call failed.
    pub async fn teardown(&mut self, framework: &str) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::TeardownFrameworkRequest { framework_id: framework.to_owned() };
            async move { client.teardown_framework(request).await }
        })
        .await
        .map(|_: v1::TeardownFrameworkResponse| ())
    }

    /// Explains an agent's state and the use of its resources. Older masters do not support this.
    ///
    /// # Errors
    /// The call failed.
    pub async fn explain_agent(&mut self, agent: &str) -> Result<Explanation, OperatorError> {
        self.explain(v1::explain_subject_request::Subject::AgentId(agent.to_owned())).await
    }

    async fn explain(&mut self, subject: v1::explain_subject_request::Subject) -> Result<Explanation, OperatorError> {
        self.ask(|mut client| {
            let request = v1::ExplainSubjectRequest { subject: Some(subject.clone()) };
            async move { client.explain_subject(request).await }
        })
        .await
        .map(|response: v1::ExplainResponse| response.into())
    }

    async fn ask<T, F>(&mut self, call: impl Fn(OperatorServiceClient<Channel>) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_over(|channel| call(OperatorServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)))
            .await
    }

    /// Makes a call, and makes it again at the leader if this master is none.
    async fn ask_over<T, F>(&mut self, call: impl Fn(Channel) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let (mut redirects, mut moves) = (0, 0);
        loop {
            let Some(asked) = self.channel.clone() else {
                self.move_on(&mut moves).await?;
                continue;
            };
            let answer = timeout(PATIENCE, call(asked)).await;
            let status = match answer {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) => status,
                Err(_) => Status::unavailable(format!("no answer within {} s", PATIENCE.as_secs())),
            };
            let failure = match read(&status) {
                Some(Problem::NotLeader { leader: Some(leader) }) if redirects < REDIRECTS_MAX => {
                    redirects += 1;
                    match leader.parse() {
                        Ok(leader) => {
                            self.turn_to(leader);
                            continue;
                        }
                        Err(_) => OperatorError::NoLeader { master: self.master.to_string() },
                    }
                }
                Some(Problem::NotLeader { .. }) => OperatorError::NoLeader { master: self.master.to_string() },
                _ => self.failure(&status),
            };
            let elsewhere = matches!(failure, OperatorError::NoLeader { .. } | OperatorError::Unreachable { .. });
            if !elsewhere || self.move_on(&mut moves).await.is_err() {
                return Err(failure);
            }
            redirects = 0;
        }
    }

    fn turn_to(&mut self, master: MasterAddress) {
        self.channel = Some(channel_with(&master, self.credential.clone()));
        self.master = master;
    }

    /// Turns to the next master that may lead.
    async fn move_on(&mut self, moves: &mut usize) -> Result<(), OperatorError> {
        let elected = self.masters.first().filter(|master| master.is_elected()).cloned();
        let Some(address) = elected else {
            let mut rest = self.masters.iter().enumerate().skip(*moves);
            let next = rest.find(|(_, master)| **master != self.master);
            let next = next.map(|(index, master)| (index, master.clone()));
            let (index, master) = next.ok_or_else(|| OperatorError::NoLeader { master: self.master.to_string() })?;
            *moves = index + 1;
            self.turn_to(master);
            return Ok(());
        };
        *moves += 1;
        let unreachable = |message| OperatorError::Unreachable { master: address.to_string(), message };
        if *moves > ELECTION_TRIES_MAX {
            return Err(unreachable("the elected master does not answer".to_owned()));
        }
        if *moves > 1 {
            tokio::time::sleep(ELECTION_PAUSE).await;
        }
        let election = match &self.election {
            Some(election) => Arc::clone(election),
            None => {
                let election = Election::of(&address).map(Arc::new);
                election.ok_or_else(|| unreachable("it is not a ZooKeeper address".to_owned()))?
            }
        };
        self.election = Some(Arc::clone(&election));
        let leader = match election.leader(SILENCE_MAX).await {
            Ok(leader) => leader,
            Err(why) => {
                self.on_wait.into_iter().for_each(|tell| tell(&why));
                election.leader(ELECTION_PATIENCE - SILENCE_MAX).await.map_err(unreachable)?
            }
        };
        self.turn_to(leader);
        Ok(())
    }

    fn failure(&self, status: &Status) -> OperatorError {
        match read(status) {
            Some(Problem::Refused(refusal)) => OperatorError::Refused(refusal),
            // What a master itself answers has no cause; what has one never reached it.
            _ if status.code() == tonic::Code::Unavailable && std::error::Error::source(status).is_some() => {
                let asked = if self.masters.contains(&self.master) {
                    self.masters.as_slice()
                } else {
                    std::slice::from_ref(&self.master)
                };
                let master = asked.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
                OperatorError::Unreachable { master, message: describe(status) }
            }
            _ if is_of_another_server(status) => {
                let message = "the server at this address is not a master".to_owned();
                OperatorError::Unreachable { master: self.master.to_string(), message }
            }
            _ => OperatorError::Failed { message: describe(status) },
        }
    }
}
