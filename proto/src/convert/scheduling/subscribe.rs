//! How a scheduler's event stream is opened.

use crate::{
    convert::{
        Invalid,
        agent::drain::drain_policy,
        field_path::{FieldPath, required},
        framework::own_framework_info,
        offer::constraints::by_role,
        readable,
        text::{self, id, optional_id, or_empty},
    },
    v1,
};
use proto_types::{
    Role,
    constraints::OfferConstraints,
    framework::NAMED_FAILOVER_TIMEOUT_DEFAULT,
    scheduling::{CREDIT_MAX, Credit, Resume, Subscribe, Wants},
};
use std::collections::BTreeMap;

readable! { v1::SubscribeRequest => Subscribe: subscribe; }

fn subscribe(wire: v1::SubscribeRequest, at: &FieldPath<'_>) -> Result<Subscribe, Invalid> {
    let described = required(wire.framework, &at.field("framework"))?;
    let has_timeout = described.failover_timeout_ms.is_some();
    let mut framework = own_framework_info(described, &at.field("framework"))?;
    if wire.by_name && !has_timeout {
        framework.failover_timeout = NAMED_FAILOVER_TIMEOUT_DEFAULT;
    }
    let resume = wire.resume.map(|wire| resume(&wire, &at.field("resume"))).transpose()?;
    Ok(Subscribe {
        wants: wants(wire.suppressed_roles, wire.offer_constraints, wire.credit, &framework.roles, at)?,
        framework,
        incarnation: wire.incarnation,
        scheduler: optional_id(&wire.scheduler_id, &at.field("scheduler_id"))?,
        cluster: optional_id(&wire.cluster_id, &at.field("cluster_id"))?,
        resume,
        small_offers: wire.small_offers,
        skips_reservations: wire.skips_reservations,
        by_name: wire.by_name,
        state_version: wire.state_version,
        drain_policy: drain_policy(wire.drain_policy),
    })
}

fn resume(wire: &v1::Resume, at: &FieldPath<'_>) -> Result<Resume, Invalid> {
    Ok(Resume { session: id(&wire.session_id, &at.field("session_id"))?, after_event: wire.after_event })
}

/// What a framework with these roles wants; `at` is the message that has the fields.
pub(super) fn wants(
    suppressed: Vec<String>,
    constraints: BTreeMap<String, v1::OfferConstraints>,
    credit: Option<v1::Credit>,
    roles: &[Role],
    at: &FieldPath<'_>,
) -> Result<Wants, Invalid> {
    let suppressed = text::roles(suppressed, &at.field("suppressed_roles"))?;
    if let Some(index) = suppressed.iter().position(|role| !roles.contains(role)) {
        let message = format_args!("the framework does not have the role {}", suppressed[index]).to_string();
        return Err(at.field("suppressed_roles").index(index).invalid(message));
    }
    let constraints = by_role(constraints, roles, &at.field("offer_constraints"))?;
    let credit = credit.map_or_else(Credit::default, |wire| Credit {
        offers: credit_or_most(wire.offers),
        updates: credit_or_most(wire.updates),
    });
    Ok(Wants { suppressed, constraints, credit })
}

const fn credit_or_most(credit: u32) -> u32 {
    if credit == 0 || credit > CREDIT_MAX { CREDIT_MAX } else { credit }
}

pub(super) fn constraints_to_wire(
    constraints: BTreeMap<Role, OfferConstraints>,
) -> BTreeMap<String, v1::OfferConstraints> {
    constraints.into_iter().map(|(role, constraints)| (role.to_string(), constraints.into())).collect()
}

impl From<Subscribe> for v1::SubscribeRequest {
    fn from(subscribe: Subscribe) -> Self {
        Self {
            framework: Some((&subscribe.framework).into()),
            incarnation: subscribe.incarnation,
            cluster_id: or_empty(subscribe.cluster),
            suppressed_roles: text::texts(subscribe.wants.suppressed),
            offer_constraints: constraints_to_wire(subscribe.wants.constraints),
            credit: Some(subscribe.wants.credit.into()),
            resume: subscribe
                .resume
                .map(|resume| v1::Resume { session_id: resume.session.to_string(), after_event: resume.after_event }),
            scheduler_id: or_empty(subscribe.scheduler),
            small_offers: subscribe.small_offers,
            skips_reservations: subscribe.skips_reservations,
            by_name: subscribe.by_name,
            state_version: subscribe.state_version,
            drain_policy: v1::DrainPolicy::from(subscribe.drain_policy).into(),
        }
    }
}

impl From<Credit> for v1::Credit {
    fn from(credit: Credit) -> Self {
        Self { offers: credit.offers, updates: credit.updates }
    }
}
