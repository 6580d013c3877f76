//! The jobs that a pilot cannot run. Its agent has no root, so all its tasks run as the person who started it.

use access::{NOBODY, OWNER};
use batch_api::{
    Spec,
    pilots::{OWNER_ATTRIBUTE, USER_ATTRIBUTE},
};
use proto_types::{AgentInfo, attributes::DOCKER_ENGINE};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Misfit {
    Container,
    OtherUser,
    OtherOwner,
}

/// Whether an agent is a pilot whose command may submit further ones for this job. Only that command knows how many
/// pilots it can get, and how large they can be.
pub(crate) fn may_bring_more(spec: &Spec, agent: &AgentInfo) -> bool {
    agent.attributes.named(USER_ATTRIBUTE).next().is_some()
        && spec.time_limit_seconds.is_some()
        && misfit(spec, agent).is_none()
        && spec.constraints.iter().all(|constraint| constraint.admits(agent))
}

/// Why a job would fail on an agent. None for agents that are not pilots.
pub(super) fn misfit(spec: &Spec, agent: &AgentInfo) -> Option<Misfit> {
    let attribute = |name| agent.attributes.named(name).next().map(ToString::to_string);
    let user = attribute(USER_ATTRIBUTE)?;
    if spec.docker.is_some() {
        return attribute(DOCKER_ENGINE).is_none().then_some(Misfit::Container);
    }
    match spec.run_as.as_deref().filter(|_| user != "root")? {
        OWNER => {
            let owner = attribute(OWNER_ATTRIBUTE)?;
            let wanted = spec.id_owner.as_ref()?;
            (owner != *wanted).then_some(Misfit::OtherOwner)
        }
        wanted => (wanted != user && wanted != NOBODY).then_some(Misfit::OtherUser),
    }
}
