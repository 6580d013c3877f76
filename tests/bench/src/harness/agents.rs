//! Simulated agents: real links to a real master, whose tasks are nothing but their states.

use anyhow::{Context, Result, bail};
use futures::StreamExt;
use proffer_client::credentials::Credential;
use proffer_proto::v1::{
    AgentInfo, AgentMessage, AgentTask, AgentUpdate, AgentUpdates, Capability, MasterMessage, Pong, Range, Ranges,
    Register, Resource, TaskState, TaskStatus, agent_message, agent_service_client::AgentServiceClient, master_message,
    resource,
};
use std::time::Duration;
use tokio::{sync::mpsc, task::JoinHandle};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Streaming, transport::Channel};

/// How long the tasks of a simulated agent run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifetime {
    /// Not at all: they end as soon as they are launched.
    None,
    /// Until they are killed.
    UntilKilled,
}

/// A simulated agent.
#[derive(Debug)]
pub(crate) struct Agent {
    info: AgentInfo,
    tasks: Vec<AgentTask>,
    /// None: it uses no TLS.
    credential: Option<Credential>,
    id: String,
    cluster: String,
    epoch: u64,
    /// Over how long agents spread when another master leads, as the last one said.
    pub(crate) reconnect_within: Duration,
}

/// Its link to a master, which has admitted it.
#[derive(Debug)]
pub(crate) struct Link {
    sender: mpsc::Sender<AgentMessage>,
    messages: Streaming<MasterMessage>,
}

/// Simulated agents with a connection each. They end when this is dropped.
#[derive(Debug)]
pub(crate) struct Agents {
    pub(crate) ids: Vec<String>,
    serving: Vec<JoinHandle<()>>,
}

/// A connection to a master.
pub(crate) async fn connect(master: &str) -> Result<Channel> {
    let endpoint = Channel::from_shared(format!("http://{master}")).context("address of the master")?;
    endpoint.tcp_nodelay(true).connect().await.context("connect to the master")
}

impl Agent {
    /// One of this number, which no master has seen, with so many cpus.
    pub(crate) fn new(index: usize, cpus: u64) -> Self {
        let resources = [("cpus", cpus * 1000), ("mem", cpus * 1_000_000)].map(|(name, milli)| Resource {
            name: name.to_owned(),
            value: Some(resource::Value::ScalarMilli(milli)),
            ..Resource::default()
        });
        let info =
            AgentInfo { hostname: format!("simulated{index}"), resources: resources.into(), ..AgentInfo::default() };
        let id = String::new();
        let cluster = String::new();
        Self { info, tasks: Vec::new(), credential: None, id, cluster, epoch: 0, reconnect_within: Duration::ZERO }
    }

    pub(crate) fn with_tasks(self, tasks: Vec<AgentTask>) -> Self {
        Self { tasks, ..self }
    }

    /// The same with a certificate, if there is one.
    pub(crate) fn with_credential(self, credential: Option<Credential>) -> Self {
        Self { credential, ..self }
    }

    /// The same with a thousand ports.
    pub(crate) fn with_ports(mut self) -> Self {
        let ranges = Ranges { ranges: vec![Range { begin: 31_000, end: 31_999 }] };
        let value = Some(resource::Value::Ranges(ranges));
        self.info.resources.push(Resource { name: "ports".to_owned(), value, ..Resource::default() });
        self
    }

    /// Opens a connection of its own to a master, and a link over that.
    pub(crate) async fn link(&mut self, master: &str) -> Result<Link> {
        let channel = match &self.credential {
            Some(credential) => proffer_client::channel::to_master(master, credential).await?,
            None => connect(master).await?,
        };
        self.register(channel).await
    }

    /// Opens a link over a connection and waits until the master has admitted the agent.
    pub(crate) async fn register(&mut self, channel: Channel) -> Result<Link> {
        let (sender, receiver) = mpsc::channel(256);
        let register = Register {
            agent_id: self.id.clone(),
            cluster_id: self.cluster.clone(),
            agent: Some(self.info.clone()),
            epoch: self.epoch,
            tasks: self.tasks.clone(),
            // A secured master refuses tasks for an agent without it.
            capabilities: vec![Capability::UnixIds.into()],
            ..Register::default()
        };
        let register = AgentMessage { message: Some(agent_message::Message::Register(register)) };
        sender.send(register).await.context("register")?;
        let messages = AgentServiceClient::new(channel).link(ReceiverStream::new(receiver)).await;
        let mut messages = messages.context("open a link")?.into_inner();
        let answer = messages.message().await.context("register")?.context("the master closed the link")?;
        let Some(master_message::Message::Registered(registered)) = answer.message else {
            bail!("the master does not admit the agent: {answer:?}")
        };
        self.id = registered.agent_id;
        self.cluster = registered.cluster_id;
        self.epoch = answer.epoch;
        self.reconnect_within = Duration::from_millis(registered.reconnect_within_ms);
        Ok(Link { sender, messages })
    }
}

impl Agents {
    /// Registers these, whose tasks run so long.
    pub(crate) async fn register(
        master: &str,
        agents: impl IntoIterator<Item = Agent>,
        lifetime: Lifetime,
    ) -> Result<Self> {
        let mut ids = Vec::new();
        let mut serving = Vec::new();
        for mut agent in agents {
            let link = agent.link(master).await?;
            serving.push(tokio::spawn(link.serve(lifetime)));
            ids.push(agent.id);
        }
        Ok(Self { ids, serving })
    }
}

impl Drop for Agents {
    fn drop(&mut self) {
        self.serving.iter().for_each(JoinHandle::abort);
    }
}

impl Link {
    /// Answers pings, and reports what tasks come to, until the link ends.
    pub(crate) async fn serve(mut self, lifetime: Lifetime) {
        while let Some(Ok(message)) = self.messages.next().await {
            let Some(answer) = message.message.and_then(|message| answer(message, lifetime)) else { continue };
            if self.sender.send(AgentMessage { message: Some(answer) }).await.is_err() {
                return;
            }
        }
    }
}

fn answer(message: master_message::Message, lifetime: Lifetime) -> Option<agent_message::Message> {
    let (framework, reports) = match message {
        master_message::Message::Ping(ping) => {
            return Some(agent_message::Message::Pong(Pong { number: ping.number, ..Pong::default() }));
        }
        master_message::Message::Launch(launch) => {
            let tasks = launch.launch.map(|launch| launch.tasks).unwrap_or_default();
            let first = match lifetime {
                Lifetime::None => TaskState::TaskFinished,
                Lifetime::UntilKilled => TaskState::TaskRunning,
            };
            (launch.framework_id, tasks.into_iter().map(|task| report(task.id, 1, first)).collect::<Vec<_>>())
        }
        // Only what runs is killed, and nothing of it is left at once.
        master_message::Message::Kill(kill) => {
            let end = |task: String| {
                [report(task.clone(), 2, TaskState::TaskKilling), report(task, 3, TaskState::TaskKilled)]
            };
            (kill.framework_id, kill.task_ids.into_iter().flat_map(end).collect())
        }
        _ => return None,
    };
    let update = |status| AgentUpdate { framework_id: framework.clone(), status: Some(status) };
    Some(agent_message::Message::Updates(AgentUpdates { updates: reports.into_iter().map(update).collect() }))
}

fn report(task_id: String, sequence: u64, state: TaskState) -> TaskStatus {
    let mut status = TaskStatus { task_id, sequence, ..TaskStatus::default() };
    status.exit_code = (state == TaskState::TaskFinished).then_some(0);
    status.set_state(state);
    status.set_source(proffer_proto::v1::Source::Executor);
    status
}
