//! What a master stores.

use super::{
    Invalid,
    agent::{agent_info, drain, reservation::reservation_info},
    field_path::{FieldPath, list, required},
    framework::framework_info,
    readable,
    resources::{bounds, limits_to_wire, quantities, quantities_to_wire},
    scheduling::stored_state::{changes, changes_to_wire},
    text::{self, framework_id, id, ids, millis, optional_id, or_empty, role, texts, to_millis},
};
use crate::storage::v1::{self, registry_change::Change};
use proto_types::{
    AgentId, Epoch,
    registry::{Fact, RegistryChange},
    server::{ServerChange, ServerKey, ServerState},
    time::Wall,
};
use std::sync::Arc;

readable! { v1::RegistryChange => RegistryChange: registry_change; }

pub(crate) fn registry_change(wire: v1::RegistryChange, at: &FieldPath<'_>) -> Result<RegistryChange, Invalid> {
    let at = &at.stored();
    let principal = text::principal(&wire.principal, &at.field("principal"))?;
    let fact = match (wire.server_changed, wire.framework_handed_over, wire.agent_generation_seen) {
        (Some(server), _, _) => Fact::ServerChanged(Box::new(server_change(server, &at.field("server_changed"))?)),
        (_, Some(framework), _) => {
            Fact::FrameworkHandedOver { framework: id(&framework, &at.field("framework_handed_over"))? }
        }
        (_, _, Some(seen)) => Fact::AgentGenerationSeen {
            agent: agent_id(&seen.agent_id, &at.field("agent_generation_seen"))?,
            generation: seen.generation,
        },
        (None, None, None) => fact(required(wire.change, &at.field("change"))?, at)?,
    };
    Ok(RegistryChange { principal, fact })
}

fn server_change(wire: v1::ServerChanged, at: &FieldPath<'_>) -> Result<ServerChange, Invalid> {
    let v1::ServerChanged { role, address, principal, machine, state } = wire;
    let read = |state: v1::ServerState| {
        let v1::ServerState { id, url, version, framework_id, is_standby, silent_since_ms } = state;
        let framework = optional_id(&framework_id, &at.field("state").field("framework_id"))?;
        Ok::<_, Invalid>(ServerState {
            id,
            url,
            version,
            framework,
            is_standby,
            silent_since: silent_since_ms.map(Wall),
        })
    };
    Ok((ServerKey { role, address, principal, machine }, state.map(read).transpose()?))
}

fn server_change_to_wire((key, state): ServerChange) -> v1::ServerChanged {
    let ServerKey { role, address, principal, machine } = key;
    let state = state.map(|ServerState { id, url, version, framework, is_standby, silent_since }| v1::ServerState {
        id,
        url,
        version,
        framework_id: or_empty(framework),
        is_standby,
        silent_since_ms: silent_since.map(|since| since.0),
    });
    v1::ServerChanged { role, address, principal, machine, state }
}

fn fact(wire: Change, at: &FieldPath<'_>) -> Result<Fact, Invalid> {
    Ok(match wire {
        Change::ClusterAdopted(wire) => Fact::ClusterAdopted { above: Epoch(wire.above) },
        Change::AgentAdmitted(wire) => {
            let at = at.field("agent_admitted");
            let info = agent_info(required(wire.info, &at.field("info"))?, &at.field("info"))?;
            Fact::AgentAdmitted { agent: agent_id(&wire.agent_id, &at)?, info: Arc::new(info) }
        }
        Change::AgentMarkedUnreachable(wire) => Fact::AgentMarkedUnreachable {
            agent: agent_id(&wire.agent_id, &at.field("agent_marked_unreachable"))?,
            since: Wall(wire.since_ms),
        },
        Change::AgentMarkedReachable(wire) => {
            Fact::AgentMarkedReachable { agent: agent_id(&wire.agent_id, &at.field("agent_marked_reachable"))? }
        }
        Change::AgentMarkedGone(wire) => Fact::AgentMarkedGone {
            agent: agent_id(&wire.agent_id, &at.field("agent_marked_gone"))?,
            since: Wall(wire.since_ms),
            timed_out: wire.timed_out,
        },
        Change::AgentForgotten(wire) => {
            Fact::AgentForgotten { agent: agent_id(&wire.agent_id, &at.field("agent_forgotten"))? }
        }
        Change::AgentDeactivated(wire) => {
            Fact::AgentDeactivated { agent: agent_id(&wire.agent_id, &at.field("agent_deactivated"))? }
        }
        Change::AgentReactivated(wire) => {
            Fact::AgentReactivated { agent: agent_id(&wire.agent_id, &at.field("agent_reactivated"))? }
        }
        Change::AgentDrainBegun(wire) => {
            let at = at.field("agent_drain_begun");
            let drain = drain::drain(required(wire.drain, &at.field("drain"))?);
            Fact::AgentDrainBegun { agent: agent_id(&wire.agent_id, &at)?, drain }
        }
        Change::AgentDrained(wire) => {
            Fact::AgentDrained { agent: agent_id(&wire.agent_id, &at.field("agent_drained"))? }
        }
        Change::AgentMaintenanceScheduled(wire) => {
            let at = at.field("agent_maintenance_scheduled");
            let field = at.field("unavailability");
            let unavailability = drain::unavailability(required(wire.unavailability, &field)?, &field)?;
            Fact::AgentMaintenanceScheduled { agent: agent_id(&wire.agent_id, &at)?, unavailability }
        }
        Change::AgentMaintenanceEnded(wire) => {
            Fact::AgentMaintenanceEnded { agent: agent_id(&wire.agent_id, &at.field("agent_maintenance_ended"))? }
        }
        Change::AgentReserved(wire) => {
            let at = at.field("agent_reserved");
            let reservation = reservation_info(wire.reservation, &at.field("reservation"))?;
            let agent = agent_id(&wire.agent_id, &at)?;
            let by_scheduler = wire.by_scheduler;
            let framework = optional_id(&wire.framework_id, &at.field("framework_id"))?;
            Fact::AgentReserved { agent, reservation: Arc::new(reservation), by_scheduler, framework }
        }
        Change::AgentUnreserved(wire) => {
            let at = at.field("agent_unreserved");
            let reservation = id(&wire.reservation_id, &at.field("reservation_id"))?;
            Fact::AgentUnreserved { agent: agent_id(&wire.agent_id, &at)?, reservation }
        }
        Change::AgentVolumesDiscarded(wire) => {
            let at = at.field("agent_volumes_discarded");
            let volumes = ids(wire.volume_ids, &at.field("volume_ids"))?;
            Fact::AgentVolumesDiscarded { agent: agent_id(&wire.agent_id, &at)?, volumes }
        }
        Change::AgentVolumesWiped(wire) => {
            let at = at.field("agent_volumes_wiped");
            let volumes = ids(wire.volume_ids, &at.field("volume_ids"))?;
            Fact::AgentVolumesWiped { agent: agent_id(&wire.agent_id, &at)?, volumes }
        }
        Change::FrameworkRegistered(wire) => framework_registered(wire, &at.field("framework_registered"))?,
        Change::FrameworkNamed(wire) => {
            let at = at.field("framework_named");
            let scheduler = optional_id(&wire.scheduler_id, &at.field("scheduler_id"))?;
            Fact::FrameworkNamed { framework: framework_id(&wire.framework_id, &at)?, scheduler }
        }
        Change::StateWritten(wire) => {
            let at = at.field("state_written");
            let changes = changes(wire.changes, &at.field("changes"))?;
            Fact::StateWritten { framework: framework_id(&wire.framework_id, &at)?, version: wire.version, changes }
        }
        Change::FrameworkDisconnected(wire) => Fact::FrameworkDisconnected {
            framework: framework_id(&wire.framework_id, &at.field("framework_disconnected"))?,
            remaining: millis(wire.remaining_ms),
        },
        Change::FrameworkConnected(wire) => {
            Fact::FrameworkConnected { framework: framework_id(&wire.framework_id, &at.field("framework_connected"))? }
        }
        Change::FrameworkRemoved(wire) => {
            Fact::FrameworkRemoved { framework: framework_id(&wire.framework_id, &at.field("framework_removed"))? }
        }
        Change::AccessChanged(wire) => Fact::AccessChanged { key: wire.key, sealed: wire.sealed.map(Into::into) },
        Change::RoleUpdated(wire) => {
            let at = at.field("role_updated");
            Fact::RoleUpdated {
                role: role(&wire.role, &at.field("role"))?,
                weight_milli: wire.weight_milli,
                limit: bounds(wire.limit, &at.field("limit"))?,
                guarantee: quantities(wire.guarantee, &at.field("guarantee"))?,
                reclaimable: wire.reclaimable_ms.map(millis),
            }
        }
    })
}

/// The field `agent_id` of `at`.
fn agent_id(text: &str, at: &FieldPath<'_>) -> Result<AgentId, Invalid> {
    id(text, &at.field("agent_id"))
}

fn framework_registered(wire: v1::FrameworkRegistered, at: &FieldPath<'_>) -> Result<Fact, Invalid> {
    let info = framework_info(required(wire.info, &at.field("info"))?, &at.field("info"))?;
    if info.id.is_none() {
        return Err(at.field("info").field("id").missing());
    }
    let registered = Wall(wire.registered_ms);
    let drain_policy = drain::drain_policy(wire.drain_policy);
    let periods = list(wire.periods, &at.field("periods"), super::offer::demand::demand)?;
    Ok(Fact::FrameworkRegistered {
        info: Arc::new(info),
        incarnation: wire.incarnation,
        registered,
        drain_policy,
        periods,
    })
}

impl From<&RegistryChange> for v1::RegistryChange {
    fn from(change: &RegistryChange) -> Self {
        let server_changed = match &change.fact {
            Fact::ServerChanged(server) => Some(server_change_to_wire(ServerChange::clone(server))),
            _ => None,
        };
        let framework_handed_over = match &change.fact {
            Fact::FrameworkHandedOver { framework } => Some(framework.to_string()),
            _ => None,
        };
        let agent_generation_seen = match &change.fact {
            Fact::AgentGenerationSeen { agent, generation } => {
                Some(v1::AgentGenerationSeen { agent_id: agent.to_string(), generation: *generation })
            }
            _ => None,
        };
        Self {
            principal: change.principal.to_string(),
            change: Some((&change.fact).into()),
            server_changed,
            framework_handed_over,
            agent_generation_seen,
        }
    }
}

impl From<&Fact> for Change {
    fn from(fact: &Fact) -> Self {
        match fact {
            Fact::AgentAdmitted { agent, info } => {
                Self::AgentAdmitted(v1::AgentAdmitted { agent_id: agent.to_string(), info: Some((&**info).into()) })
            }
            Fact::AgentMarkedUnreachable { agent, since } => Self::AgentMarkedUnreachable(v1::AgentMarkedUnreachable {
                agent_id: agent.to_string(),
                since_ms: since.0,
            }),
            Fact::AgentMarkedReachable { agent } => {
                Self::AgentMarkedReachable(v1::AgentMarkedReachable { agent_id: agent.to_string() })
            }
            Fact::AgentMarkedGone { agent, since, timed_out } => Self::AgentMarkedGone(v1::AgentMarkedGone {
                agent_id: agent.to_string(),
                since_ms: since.0,
                timed_out: *timed_out,
            }),
            Fact::ClusterAdopted { above } => Self::ClusterAdopted(v1::ClusterAdopted { above: above.0 }),
            Fact::AgentForgotten { agent } => Self::AgentForgotten(v1::AgentForgotten { agent_id: agent.to_string() }),
            Fact::AgentDeactivated { agent } => {
                Self::AgentDeactivated(v1::AgentDeactivated { agent_id: agent.to_string() })
            }
            Fact::AgentReactivated { agent } => {
                Self::AgentReactivated(v1::AgentReactivated { agent_id: agent.to_string() })
            }
            Fact::AgentDrainBegun { agent, drain } => {
                Self::AgentDrainBegun(v1::AgentDrainBegun { agent_id: agent.to_string(), drain: Some((*drain).into()) })
            }
            Fact::AgentDrained { agent } => Self::AgentDrained(v1::AgentDrained { agent_id: agent.to_string() }),
            Fact::AgentMaintenanceScheduled { agent, unavailability } => {
                Self::AgentMaintenanceScheduled(v1::AgentMaintenanceScheduled {
                    agent_id: agent.to_string(),
                    unavailability: Some((*unavailability).into()),
                })
            }
            Fact::AgentMaintenanceEnded { agent } => {
                Self::AgentMaintenanceEnded(v1::AgentMaintenanceEnded { agent_id: agent.to_string() })
            }
            Fact::AgentReserved { agent, reservation, by_scheduler, framework } => {
                Self::AgentReserved(v1::AgentReserved {
                    agent_id: agent.to_string(),
                    reservation: Some((&**reservation).into()),
                    by_scheduler: *by_scheduler,
                    framework_id: or_empty(framework.as_ref()),
                })
            }
            Fact::AgentUnreserved { agent, reservation } => Self::AgentUnreserved(v1::AgentUnreserved {
                agent_id: agent.to_string(),
                reservation_id: reservation.to_string(),
            }),
            Fact::AgentVolumesDiscarded { agent, volumes } => Self::AgentVolumesDiscarded(v1::AgentVolumesDiscarded {
                agent_id: agent.to_string(),
                volume_ids: texts(volumes),
            }),
            Fact::AgentVolumesWiped { agent, volumes } => Self::AgentVolumesWiped(v1::AgentVolumesWiped {
                agent_id: agent.to_string(),
                volume_ids: texts(volumes),
            }),
            Fact::FrameworkRegistered { info, incarnation, registered, drain_policy, periods } => {
                Self::FrameworkRegistered(v1::FrameworkRegistered {
                    info: Some((&**info).into()),
                    incarnation: *incarnation,
                    registered_ms: registered.0,
                    drain_policy: crate::v1::DrainPolicy::from(*drain_policy).into(),
                    periods: periods.iter().map(Into::into).collect(),
                })
            }
            Fact::FrameworkNamed { framework, scheduler } => Self::FrameworkNamed(v1::FrameworkNamed {
                framework_id: framework.to_string(),
                scheduler_id: or_empty(scheduler.as_ref()),
            }),
            Fact::StateWritten { framework, version, changes } => Self::StateWritten(v1::StateWritten {
                framework_id: framework.to_string(),
                version: *version,
                changes: changes_to_wire(changes),
            }),
            Fact::FrameworkDisconnected { framework, remaining } => {
                Self::FrameworkDisconnected(v1::FrameworkDisconnected {
                    framework_id: framework.to_string(),
                    remaining_ms: to_millis(*remaining),
                })
            }
            Fact::FrameworkConnected { framework } => {
                Self::FrameworkConnected(v1::FrameworkConnected { framework_id: framework.to_string() })
            }
            Fact::FrameworkRemoved { framework } => {
                Self::FrameworkRemoved(v1::FrameworkRemoved { framework_id: framework.to_string() })
            }
            // A placeholder for earlier versions, which ignore it because no framework has this id.
            Fact::ServerChanged(_) | Fact::FrameworkHandedOver { .. } | Fact::AgentGenerationSeen { .. } => {
                Self::FrameworkConnected(v1::FrameworkConnected { framework_id: "none".to_owned() })
            }
            Fact::AccessChanged { key, sealed } => {
                Self::AccessChanged(v1::AccessChanged { key: key.clone(), sealed: sealed.as_deref().map(Into::into) })
            }
            Fact::RoleUpdated { role, weight_milli, limit, guarantee, reclaimable } => {
                Self::RoleUpdated(v1::RoleUpdated {
                    role: role.to_string(),
                    weight_milli: *weight_milli,
                    limit: limits_to_wire(limit),
                    guarantee: quantities_to_wire(guarantee),
                    reclaimable_ms: reclaimable.map(to_millis),
                })
            }
        }
    }
}
