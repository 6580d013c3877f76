//! Converts status updates.

use super::{image::resolved_image, options::contradiction};
use crate::{
    convert::{
        Invalid,
        field_path::{FieldPath, optional, required},
        readable,
        text::{self, id, optional_id, or_empty},
    },
    v1,
};
use proto_types::{
    TaskState, TaskStatus,
    metering::Usage,
    old_forms::{self, Contradiction},
    reported_output::TaskOutput,
    status::{ContainerStatus, Reason, Source},
    time::Wall,
};

readable! { v1::TaskStatus => TaskStatus: from_master; }

/// A report in a conversation with a master, which made it unless it says otherwise.
pub(crate) fn from_master(wire: v1::TaskStatus, at: &FieldPath<'_>) -> Result<TaskStatus, Invalid> {
    task_status(wire, Source::Master, at)
}

/// A report in a conversation with an agent, which made it unless it says otherwise.
pub(crate) fn from_agent(wire: v1::TaskStatus, at: &FieldPath<'_>) -> Result<TaskStatus, Invalid> {
    task_status(wire, Source::Agent, at)
}

/// What must be there of a report, by whom if it does not say.
pub(crate) fn required_status(
    wire: Option<v1::TaskStatus>,
    source: Source,
    at: &FieldPath<'_>,
) -> Result<TaskStatus, Invalid> {
    task_status(required(wire, at)?, source, at)
}

fn task_status(mut wire: v1::TaskStatus, unsaid: Source, at: &FieldPath<'_>) -> Result<TaskStatus, Invalid> {
    move_into_labels(&mut wire).map_err(|why| contradiction(&why, at))?;
    let mut status = TaskStatus {
        task: id(&wire.task_id, &at.field("task_id"))?,
        state: state(wire.state, &at.field("state"))?,
        sequence: wire.sequence,
        source: match v1::Source::try_from(wire.source) {
            Ok(v1::Source::Master) => Source::Master,
            Ok(v1::Source::Agent) => Source::Agent,
            Ok(v1::Source::Executor) => Source::Executor,
            Ok(v1::Source::Unspecified) | Err(_) => unsaid,
        },
        // A reason that a newer version knows says nothing to this one; the state and the message still do.
        reason: v1::Reason::try_from(wire.reason).ok().and_then(reason),
        message: wire.message,
        agent: optional_id(&wire.agent_id, &at.field("agent_id"))?,
        executor: optional_id(&wire.executor_id, &at.field("executor_id"))?,
        timestamp: Wall(wire.timestamp_ms),
        healthy: wire.healthy,
        exit_code: wire.exit_code,
        signal: wire.signal,
        container: wire.container.map(|wire| ContainerStatus {
            container_id: wire.container_id,
            pid: wire.pid,
            ip_address: wire.ip_address,
        }),
        unreachable_since: wire.unreachable_since_ms.map(Wall),
        data: wire.data,
        labels: text::labels(wire.labels, &at.field("labels"))?,
    };
    status.set_image(optional(wire.image, &at.field("image"), resolved_image)?.as_ref());
    status
        .set_machine_fault(wire.machine_fault.as_ref().and_then(crate::convert::agent::condition::condition).as_ref());
    if wire.permission_error {
        status.set_permission_error();
    }
    if let Some(output) = wire.output {
        status.set_output(&TaskOutput::new(output.stdout, output.stderr).with_files(output.has_files));
    }
    Ok(status)
}

/// Moves the fields that [`TaskStatus`] lacks into their old forms.
fn move_into_labels(wire: &mut v1::TaskStatus) -> Result<(), Contradiction> {
    if let Some(v1::TaskUsage { cpu_user_ms, cpu_system_ms, memory_peak_bytes }) = wire.usage.take() {
        old_forms::merge_usage(Usage { cpu_user_ms, cpu_system_ms, memory_peak_bytes }, &mut wire.labels)?;
    }
    if !wire.node_failure.is_empty() {
        old_forms::merge_node_failure(std::mem::take(&mut wire.node_failure), &mut wire.labels)?;
    }
    Ok(())
}

fn usage_to_wire(Usage { cpu_user_ms, cpu_system_ms, memory_peak_bytes }: Usage) -> v1::TaskUsage {
    v1::TaskUsage { cpu_user_ms, cpu_system_ms, memory_peak_bytes }
}

fn state(number: i32, at: &FieldPath<'_>) -> Result<TaskState, Invalid> {
    Ok(match v1::TaskState::try_from(number) {
        Ok(v1::TaskState::TaskStaging) => TaskState::Staging,
        Ok(v1::TaskState::TaskStarting) => TaskState::Starting,
        Ok(v1::TaskState::TaskRunning) => TaskState::Running,
        Ok(v1::TaskState::TaskKilling) => TaskState::Killing,
        Ok(v1::TaskState::TaskFinished) => TaskState::Finished,
        Ok(v1::TaskState::TaskFailed) => TaskState::Failed,
        Ok(v1::TaskState::TaskKilled) => TaskState::Killed,
        Ok(v1::TaskState::TaskError) => TaskState::Error,
        Ok(v1::TaskState::TaskDropped) => TaskState::Dropped,
        Ok(v1::TaskState::TaskUnreachable) => TaskState::Unreachable,
        Ok(v1::TaskState::TaskGone) => TaskState::Gone,
        Ok(v1::TaskState::TaskGoneByOperator) => TaskState::GoneByOperator,
        Ok(v1::TaskState::TaskUnknown) => TaskState::Unknown,
        Ok(v1::TaskState::Unspecified) => return Err(at.missing()),
        Err(_) => return Err(at.invalid(format_args!("{number} is not a known state"))),
    })
}

impl From<TaskState> for v1::TaskState {
    fn from(state: TaskState) -> Self {
        match state {
            TaskState::Staging => Self::TaskStaging,
            TaskState::Starting => Self::TaskStarting,
            TaskState::Running => Self::TaskRunning,
            TaskState::Killing => Self::TaskKilling,
            TaskState::Finished => Self::TaskFinished,
            TaskState::Failed => Self::TaskFailed,
            TaskState::Killed => Self::TaskKilled,
            TaskState::Error => Self::TaskError,
            TaskState::Dropped => Self::TaskDropped,
            TaskState::Unreachable => Self::TaskUnreachable,
            TaskState::Gone => Self::TaskGone,
            TaskState::GoneByOperator => Self::TaskGoneByOperator,
            TaskState::Unknown => Self::TaskUnknown,
        }
    }
}

impl From<Source> for v1::Source {
    fn from(source: Source) -> Self {
        match source {
            Source::Master => Self::Master,
            Source::Agent => Self::Agent,
            Source::Executor => Self::Executor,
        }
    }
}

/// Writes the two directions between the reasons of the wire and those of the domain, which have the same names.
macro_rules! reasons {
    ($($reason:ident)*) => {
        fn reason(wire: v1::Reason) -> Option<Reason> {
            match wire {
                v1::Reason::Unspecified => None,
                $(v1::Reason::$reason => Some(Reason::$reason),)*
            }
        }

        impl From<Reason> for v1::Reason {
            fn from(reason: Reason) -> Self {
                match reason {
                    $(Reason::$reason => Self::$reason,)*
                }
            }
        }
    };
}

reasons! {
    AgentDisconnected AgentDraining AgentReregistered AgentRemoved AgentRemovedByOperator AgentRestarted AgentUnknown
    CommandExecutorFailed ContainerLaunchFailed ContainerLimitation ContainerLimitationDisk ContainerLimitationMemory
    ContainerPreempted ExecutorRegistrationTimeout ExecutorReregistrationTimeout ExecutorTerminated FetchFailed
    FrameworkRemoved GcError InvalidFrameworkId InvalidOffers MaxCompletionTimeReached Reconciliation ResourcesUnknown
    TaskCheckStatusUpdated TaskGroupInvalid TaskHealthCheckStatusUpdated TaskInvalid TaskKilledDuringLaunch
    TaskUnauthorized TaskUnknown
}

impl From<TaskStatus> for v1::TaskStatus {
    fn from(mut status: TaskStatus) -> Self {
        let image = status.image().map(Into::into);
        status.set_image(None);
        let machine_fault = status.machine_fault().as_ref().map(Into::into);
        status.set_machine_fault(None);
        Self {
            image,
            machine_fault,
            permission_error: status.take_permission_error(),
            output: status.take_output().map(|output| v1::TaskOutput {
                stdout: output.stdout,
                stderr: output.stderr,
                has_files: output.has_files,
            }),
            usage: status.usage().map(usage_to_wire),
            node_failure: status.node_failure().unwrap_or_default().to_owned(),
            task_id: status.task.to_string(),
            state: v1::TaskState::from(status.state).into(),
            sequence: status.sequence,
            source: v1::Source::from(status.source).into(),
            reason: status.reason.map_or(v1::Reason::Unspecified, v1::Reason::from).into(),
            message: status.message,
            agent_id: or_empty(status.agent),
            executor_id: or_empty(status.executor),
            timestamp_ms: status.timestamp.0,
            healthy: status.healthy,
            exit_code: status.exit_code,
            signal: status.signal,
            container: status.container.map(|container| v1::ContainerStatus {
                container_id: container.container_id,
                pid: container.pid,
                ip_address: container.ip_address,
            }),
            unreachable_since_ms: status.unreachable_since.map(|since| since.0),
            data: status.data,
            labels: status.labels,
        }
    }
}

impl From<&TaskStatus> for v1::TaskStatus {
    fn from(status: &TaskStatus) -> Self {
        status.clone().into()
    }
}
