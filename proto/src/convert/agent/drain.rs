//! Converts drains, drain policies and maintenance windows.

use super::{agent_info, agent_info_to_wire};
use crate::{
    convert::{
        Invalid,
        field_path::{FieldPath, optional, required},
        readable,
        text::{id, millis, to_millis},
    },
    v1,
};
use proto_types::{
    agent::{Drain, Unavailability},
    drain::{AgentNotice, DrainPolicy},
    time::Wall,
};
use std::sync::Arc;

readable! { v1::Unavailability => Unavailability: unavailability; }

/// What an operator plans, from the field of this name.
///
/// # Errors
/// What is wrong or missing.
pub fn unavailability_from_wire(
    wire: Option<v1::Unavailability>,
    field: &'static str,
) -> Result<Unavailability, Invalid> {
    let at = FieldPath::root();
    let at = at.field(field);
    unavailability(required(wire, &at)?, &at)
}

pub(crate) fn unavailability(wire: v1::Unavailability, at: &FieldPath<'_>) -> Result<Unavailability, Invalid> {
    if wire.end_ms.is_some_and(|end| end <= wire.start_ms) {
        return Err(at.field("end_ms").invalid("must be later than start_ms"));
    }
    Ok(Unavailability { start: Wall(wire.start_ms), end: wire.end_ms.map(Wall) })
}

impl From<Unavailability> for v1::Unavailability {
    fn from(unavailability: Unavailability) -> Self {
        Self { start_ms: unavailability.start.0, end_ms: unavailability.end.map(|end| end.0) }
    }
}

pub(crate) fn drain(wire: v1::AgentDrain) -> Drain {
    let mut drain = Drain::default();
    drain.max_grace = wire.max_grace_ms.map(millis);
    drain.deadline = wire.deadline_ms.map(Wall);
    drain.mark_gone = wire.mark_gone;
    drain.maintenance = wire.maintenance;
    drain.let_jobs_finish = wire.let_jobs_finish;
    drain
}

impl From<Drain> for v1::AgentDrain {
    fn from(drain: Drain) -> Self {
        Self {
            max_grace_ms: drain.max_grace.map(to_millis),
            deadline_ms: drain.deadline.map(|deadline| deadline.0),
            mark_gone: drain.mark_gone,
            maintenance: drain.maintenance,
            let_jobs_finish: drain.let_jobs_finish,
        }
    }
}

/// A policy that only a later release knows counts as none, as it does for masters that know no policies.
pub(crate) fn drain_policy(number: i32) -> DrainPolicy {
    match v1::DrainPolicy::try_from(number) {
        Ok(v1::DrainPolicy::MoveTasks) => DrainPolicy::MoveTasks,
        Ok(v1::DrainPolicy::FinishJobs) => DrainPolicy::FinishJobs,
        Ok(v1::DrainPolicy::Unspecified) | Err(_) => DrainPolicy::StopTasks,
    }
}

impl From<DrainPolicy> for v1::DrainPolicy {
    fn from(policy: DrainPolicy) -> Self {
        match policy {
            DrainPolicy::MoveTasks => Self::MoveTasks,
            DrainPolicy::FinishJobs => Self::FinishJobs,
            _ => Self::Unspecified,
        }
    }
}

pub(crate) fn agent_notice(wire: v1::AgentNotice, at: &FieldPath<'_>) -> Result<AgentNotice, Invalid> {
    Ok(AgentNotice::new(
        id(&wire.agent_id, &at.field("agent_id"))?,
        Arc::new(agent_info(required(wire.agent, &at.field("agent"))?, &at.field("agent"))?),
        wire.drain.map(drain),
        optional(wire.unavailability, &at.field("unavailability"), unavailability)?,
    ))
}

impl From<&AgentNotice> for v1::AgentNotice {
    fn from(notice: &AgentNotice) -> Self {
        Self {
            agent_id: notice.agent.to_string(),
            agent: Some(agent_info_to_wire(&notice.agent_info, &notice.agent_info.resources)),
            drain: notice.drain.map(Into::into),
            unavailability: notice.unavailability.map(Into::into),
        }
    }
}
