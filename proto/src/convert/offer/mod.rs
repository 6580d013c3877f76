//! Offers and filters.

pub(crate) mod constraints;
pub(crate) mod demand;
pub(crate) mod details;
pub(crate) mod verdict;

use super::{
    Invalid,
    agent::{agent_info, agent_info_to_wire, drain::unavailability},
    field_path::{FieldPath, optional, required},
    readable,
    resources::{bag, resources_to_wire},
    text::{framework_id, id, millis, role, to_millis},
};
use crate::v1;
use proto_types::{
    Filters, Offer, Resource, ResourceName, Resources,
    offer::REFUSE_MAX,
    resources::{Kind, Value},
};
use std::sync::Arc;

readable! { v1::Offer => Offer: offer; }

pub(crate) fn offer(wire: v1::Offer, at: &FieldPath<'_>) -> Result<Offer, Invalid> {
    let agent = required(wire.agent, &at.field("agent"))?;
    Ok(Offer {
        id: id(&wire.id, &at.field("id"))?,
        framework: framework_id(&wire.framework_id, at)?,
        role: role(&wire.role, &at.field("role"))?,
        agent: id(&wire.agent_id, &at.field("agent_id"))?,
        agent_info: Arc::new(agent_info(agent, &at.field("agent"))?),
        resources: bag(wire.resources, &at.field("resources"))?,
        unavailability: optional(wire.unavailability, &at.field("unavailability"), unavailability)?,
    })
}

/// Absent filters are the default ones; a refusal longer than the longest is cut to it.
pub(crate) fn filters(wire: Option<v1::Filters>) -> Filters {
    let given = wire.and_then(|filters| filters.refuse_ms);
    given.map_or_else(Filters::default, |refuse| Filters { refuse: millis(refuse).min(REFUSE_MAX) })
}

impl From<Filters> for v1::Filters {
    fn from(filters: Filters) -> Self {
        Self { refuse_ms: Some(to_millis(filters.refuse)) }
    }
}

impl From<&Offer> for v1::Offer {
    fn from(offer: &Offer) -> Self {
        Self {
            id: offer.id.to_string(),
            framework_id: offer.framework.to_string(),
            role: offer.role.to_string(),
            agent_id: offer.agent.to_string(),
            agent: Some(agent_info_to_wire(&offer.agent_info, &totals(offer))),
            resources: resources_to_wire(&offer.resources),
            unavailability: offer.unavailability.map(Into::into),
            ..Self::default()
        }
    }
}

/// What a scheduler must know to tell whether its tasks could ever run on the agent.
fn totals(offer: &Offer) -> Resources {
    let is_sent = |one: &&Resource| matches!(one.value, Value::Scalar(_)) || one.kind.name == ResourceName::Ports;
    let plain = |one: &Resource| Resource { kind: Kind::plain(one.kind.name.clone()), value: one.value.clone() };
    // A scheduler that wants the whole agent would wait for ever for the GPUs of another role.
    let is_usable = |one: &&Resource| one.kind.name != ResourceName::Gpus || one.kind.usable_by(&offer.role);
    offer.agent_info.resources.iter().filter(is_sent).filter(is_usable).map(plain).collect()
}
