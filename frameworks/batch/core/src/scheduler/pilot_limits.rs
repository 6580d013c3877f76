//! The jobs that a pilot cannot run. Its agent has no root, so all its tasks run as the person who started it.

use crate::Spec;
use access::{NOBODY, OWNER};
use proto_types::{AgentInfo, attributes::DOCKER_ENGINE};

/// The attribute with the Unix user of a pilot's agent.
pub const USER_ATTRIBUTE: &str = "pilot_user";

/// The attribute with the one owner whose jobs a pilot runs, if they would get a Unix id of their own elsewhere.
pub const OWNER_ATTRIBUTE: &str = "pilot_owner";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Misfit {
    Container,
    OtherUser,
    OtherOwner,
}

impl Spec {
    /// The description as that of a job with this owner.
    pub(crate) fn owned_by(self, owner: &str) -> Self {
        Self { id_owner: (self.run_as.as_deref() == Some(OWNER)).then(|| owner.to_owned()), ..self }
    }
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
