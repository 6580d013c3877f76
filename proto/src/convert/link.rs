//! Converts the messages between a master and an agent.

use super::{
    Invalid,
    agent::{
        condition::{self, conditions_from_wire, conditions_to_wire},
        own_agent_info,
    },
    capabilities,
    field_path::{FieldPath, list, required},
    files::open_data,
    readable,
    resources::{bag, resources_to_wire},
    task::{
        control::task_control,
        known_executor, launch, required_task,
        status::{from_agent, required_status},
    },
    text::{
        self, executor_id, framework_id, id, ids, kill_policy, message_data, millis, optional_id, or_empty, role,
        task_key, texts, to_millis,
    },
    volume::volume_info,
};
use crate::v1::{self, agent_message::Message as WireFromAgent, master_message::Message as WireFromMaster};
use proto_types::{
    ConditionKind, Epoch, FrameworkId, Labels, TaskKey, TaskOptions, TaskStatus,
    files::OpenData,
    link::{
        AgentExecutor, AgentLaunch, AgentTask, Boot, ExecutorMessage, FromAgent, KeptPlace, PastTask, RefusedReason,
        Registration, ToAgent,
    },
    old_forms,
    status::Source,
    weight::shortened,
};

/// The kernel's boot ids have 36 bytes.
const BOOT_ID_BYTES_MAX: usize = 64;

/// What an agent hears from a master, beside the epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FromMaster {
    /// Something to act on.
    Control(ToAgent),
    /// The wish for a stream of files, which concerns the shell alone.
    OpenData(OpenData),
    /// The wish for a stream that carries a session in the task of the request.
    OpenSession(OpenData),
    /// The token of a stream that exports or imports a volume.
    OpenVolume(String),
}

readable! {
    v1::AgentMessage => FromAgent: from_agent_message;
    v1::MasterMessage => (Epoch, FromMaster): from_master_message;
    v1::AgentTask => AgentTask: agent_task;
    v1::AgentExecutor => AgentExecutor: agent_executor;
    v1::PastTask => PastTask: past_task;
}

fn from_agent_message(wire: v1::AgentMessage, at: &FieldPath<'_>) -> Result<FromAgent, Invalid> {
    Ok(match required(wire.message, &at.field("message"))? {
        WireFromAgent::Register(wire) => FromAgent::Register(Box::new(registration(wire, &at.field("register"))?)),
        WireFromAgent::RegisterPart(_) => {
            return Err(at.field("register_part").invalid("is not a complete registration"));
        }
        WireFromAgent::Updates(wire) => {
            FromAgent::Updates(list(wire.updates, &at.field("updates").field("updates"), update)?)
        }
        WireFromAgent::Pong(wire) => FromAgent::Pong { number: wire.number, conditions: condition::of_pong(&wire) },
        WireFromAgent::UserLookedUp(v1::UserLookup { name, is_known }) => FromAgent::UserLookedUp { name, is_known },
        WireFromAgent::ExecutorMessage(wire) => {
            FromAgent::Message(executor_message(wire, &at.field("executor_message"))?)
        }
        WireFromAgent::ExecutorExited(wire) => {
            let at = at.field("executor_exited");
            FromAgent::ExecutorExited {
                framework: framework_id(&wire.framework_id, &at)?,
                executor: executor_id(&wire.executor_id, &at)?,
                message: wire.message,
            }
        }
        WireFromAgent::VolumesWiped(wire) => {
            FromAgent::VolumesWiped(ids(wire.volume_ids, &at.field("volumes_wiped").field("volume_ids"))?)
        }
        // They are for people only: one that cannot be read is no reason to end the link.
        WireFromAgent::Past(wire) => {
            FromAgent::Past(wire.tasks.into_iter().filter_map(|task| past_task(task, at).ok()).collect())
        }
    })
}

fn past_task(mut wire: v1::PastTask, at: &FieldPath<'_>) -> Result<PastTask, Invalid> {
    let latest = required_status(wire.latest, Source::Agent, &at.field("latest"))?;
    Ok(PastTask {
        key: TaskKey { framework: framework_id(&wire.framework_id, at)?, task: latest.task.clone() },
        executor: executor_id(&wire.executor_id, at)?,
        role: role(&wire.role, &at.field("role"))?,
        name: wire.name,
        resources: bag(wire.resources, &at.field("resources"))?,
        latest,
        options: old_forms::take(&mut wire.labels, &mut Labels::new()),
    })
}

fn registration(wire: v1::Register, at: &FieldPath<'_>) -> Result<Registration, Invalid> {
    let mut info = own_agent_info(required(wire.agent, &at.field("agent"))?, &at.field("agent"))?;
    if info.version.is_empty() {
        info.version = wire.version;
    }
    Ok(Registration {
        id: optional_id(&wire.agent_id, &at.field("agent_id"))?,
        cluster: optional_id(&wire.cluster_id, &at.field("cluster_id"))?,
        info,
        epoch: Epoch(wire.epoch),
        tasks: list(wire.tasks, &at.field("tasks"), agent_task)?,
        executors: list(wire.executors, &at.field("executors"), agent_executor)?,
        task_format: wire.task_format,
        capabilities: capabilities::from_wire(&wire.capabilities),
        places: list(wire.places, &at.field("places"), kept_place)?,
        volumes: list(wire.volumes, &at.field("volumes"), volume_info)?,
        conditions: conditions_from_wire(&wire.conditions),
        boot: Boot { id: shortened(wire.boot_id, BOOT_ID_BYTES_MAX), was_refused_as_copy: wire.was_refused_as_copy },
    })
}

fn kept_place(wire: v1::KeptPlace, at: &FieldPath<'_>) -> Result<KeptPlace, Invalid> {
    Ok(KeptPlace {
        key: task_key(&wire.framework_id, &wire.task_id, at)?,
        role: role(&wire.role, &at.field("role"))?,
        resources: bag(wire.resources, &at.field("resources"))?,
        remaining: millis(wire.remaining_ms).min(TaskOptions::KEEP_PLACE_MAX),
    })
}

fn agent_task(wire: v1::AgentTask, at: &FieldPath<'_>) -> Result<AgentTask, Invalid> {
    let key = task_key(&wire.framework_id, &wire.task_id, at)?;
    let info = match wire.task {
        Some(task) => Some(required_task(Some(task), &at.field("task"))?),
        None => None,
    };
    if info.as_ref().is_some_and(|info| info.id != key.task) {
        return Err(at.field("task").field("id").invalid(format_args!("differs from task_id, {}", key.task)));
    }
    let latest = required_status(wire.latest, Source::Agent, &at.field("latest"))?;
    if latest.task != key.task {
        return Err(at.field("latest").field("task_id").invalid(format_args!("differs from task_id, {}", key.task)));
    }
    Ok(AgentTask {
        executor: executor_id(&wire.executor_id, at)?,
        role: role(&wire.role, &at.field("role"))?,
        info,
        latest,
        unacknowledged: list(wire.unacknowledged, &at.field("unacknowledged"), |wire, at| {
            let status = from_agent(wire, at)?;
            if status.task == key.task {
                Ok(status)
            } else {
                Err(at.field("task_id").invalid(format_args!("differs from the task's id, {}", key.task)))
            }
        })?,
        key,
    })
}

fn agent_executor(wire: v1::AgentExecutor, at: &FieldPath<'_>) -> Result<AgentExecutor, Invalid> {
    Ok(AgentExecutor {
        framework: framework_id(&wire.framework_id, at)?,
        info: known_executor(required(wire.executor, &at.field("executor"))?, &at.field("executor"))?,
        role: role(&wire.role, &at.field("role"))?,
    })
}

fn update(wire: v1::AgentUpdate, at: &FieldPath<'_>) -> Result<(FrameworkId, TaskStatus), Invalid> {
    let status = required_status(wire.status, Source::Agent, &at.field("status"))?;
    Ok((framework_id(&wire.framework_id, at)?, status))
}

fn executor_message(wire: v1::AgentExecutorMessage, at: &FieldPath<'_>) -> Result<ExecutorMessage, Invalid> {
    Ok(ExecutorMessage {
        framework: framework_id(&wire.framework_id, at)?,
        executor: executor_id(&wire.executor_id, at)?,
        data: message_data(wire.data, &at.field("data"))?,
    })
}

fn from_master_message(wire: v1::MasterMessage, at: &FieldPath<'_>) -> Result<(Epoch, FromMaster), Invalid> {
    let epoch = Epoch(wire.epoch);
    let control = match required(wire.message, &at.field("message"))? {
        WireFromMaster::Registered(wire) => {
            let at = at.field("registered");
            ToAgent::Registered {
                id: id(&wire.agent_id, &at.field("agent_id"))?,
                cluster: id(&wire.cluster_id, &at.field("cluster_id"))?,
                ping_interval: millis(wire.ping_interval_ms),
                ping_misses: wire.ping_misses,
                reconnect_within: millis(wire.reconnect_within_ms),
                past_tasks_max: wire.past_tasks_max,
            }
        }
        WireFromMaster::Refused(wire) => {
            ToAgent::Refused { reason: refused_reason(wire.reason), message: wire.message }
        }
        WireFromMaster::Launch(wire) => ToAgent::Launch(Box::new(agent_launch(wire, &at.field("launch"))?)),
        WireFromMaster::Kill(wire) => {
            let at = at.field("kill");
            ToAgent::Kill {
                framework: framework_id(&wire.framework_id, &at)?,
                tasks: ids(wire.task_ids, &at.field("task_ids"))?,
                policy: kill_policy(wire.drain_ms, wire.grace_ms),
                max_grace: wire.max_grace_ms.map(millis),
                reclaims: wire.reclaims,
            }
        }
        WireFromMaster::Acknowledge(wire) => {
            let at = at.field("acknowledge");
            ToAgent::Acknowledge(list(wire.acknowledgements, &at.field("acknowledgements"), |wire, at| {
                Ok((task_key(&wire.framework_id, &wire.task_id, at)?, wire.sequence))
            })?)
        }
        WireFromMaster::Ping(wire) => ToAgent::Ping(wire.number),
        WireFromMaster::ShutdownFramework(wire) => {
            ToAgent::ShutdownFramework(framework_id(&wire.framework_id, &at.field("shutdown_framework"))?)
        }
        WireFromMaster::ExecutorMessage(wire) => {
            ToAgent::Message(executor_message(wire, &at.field("executor_message"))?)
        }
        WireFromMaster::Control(wire) => agent_control(wire, &at.field("control"))?,
        WireFromMaster::WipeVolumes(wire) => {
            ToAgent::WipeVolumes(ids(wire.volume_ids, &at.field("wipe_volumes").field("volume_ids"))?)
        }
        WireFromMaster::LookUpUser(name) => ToAgent::LookUpUser(name),
        WireFromMaster::OpenVolume(token) => return Ok((epoch, FromMaster::OpenVolume(token))),
        WireFromMaster::OpenData(wire) => {
            let wish = if wire.session { FromMaster::OpenSession } else { FromMaster::OpenData };
            return Ok((epoch, wish(open_data(wire, &at.field("open_data"))?)));
        }
    };
    Ok((epoch, FromMaster::Control(control)))
}

fn agent_control(wire: v1::AgentTaskControl, at: &FieldPath<'_>) -> Result<ToAgent, Invalid> {
    let control = task_control(required(wire.control, &at.field("control"))?, &at.field("control"))?;
    Ok(ToAgent::ControlTask(framework_id(&wire.framework_id, at)?, control))
}

fn agent_launch(wire: v1::AgentLaunch, at: &FieldPath<'_>) -> Result<AgentLaunch, Invalid> {
    let work = required(wire.launch, &at.field("launch"))?;
    Ok(AgentLaunch {
        framework: framework_id(&wire.framework_id, at)?,
        user: text::user((!wire.user.is_empty()).then_some(wire.user), &at.field("user"))?,
        role: role(&wire.role, &at.field("role"))?,
        launch: launch(work, wire.group, &at.field("launch"))?,
    })
}

/// A reason that is not said, or that only a newer master knows, means: try again.
fn refused_reason(number: i32) -> RefusedReason {
    match v1::RefusedReason::try_from(number) {
        Ok(v1::RefusedReason::WrongCluster) => RefusedReason::WrongCluster,
        Ok(v1::RefusedReason::Gone) => RefusedReason::Gone,
        Ok(v1::RefusedReason::Invalid) => RefusedReason::Invalid,
        Ok(v1::RefusedReason::Copy) => RefusedReason::Copy,
        Ok(v1::RefusedReason::NotLeader | v1::RefusedReason::Unspecified) | Err(_) => RefusedReason::NotLeader,
    }
}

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
            FromAgent::Pong { number, conditions } => WireFromAgent::Pong(v1::Pong {
                number,
                disk_full: proto_types::condition::has(&conditions, ConditionKind::DiskFull),
                conditions: conditions_to_wire(&conditions),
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
            ToAgent::Kill { framework, tasks, policy, max_grace, reclaims } => WireFromMaster::Kill(v1::AgentKill {
                framework_id: framework.to_string(),
                task_ids: texts(tasks),
                grace_ms: policy.grace.map(to_millis),
                max_grace_ms: max_grace.map(to_millis),
                reclaims,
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
