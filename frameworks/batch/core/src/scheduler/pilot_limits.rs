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
