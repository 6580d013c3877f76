//! Converts the messages between a master and an agent to their wire types.

use crate::convert::{
    agent::condition::conditions_to_wire,
    capabilities,
    resources::resources_to_wire,
    text::{or_empty, texts, to_millis},
};
use crate::v1::{self, agent_message::Message as WireFromAgent, master_message::Message as WireFromMaster};
use proto_types::{
    ConditionKind, Epoch, FrameworkId, Labels, TaskKey, TaskStatus,
    files::OpenData,
    link::{
        AgentExecutor, AgentLaunch, AgentTask, ExecutorMessage, FromAgent, KeptPlace, KillCause, PastTask,
        RefusedReason, Registration, ToAgent,
    },
    old_forms,
};

impl From<FromAgent> for v1::AgentMessage {
    fn from(message: FromAgent) -> Self {
        let message = match message {
            FromAgent::Register(registration) => WireFromAgent::Register((*registration).into()),
            FromAgent::Updates(updates) => {
                let update = |(framework, status): (FrameworkId, TaskStatus)| v1::AgentUpdate {
                    framework_id: framework.to_string(),
                    status: Some(status.into()),
                };
                WireFromAgent::Updates(v1::AgentUpdates { updates: updates.into_iter().map(update).collect() })
            }
            FromAgent::Pong { number, conditions, generation } => WireFromAgent::Pong(v1::Pong {
                number,
                disk_full: proto_types::condition::has(&conditions, ConditionKind::DiskFull),
                conditions: conditions_to_wire(&conditions),
                generation,
            }),
            FromAgent::UserLookedUp { name, is_known } => {
                WireFromAgent::UserLookedUp(v1::UserLookup { name, is_known })
            }
            FromAgent::Message(message) => WireFromAgent::ExecutorMessage(message.into()),
            FromAgent::ExecutorExited { framework, executor, message } => {
                WireFromAgent::ExecutorExited(v1::ExecutorExited {
                    framework_id: framework.to_string(),
                    executor_id: executor.to_string(),
                    message,
                })
            }
            FromAgent::VolumesWiped(volumes) => {
                WireFromAgent::VolumesWiped(v1::AgentVolumes { volume_ids: texts(volumes) })
            }
            FromAgent::Past(tasks) => {
                WireFromAgent::Past(v1::AgentPast { tasks: tasks.into_iter().map(Into::into).collect() })
            }
        };
        Self { message: Some(message) }
    }
}

impl From<Registration> for v1::Register {
    fn from(registration: Registration) -> Self {
        Self {
            agent_id: or_empty(registration.id),
            cluster_id: or_empty(registration.cluster),
            version: registration.info.version.clone(),
            agent: Some((&registration.info).into()),
            epoch: registration.epoch.0,
            tasks: registration.tasks.into_iter().map(Into::into).collect(),
            executors: registration.executors.into_iter().map(Into::into).collect(),
            task_format: registration.task_format,
            capabilities: capabilities::to_wire(registration.capabilities),
            places: registration.places.into_iter().map(Into::into).collect(),
            volumes: registration.volumes.into_iter().map(Into::into).collect(),
            conditions: conditions_to_wire(&registration.conditions),
            boot_id: registration.boot.id,
            was_refused_as_copy: registration.boot.was_refused_as_copy,
            generation: registration.boot.generation,
        }
    }
}

impl From<KeptPlace> for v1::KeptPlace {
    fn from(place: KeptPlace) -> Self {
        Self {
            framework_id: place.key.framework.to_string(),
            task_id: place.key.task.to_string(),
            role: place.role.to_string(),
            resources: resources_to_wire(&place.resources),
            remaining_ms: to_millis(place.remaining),
        }
    }
}

impl From<AgentTask> for v1::AgentTask {
    fn from(held: AgentTask) -> Self {
        Self {
            framework_id: held.key.framework.to_string(),
            executor_id: held.executor.to_string(),
            task: held.info.as_deref().map(Into::into),
            task_id: held.key.task.to_string(),
            latest: Some(held.latest.into()),
            unacknowledged: held.unacknowledged.into_iter().map(Into::into).collect(),
            role: held.role.to_string(),
        }
    }
}

impl From<PastTask> for v1::PastTask {
    fn from(past: PastTask) -> Self {
        let mut labels = Labels::new();
        old_forms::add_labels(&past.options, &mut labels);
        Self {
            framework_id: past.key.framework.to_string(),
            executor_id: past.executor.to_string(),
            role: past.role.to_string(),
            name: past.name,
            resources: resources_to_wire(&past.resources),
            latest: Some(past.latest.into()),
            labels,
        }
    }
}

impl From<AgentExecutor> for v1::AgentExecutor {
    fn from(held: AgentExecutor) -> Self {
        Self {
            framework_id: held.framework.to_string(),
            executor: Some((&held.info).into()),
            role: held.role.to_string(),
        }
    }
}

impl From<ExecutorMessage> for v1::AgentExecutorMessage {
    fn from(message: ExecutorMessage) -> Self {
        Self {
            framework_id: message.framework.to_string(),
            executor_id: message.executor.to_string(),
            data: message.data,
        }
    }
}

impl From<(Epoch, OpenData)> for v1::MasterMessage {
    fn from((epoch, open): (Epoch, OpenData)) -> Self {
        Self { epoch: epoch.0, message: Some(WireFromMaster::OpenData(open.into())) }
    }
}

impl From<(Epoch, ToAgent)> for v1::MasterMessage {
    fn from((epoch, message): (Epoch, ToAgent)) -> Self {
        let message = match message {
            ToAgent::Registered { id, cluster, ping_interval, ping_misses, reconnect_within, past_tasks_max } => {
                WireFromMaster::Registered(v1::Registered {
                    agent_id: id.to_string(),
                    cluster_id: cluster.to_string(),
                    ping_interval_ms: to_millis(ping_interval),
                    ping_misses,
                    reconnect_within_ms: to_millis(reconnect_within),
                    past_tasks_max,
                })
            }
            ToAgent::Refused { reason, message } => {
                WireFromMaster::Refused(v1::Refused { reason: v1::RefusedReason::from(reason).into(), message })
            }
            ToAgent::Launch(launch) => WireFromMaster::Launch((*launch).into()),
            ToAgent::Kill { framework, tasks, policy, max_grace, cause } => WireFromMaster::Kill(v1::AgentKill {
                framework_id: framework.to_string(),
                task_ids: texts(tasks),
                grace_ms: policy.grace.map(to_millis),
                max_grace_ms: max_grace.map(to_millis),
                reclaims: cause == Some(KillCause::Reclaim),
                drains: cause == Some(KillCause::Drain),
                drain_ms: policy.drain.map(to_millis),
            }),
            ToAgent::Acknowledge(acknowledgements) => {
                let acknowledgement = |(key, sequence): (TaskKey, u64)| v1::AgentAcknowledgement {
                    framework_id: key.framework.to_string(),
                    task_id: key.task.to_string(),
                    sequence,
                };
                let acknowledgements = acknowledgements.into_iter().map(acknowledgement).collect();
                WireFromMaster::Acknowledge(v1::AgentAcknowledge { acknowledgements })
            }
            ToAgent::ShutdownExecutor(framework, executor) => {
                WireFromMaster::ShutdownExecutor(v1::AgentShutdownExecutor {
                    framework_id: framework.to_string(),
                    executor_id: executor.to_string(),
                })
            }
            ToAgent::LookUpUser(name) => WireFromMaster::LookUpUser(name),
            ToAgent::Ping(number) => WireFromMaster::Ping(v1::Ping { number }),
            ToAgent::ShutdownFramework(framework) => {
                WireFromMaster::ShutdownFramework(v1::ShutdownFramework { framework_id: framework.to_string() })
            }
            ToAgent::Message(message) => WireFromMaster::ExecutorMessage(message.into()),
            ToAgent::ControlTask(framework, control) => WireFromMaster::Control(v1::AgentTaskControl {
                framework_id: framework.to_string(),
                control: Some(control.into()),
            }),
            ToAgent::WipeVolumes(volumes) => {
                WireFromMaster::WipeVolumes(v1::AgentVolumes { volume_ids: texts(volumes) })
            }
        };
        Self { epoch: epoch.0, message: Some(message) }
    }
}

impl From<AgentLaunch> for v1::AgentLaunch {
    fn from(launch: AgentLaunch) -> Self {
        Self {
            framework_id: launch.framework.to_string(),
            user: launch.user.unwrap_or_default(),
            role: launch.role.to_string(),
            group: launch.launch.group,
            launch: Some((&launch.launch).into()),
        }
    }
}

impl From<RefusedReason> for v1::RefusedReason {
    fn from(reason: RefusedReason) -> Self {
        match reason {
            RefusedReason::WrongCluster => Self::WrongCluster,
            RefusedReason::Gone => Self::Gone,
            RefusedReason::Invalid => Self::Invalid,
            RefusedReason::Copy => Self::Copy,
            RefusedReason::NotLeader => Self::NotLeader,
        }
    }
}
