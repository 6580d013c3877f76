//! Converts the messages between a master and an agent.

mod to_wire;

use super::{
    Invalid,
    agent::{
        condition::{self, conditions_from_wire},
        own_agent_info,
    },
    capabilities,
    field_path::{FieldPath, list, required},
    files::open_data,
    readable,
    resources::bag,
    task::{
        control::task_control,
        known_executor, launch, required_task,
        status::{from_agent, required_status},
    },
    text::{self, executor_id, framework_id, id, ids, kill_policy, message_data, millis, optional_id, role, task_key},
    volume::volume_info,
};
use crate::v1::{self, agent_message::Message as WireFromAgent, master_message::Message as WireFromMaster};
use proto_types::{
    Epoch, FrameworkId, Labels, TaskKey, TaskOptions, TaskStatus,
    files::OpenData,
    link::{
        AgentExecutor, AgentLaunch, AgentTask, Boot, ExecutorMessage, FromAgent, KeptPlace, KillCause, PastTask,
        RefusedReason, Registration, ToAgent,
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
        WireFromAgent::Pong(wire) => {
            FromAgent::Pong { number: wire.number, conditions: condition::of_pong(&wire), generation: wire.generation }
        }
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
        boot: Boot {
            id: shortened(wire.boot_id, BOOT_ID_BYTES_MAX),
            was_refused_as_copy: wire.was_refused_as_copy,
            generation: wire.generation,
        },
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
                cause: wire.reclaims.then_some(KillCause::Reclaim).or(wire.drains.then_some(KillCause::Drain)),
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
        WireFromMaster::ShutdownExecutor(wire) => {
            let at = at.field("shutdown_executor");
            ToAgent::ShutdownExecutor(framework_id(&wire.framework_id, &at)?, executor_id(&wire.executor_id, &at)?)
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
