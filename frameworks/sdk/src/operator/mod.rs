//! A client for tools that talk to the leading master. The client lists and changes the cluster's objects, explains
//! their states, and reads sandbox files.

mod agents;
mod files;
mod lists;
mod volumes;

pub use files::{FileWanted, Files};
pub use lists::TaskFilter;
pub use proffer_client::credentials::Credential;
pub use proffer_proto::v1;
pub use tonic::{Response, Status, Streaming, transport::Channel};

use crate::{
    MasterAddress,
    connect::{describe, discovery},
};
use proffer_client::discovery::{Discovery, FAILOVER_TIME, NotFound, RESTART_TIME, Retry};
use proffer_proto::{
    convert::status::{Problem, read},
    v1::{
        access_service_client::AccessServiceClient, operator_service_client::OperatorServiceClient,
        status_service_client::StatusServiceClient,
    },
};
use proto_types::{
    scheduling::{Explanation, Refusal},
    wording::span,
};
use std::{future::Future, time::Duration};
use tokio::time::timeout;

/// The maximum size of an answer. A page may have a thousand records with long descriptions.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// How long an answer may take.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Why an operator's call failed.
#[derive(Debug, thiserror::Error)]
pub enum OperatorError {
    /// No master answered.
    #[error("no master answers at {master}: {message}")]
    Unreachable {
        /// The addresses that the client tried.
        master: String,
        /// The reason why no master answered.
        message: String,
    },
    /// No master is the leader.
    #[error("the master at {master} does not lead and knows of no leader; try again in a few seconds")]
    NoLeader {
        /// The address of the master that reported that it knows of no leader.
        master: String,
    },
    /// The master refused.
    #[error("{0}")]
    Refused(Refusal),
    /// The call failed.
    #[error("{message}")]
    Failed {
        /// The description of the failure.
        message: String,
    },
}

/// A tool's connection to the leading master.
#[derive(Debug, Clone)]
pub struct Operator {
    discovery: Discovery,
    /// The master that answered last. Until a master has answered, this is the first configured address.
    master: MasterAddress,
    /// If a call has to wait for a leader, the client calls this function with the reason for the wait.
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
    /// Creates a client of this master. If another master is the leader, the client uses the leader.
    #[must_use]
    pub fn new(master: MasterAddress) -> Self {
        Self::of(vec![master])
    }

    /// Creates a client that finds the leader through these masters.
    ///
    /// An empty list means the default address, 127.0.0.1:5050. The client does not use that address if the server
    /// there belongs to another person's Unix account.
    ///
    /// The client also learns the addresses of the other masters, and stores them for later. While the masters are
    /// electing a leader, a call waits for up to 45 seconds.
    #[must_use]
    pub fn of(masters: Vec<MasterAddress>) -> Self {
        Self { discovery: discovery(&masters), master: masters.into_iter().next().unwrap_or_default(), on_wait: None }
    }

    /// Uses this credential instead of the default credential that [`crate::channel`] would find.
    #[must_use]
    pub fn with_credential(mut self, credential: Credential) -> Self {
        self.discovery = self.discovery.with_credential(credential);
        self
    }

    /// Makes a call about users, tokens, certificates or the audit log. If the call reaches a master that is not the
    /// leader, the client repeats the call at the leader.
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

    /// Calls any of the master's services. The closure `call` gets the channel to use. If the call reaches a master
    /// that is not the leader, the client repeats the call at the leader.
    ///
    /// # Errors
    /// The call failed.
    pub async fn call<T, F>(&mut self, call: impl Fn(Channel) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask_over(call).await
    }

    /// Sets a function that reports long waits. If a call waits more than two seconds for a leader, the client passes
    /// the reason to `notify`.
    ///
    /// Setting the function also makes calls more patient. If a cluster that the client has used before does not
    /// answer, a call waits a few seconds for the master to restart, instead of failing at once.
    #[must_use]
    pub fn on_wait(mut self, notify: fn(&str)) -> Self {
        self.on_wait = Some(notify);
        self
    }

    /// The address of the master that answered last.
    #[must_use]
    pub fn master(&self) -> &MasterAddress {
        &self.master
    }

    /// The object with which the client finds the leader. This method is for Proffer's own commands.
    #[doc(hidden)]
    #[must_use]
    pub fn discovery(&self) -> &Discovery {
        &self.discovery
    }

    /// Waits until another master has become the leader, in place of the master that answered this client last.
    ///
    /// If you read a stream from the leader, await this at the same time, for example with `select!`. If the leader
    /// freezes or vanishes, the stream itself only fails after half a minute.
    pub async fn leader_changed(&self) {
        match self.discovery.connected() {
            Some(leader) => drop(self.discovery.replaced(&leader).await),
            None => std::future::pending().await,
        }
    }

    /// Returns an overview of the cluster.
    ///
    /// # Errors
    /// The call failed.
    pub async fn cluster(&mut self) -> Result<v1::Cluster, OperatorError> {
        self.ask(|mut client| async move { client.get_cluster(v1::GetClusterRequest {}).await }).await
    }

    /// Returns the cluster's servers and problems, as `proffer status` shows them.
    ///
    /// # Errors
    /// The call failed.
    pub async fn status(&mut self) -> Result<v1::ClusterStatus, OperatorError> {
        self.ask_over(|channel| async move {
            let mut client = StatusServiceClient::new(channel).max_decoding_message_size(usize::MAX);
            client.get_status(v1::GetStatusRequest {}).await
        })
        .await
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

    /// Explains a task's state. `task` is the task's id, or `framework/id`.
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

    /// Kills a task, and returns the id of the task's framework.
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

    /// Gives a framework to another user, together with the framework's stored state, tasks and reservations. The
    /// framework's current schedulers are superseded, and must stop.
    ///
    /// # Errors
    /// The call failed, or the master is older than 0.6.
    pub async fn hand_over(&mut self, framework: &str, user: &str) -> Result<(), OperatorError> {
        self.hand_over_subject(v1::hand_over_request::Subject::FrameworkId(framework.to_owned()), user).await
    }

    /// Agrees to become the owner of a framework. Without this consent, only an operator can hand the framework over to
    /// the caller.
    ///
    /// # Errors
    /// The call failed, or the master is older than 0.6.
    pub async fn accept_framework(&mut self, framework: &str) -> Result<(), OperatorError> {
        self.hand_over_subject(v1::hand_over_request::Subject::AcceptedFrameworkId(framework.to_owned()), "").await
    }

    /// Gives all frameworks and reservations that the user `user_id` owns to the user `successor`.
    ///
    /// # Errors
    /// The call failed, or the master is older than 0.6.
    pub async fn hand_over_all(&mut self, user_id: &str, successor: &str) -> Result<(), OperatorError> {
        self.hand_over_subject(v1::hand_over_request::Subject::UserId(user_id.to_owned()), successor).await
    }

    async fn hand_over_subject(
        &mut self,
        subject: v1::hand_over_request::Subject,
        successor: &str,
    ) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::HandOverRequest { subject: Some(subject.clone()), successor: successor.to_owned() };
            async move { client.hand_over(request).await }
        })
        .await
        .map(|_: v1::HandOverResponse| ())
    }

    /// Explains an agent's state, and how the agent's resources are used. Older masters do not support this call.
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

    /// Makes a call to the leader. If the leader changes, repeats the call at the new leader.
    async fn ask_over<T, F>(&mut self, call: impl Fn(Channel) -> F) -> Result<T, OperatorError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let mut retry = Retry::new(self.on_wait);
        let mut is_first = true;
        loop {
            let (failure, retry_for) = match self.discovery.leader().await {
                Err(missing) => self.unreachable(&missing),
                Ok(leader) => {
                    self.master = leader.address.parse().unwrap_or_else(|_| self.master.clone());
                    let answer = Box::pin(timeout(CALL_TIMEOUT, call(leader.channel.clone())));
                    let failure = match self.discovery.unless_replaced(&leader, answer).await {
                        Some(Ok(Ok(response))) => return Ok(response.into_inner()),
                        Some(Ok(Err(status))) => self.on_failure(&status)?,
                        Some(Err(_)) => {
                            self.discovery.forget(None);
                            let message = format!("no answer from {} within {}", leader.address, span(CALL_TIMEOUT));
                            return Err(OperatorError::Failed { message });
                        }
                        None => OperatorError::NoLeader { master: leader.address },
                    };
                    // The first retry needs no pause, because the connection may have been stale, and a new leader may
                    // already exist.
                    if std::mem::take(&mut is_first) {
                        continue;
                    }
                    (failure, FAILOVER_TIME)
                }
            };
            if !retry.pause(retry_for, &failure.to_string()).await {
                return Err(failure);
            }
        }
    }

    /// Handles a failed search for the leader. Returns the error to report, and how long the caller should keep
    /// searching before it reports that error.
    fn unreachable(&self, missing: &NotFound) -> (OperatorError, Duration) {
        let waits = self.on_wait.is_some() || missing.retry_for > RESTART_TIME;
        let error = OperatorError::Unreachable { master: missing.addresses(), message: missing.explain() };
        (error, if waits { missing.retry_for } else { Duration::ZERO })
    }

    /// Classifies a failed call. Returns `Ok` if a retry at another master may succeed, and `Err` if the failure is
    /// final.
    fn on_failure(&self, status: &Status) -> Result<OperatorError, OperatorError> {
        let master = self.master.to_string();
        match read(status) {
            Some(Problem::Refused(refusal)) => Err(OperatorError::Refused(refusal)),
            Some(Problem::NotLeader { leader }) => {
                self.discovery.forget(leader);
                Ok(OperatorError::NoLeader { master })
            }
            // If the connection had failed, the gRPC status would have that failure as its source. This status has no
            // source, so the master itself has sent it.
            _ if std::error::Error::source(status).is_none() => {
                Err(OperatorError::Failed { message: describe(status) })
            }
            _ => {
                self.discovery.forget(None);
                match status.code() {
                    tonic::Code::Unavailable => Ok(OperatorError::Unreachable { master, message: describe(status) }),
                    _ => Err(OperatorError::Failed { message: format!("{master}: {}", describe(status)) }),
                }
            }
        }
    }
}
