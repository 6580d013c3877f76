//! The commands of a request. Most are the steps of `proffer_framework::testing::World`.

use super::protocol::{Bytes, encode};
use anyhow::{Result, anyhow};
use proffer_framework::testing::{StartedTask, TaskEnd, cluster::Cluster};
use proffer_proto::v1;
use prost::Message;
use proto_types::{AgentInfo, Resources, resources::parse_attributes};
use serde::Deserialize;
use serde_json::{Value, json};
use std::time::Duration;

#[derive(Debug, Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
pub(super) enum Command {
    Subscribe { stream: u64, request: Bytes },
    CloseStream { stream: u64 },
    Call { call: u64, method: String, request: Bytes },
    ForgetScheduler,
    AddStandby,
    ReplaceByStandby,
    MoveTime { timer: Option<u64> },
    Advance { duration: u64 },
    AddCompetitor { resources: String, duration: u64 },
    AddAgent(NewAgent),
    DisconnectAgent { hostname: String },
    LoseAgent { hostname: String },
    ReconnectAgent { hostname: String },
    RebootAgent { hostname: String },
    RemoveAgent { hostname: String },
    DrainAgent { hostname: String, deadline: Option<u64> },
    ReactivateAgent { hostname: String },
    EndTask { task: String, exit: Exit, stdout: Bytes, stderr: Bytes, data: Bytes },
    SetHealthy { task: String, is_healthy: bool },
    IgnoreSigterm { task: String },
    SendFromExecutor { task: String, data: Bytes },
    NewLeader,
    ExpireOffers,
    DisconnectScheduler,
    ReconnectScheduler,
    DelayCalls,
    DeliverCalls,
    Get { what: Observation },
}

#[derive(Debug, Deserialize)]
pub(super) struct NewAgent {
    hostname: String,
    resources: String,
    #[serde(default)]
    attributes: String,
    region: Option<String>,
    zone: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Exit {
    Code(i32),
    Signal(i32),
    OutOfMemory,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Observation {
    Running,
    Started,
    Task(String),
    OutstandingOffers,
    ExecutorMessages,
}

impl Command {
    pub(super) fn apply(self, cluster: &mut Cluster) -> Result<Value> {
        match self {
            Self::Subscribe { stream, request } => {
                cluster.subscribe(stream, v1::SubscribeRequest::decode(request.0.as_slice())?);
            }
            Self::CloseStream { stream } => cluster.close_stream(stream),
            Self::Call { call, method, request } => cluster.call(call, &method, request.0),
            Self::ForgetScheduler => cluster.forget_scheduler(),
            Self::AddStandby => cluster.add_standby(),
            Self::ReplaceByStandby => cluster.replace_by_standby(),
            Self::MoveTime { timer } => cluster.move_time(timer.map(Duration::from_nanos)),
            Self::Advance { duration } => cluster.advance(Duration::from_nanos(duration)),
            Self::AddCompetitor { resources, duration } => {
                cluster.add_competitor(&parse_resources(&resources)?, Duration::from_nanos(duration))?;
            }
            Self::AddAgent(agent) => return Ok(cluster.add_agent(agent.into_info()?)?.as_str().into()),
            Self::DisconnectAgent { hostname } => cluster.disconnect_agent(&hostname)?,
            Self::LoseAgent { hostname } => cluster.lose_agent(&hostname)?,
            Self::ReconnectAgent { hostname } => cluster.reconnect_agent(&hostname)?,
            Self::RebootAgent { hostname } => cluster.reboot_agent(&hostname)?,
            Self::RemoveAgent { hostname } => cluster.remove_agent(&hostname)?,
            Self::DrainAgent { hostname, deadline } => {
                cluster.drain_agent(&hostname, deadline.map(Duration::from_nanos))?;
            }
            Self::ReactivateAgent { hostname } => cluster.reactivate_agent(&hostname)?,
            Self::EndTask { task, exit, stdout, stderr, data } => {
                cluster.end_task(&task, exit.into_end().stdout(stdout.0).stderr(stderr.0).data(data.0))?;
            }
            Self::SetHealthy { task, is_healthy } => cluster.set_healthy(&task, is_healthy)?,
            Self::IgnoreSigterm { task } => cluster.ignore_sigterm(&task)?,
            Self::SendFromExecutor { task, data } => cluster.send_from_executor(&task, data.0)?,
            Self::NewLeader => cluster.new_leader(),
            Self::ExpireOffers => cluster.expire_offers(),
            Self::DisconnectScheduler => cluster.disconnect_scheduler(),
            Self::ReconnectScheduler => cluster.reconnect_scheduler(),
            Self::DelayCalls => cluster.delay_calls(),
            Self::DeliverCalls => cluster.deliver_calls(),
            Self::Get { what } => return what.read(cluster),
        }
        Ok(Value::Null)
    }
}

fn parse_resources(text: &str) -> Result<Resources> {
    text.parse().map_err(|error| anyhow!("invalid resources: {error}"))
}

impl NewAgent {
    fn into_info(self) -> Result<AgentInfo> {
        let resources = parse_resources(&self.resources)?;
        let attributes = parse_attributes(&self.attributes).map_err(|error| anyhow!("invalid attributes: {error}"))?;
        let Self { hostname, region, zone, .. } = self;
        Ok(AgentInfo { hostname, resources, attributes, region, zone, ..AgentInfo::default() })
    }
}

impl Exit {
    fn into_end(self) -> TaskEnd {
        match self {
            Self::Code(code) => TaskEnd::exit_code(code),
            Self::Signal(signal) => TaskEnd::signal(signal),
            Self::OutOfMemory => TaskEnd::out_of_memory(),
        }
    }
}

impl Observation {
    fn read(self, cluster: &Cluster) -> Result<Value> {
        let started = cluster.started();
        let id = |task: &StartedTask| task.info.id.to_string();
        Ok(match self {
            Self::Running => cluster.running().into_iter().map(|number| id(&started[number])).collect(),
            Self::Started => started.iter().map(id).collect(),
            Self::Task(wanted) => {
                let task = started.iter().rfind(|task| task.info.id.as_str() == wanted);
                let task = task.ok_or_else(|| anyhow!("task {wanted:?} was never started"))?;
                let info = v1::TaskInfo::from(&*task.info);
                json!({ "info": encode(&info.encode_to_vec()), "hostname": task.hostname })
            }
            Self::OutstandingOffers => cluster.outstanding_offers().into(),
            Self::ExecutorMessages => {
                let messages = cluster.executor_messages().iter();
                messages.map(|(executor, data)| json!([executor.as_str(), encode(data)])).collect()
            }
        })
    }
}
