//! Decides what a registry holds after the restore of a backup.

use proto_types::{
    AgentId, FrameworkId, Principal,
    registry::{Fact, RegistryChange},
    time::Wall,
};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug)]
pub struct RestoredRegistry {
    /// The entries of the restored registry. The caller must append [`Fact::ClusterAdopted`] after these entries, so
    /// that the master accepts agents and frameworks that are newer than the backup.
    pub changes: Vec<RegistryChange>,
    /// The agents that are restored as deactivated, because they were draining, in maintenance or deactivated.
    pub deactivated: BTreeSet<AgentId>,
    /// The services that got a new framework id after the backup was made. This maps the new id to the service's name.
    pub later_ids: BTreeMap<FrameworkId, String>,
    /// The new ids of services such as marathon-lite, by their ids in the backup. A service gets a new framework id if
    /// it subscribes again after a teardown.
    pub successors: BTreeMap<FrameworkId, FrameworkId>,
}

impl RestoredRegistry {
    /// Combines a backup with `present`, which is the content of the log before the restore.
    #[must_use]
    pub fn new(backup: Vec<RegistryChange>, present: &[RegistryChange], now: Wall) -> Self {
        let (mut changes, mut deactivated) = without_deadlines(backup, now);
        // An agent that was taken out of service after the backup stays deactivated, because somebody may
        // be working on its machine.
        for agent in &out_of_service(present, now) - &out_of_service(&changes, now) {
            let Some(admitted) = admission(present, &agent) else { continue };
            if admission(&changes, &agent).is_none() {
                changes.push(admitted.clone());
            }
            deactivated.insert(agent.clone());
            changes.push(RegistryChange { principal: Principal::anonymous(), fact: Fact::AgentDeactivated { agent } });
        }
        // The present list of servers replaces the backup's list, because a restore does not change which servers run.
        // A new, empty log has no list of servers, so the backup's list stays in that case.
        let is_of_server = |change: &RegistryChange| matches!(change.fact, Fact::ServerChanged(_));
        if present.iter().any(is_of_server) {
            changes.retain(|change| !is_of_server(change));
            changes.extend(present.iter().filter(|change| is_of_server(change)).cloned());
        }
        let later = later_frameworks(&changes, present);
        let later_ids = later.iter().filter_map(service_of).collect();
        let successors = successors(&changes, present, &later_ids);
        changes.extend(later);
        let removals = successors.keys().map(|id| Fact::FrameworkRemoved { framework: id.clone() });
        changes.extend(removals.map(|fact| RegistryChange { principal: Principal::anonymous(), fact }));
        Self { changes, deactivated, later_ids, successors }
    }
}

/// Returns the agents that are deactivated, draining, drained or in maintenance after these changes.
fn out_of_service(changes: &[RegistryChange], now: Wall) -> BTreeSet<AgentId> {
    let mut agents = BTreeSet::new();
    let mut in_maintenance = BTreeSet::new();
    for change in changes {
        match &change.fact {
            Fact::AgentDrainBegun { agent, drain } if drain.maintenance => in_maintenance.insert(agent.clone()),
            Fact::AgentMaintenanceScheduled { agent, unavailability }
                if unavailability.start <= now && unavailability.end.is_none_or(|end| end > now) =>
            {
                in_maintenance.insert(agent.clone())
            }
            Fact::AgentMaintenanceScheduled { agent, .. } | Fact::AgentMaintenanceEnded { agent } => {
                in_maintenance.remove(agent)
            }
            Fact::AgentDeactivated { agent } | Fact::AgentDrainBegun { agent, .. } => agents.insert(agent.clone()),
            Fact::AgentReactivated { agent } => agents.remove(agent) | in_maintenance.remove(agent),
            _ => continue,
        };
    }
    &agents | &in_maintenance
}

/// Returns the change that last admitted an agent, unless the agent has been marked as gone or forgotten since.
fn admission<'a>(changes: &'a [RegistryChange], id: &AgentId) -> Option<&'a RegistryChange> {
    let mut admission = None;
    for change in changes {
        match &change.fact {
            Fact::AgentAdmitted { agent, .. } if agent == id => admission = Some(change),
            Fact::AgentMarkedGone { agent, .. } | Fact::AgentForgotten { agent } if agent == id => admission = None,
            _ => {}
        }
    }
    admission
}

fn registered(change: &RegistryChange) -> Option<FrameworkId> {
    let Fact::FrameworkRegistered { info, .. } = &change.fact else { return None };
    info.id.clone()
}

fn removed(change: &RegistryChange) -> Option<FrameworkId> {
    let Fact::FrameworkRemoved { framework } = &change.fact else { return None };
    Some(framework.clone())
}

/// Returns the framework's id and name, if this change registers a service such as the batch framework.
fn service_of(change: &RegistryChange) -> Option<(FrameworkId, String)> {
    let Fact::FrameworkRegistered { info, .. } = &change.fact else { return None };
    Some((info.id.clone().filter(|_| change.principal.is_service())?, info.name.clone()))
}

/// Returns the log entries in `present` about frameworks that were registered after the backup was made.
///
/// This covers the frameworks of users. It also covers each service that is in the backup, but has a new framework id
/// by now.
///
/// The restore must keep these entries, because the frameworks' tasks keep running. The agents will report those tasks,
/// but they cannot report a framework's owner, lasting name or stored state.
fn later_frameworks(backup: &[RegistryChange], present: &[RegistryChange]) -> Vec<RegistryChange> {
    let removed = backup.iter().chain(present).filter_map(removed);
    let settled: BTreeSet<_> = backup.iter().filter_map(registered).chain(removed).collect();
    let services: BTreeSet<_> = backup.iter().filter_map(service_of).map(|(_, name)| name).collect();
    let is_later = |change: &&RegistryChange| {
        (change.principal.user().is_some() || service_of(change).is_some_and(|(_, name)| services.contains(&name)))
            && registered(change).is_some_and(|id| !settled.contains(&id))
    };
    let later: BTreeSet<_> = present.iter().filter(is_later).filter_map(registered).collect();
    // An owner can have only one framework with each lasting name. If a newer framework has the same name as a
    // framework in the backup, the framework in the backup keeps the name.
    let taken: BTreeSet<_> = lasting_names(backup).into_values().collect();
    let names = lasting_names(present);
    let is_kept = |change: &&RegistryChange| match &change.fact {
        Fact::FrameworkRegistered { info, .. } => info.id.as_ref().is_some_and(|id| later.contains(id)),
        Fact::FrameworkHandedOver { framework } => later.contains(framework),
        Fact::FrameworkNamed { framework, .. } | Fact::StateWritten { framework, .. } => {
            later.contains(framework) && names.get(framework).is_some_and(|name| !taken.contains(name))
        }
        _ => false,
    };
    present.iter().filter(is_kept).cloned().collect()
}

/// Returns the user and the name of each named framework. The user is `None` for a service or an anonymous owner.
fn lasting_names(changes: &[RegistryChange]) -> BTreeMap<FrameworkId, (Option<&str>, &str)> {
    let mut names = BTreeMap::new();
    let mut named = BTreeSet::new();
    for change in changes {
        match &change.fact {
            Fact::FrameworkRegistered { info, .. } => {
                names.extend(info.id.clone().map(|id| (id, (change.principal.user(), info.name.as_str()))));
            }
            Fact::FrameworkNamed { framework, .. } => {
                named.insert(framework);
            }
            _ => {}
        }
    }
    names.retain(|id, _| named.contains(id));
    names
}

/// Finds the services whose framework in the backup has since been replaced by a new one. Maps each old framework id to
/// the new id.
///
/// If the old framework still exists in `present`, it is left out, because it may still have tasks.
fn successors(
    backup: &[RegistryChange],
    present: &[RegistryChange],
    later_ids: &BTreeMap<FrameworkId, String>,
) -> BTreeMap<FrameworkId, FrameworkId> {
    let ids = |select: fn(&RegistryChange) -> Option<FrameworkId>| -> BTreeSet<FrameworkId> {
        present.iter().filter_map(select).collect()
    };
    let existing = &ids(registered) - &ids(removed);
    let later_id = |name: &String| later_ids.iter().find(|(_, other)| *other == name).map(|(id, _)| id.clone());
    let gone = backup.iter().filter_map(service_of).filter(|(id, _)| !existing.contains(id));
    gone.filter_map(|(id, name)| Some((id, later_id(&name)?))).collect()
}

/// Removes the entries from a backup that would make the master kill tasks or give them up. The reasons for those
/// entries may no longer apply.
///
/// For example, this drops running failover timeouts. It turns a drain into a deactivation, which lets the tasks run.
/// Returns the remaining entries, and the agents that were deactivated in this way.
fn without_deadlines(registry: Vec<RegistryChange>, now: Wall) -> (Vec<RegistryChange>, BTreeSet<AgentId>) {
    let mut kept = Vec::new();
    let mut deactivated = BTreeSet::new();
    for RegistryChange { principal, fact } in registry {
        let fact = match fact {
            Fact::AgentMarkedUnreachable { .. } | Fact::FrameworkDisconnected { .. } | Fact::AgentDrained { .. } => {
                continue;
            }
            Fact::AgentDrainBegun { drain, .. } if drain.maintenance => continue,
            Fact::AgentMaintenanceScheduled { unavailability, .. }
                if unavailability.end.is_some_and(|end| end <= now) =>
            {
                continue;
            }
            Fact::AgentMaintenanceScheduled { agent, unavailability } if unavailability.start > now => {
                Fact::AgentMaintenanceScheduled { agent, unavailability }
            }
            Fact::AgentDrainBegun { agent, .. } | Fact::AgentMaintenanceScheduled { agent, .. } => {
                deactivated.insert(agent.clone());
                Fact::AgentDeactivated { agent }
            }
            other => other,
        };
        kept.push(RegistryChange { principal, fact });
    }
    (kept, deactivated)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::agent::{Drain, Unavailability};

    #[test]
    fn old_drains_and_deadlines_end_no_task() {
        let id = |name: &str| AgentId::new(name).unwrap();
        let maintenance = |name, start, end| Fact::AgentMaintenanceScheduled {
            agent: id(name),
            unavailability: Unavailability { start: Wall(start), end: Some(Wall(end)) },
        };
        let facts = [
            Fact::AgentMarkedUnreachable { agent: id("away"), since: Wall(1) },
            Fact::AgentDrainBegun { agent: id("drained"), drain: Drain::default() },
            Fact::AgentDrained { agent: id("drained") },
            maintenance("past", 1, 2),
            maintenance("present", 1, 9),
            maintenance("future", 8, 9),
        ];
        let changes = facts.map(|fact| RegistryChange { principal: Principal::anonymous(), fact });
        let (kept, deactivated) = without_deadlines(changes.into(), Wall(5));
        let off = |name| Fact::AgentDeactivated { agent: id(name) };
        let kept: Vec<Fact> = kept.into_iter().map(|change| change.fact).collect();
        assert_eq!(kept, [off("drained"), off("present"), maintenance("future", 8, 9)]);
        assert_eq!(deactivated, [id("drained"), id("present")].into());
    }

    #[test]
    fn an_agent_that_was_drained_since_the_backup_stays_out_of_service() {
        let id = |name: &str| AgentId::new(name).unwrap();
        let change = |fact| RegistryChange { principal: Principal::anonymous(), fact };
        let admit =
            |name| change(Fact::AgentAdmitted { agent: id(name), info: proto_types::AgentInfo::default().into() });
        let drain = |name| change(Fact::AgentDrainBegun { agent: id(name), drain: Drain::default() });
        let plan = |start| {
            let unavailability = Unavailability { start: Wall(start), end: None };
            change(Fact::AgentMaintenanceScheduled { agent: id("postponed"), unavailability })
        };
        let backup = vec![admit("drained"), admit("back"), admit("postponed")];
        let mut present = backup.clone();
        present.extend([drain("drained"), drain("back"), admit("later"), drain("later"), plan(4), plan(9)]);
        present.push(change(Fact::AgentReactivated { agent: id("back") }));
        let restored = RestoredRegistry::new(backup, &present, Wall(5));
        let deactivate = |name| change(Fact::AgentDeactivated { agent: id(name) });
        assert_eq!(restored.changes[3..], [deactivate("drained"), admit("later"), deactivate("later")]);
    }

    #[test]
    fn a_server_that_was_removed_since_the_backup_stays_removed() {
        let server = |machine: &str| {
            let key = proto_types::server::ServerKey {
                role: "marathon".to_owned(),
                address: format!("{machine}:8080"),
                principal: String::new(),
                machine: machine.to_owned(),
            };
            let fact = Fact::ServerChanged(Box::new((key, Some(Default::default()))));
            RegistryChange { principal: Principal::anonymous(), fact }
        };
        let backup = vec![server("kept"), server("removed")];
        let present = [server("kept"), server("added")];
        assert_eq!(RestoredRegistry::new(backup.clone(), &present, Wall(5)).changes, present);
        assert_eq!(RestoredRegistry::new(backup.clone(), &[], Wall(5)).changes, backup);
    }

    #[test]
    fn the_later_id_of_a_service_is_kept_and_replaces_one_that_was_torn_down() {
        let service = |id: &str, name: &str| {
            let (user, roles, failover_timeout, webui_url, hostname, labels) = Default::default();
            let id = Some(FrameworkId::new(id).unwrap());
            let name = name.to_owned();
            let info =
                proto_types::FrameworkInfo { id, name, user, roles, failover_timeout, webui_url, hostname, labels }
                    .into();
            let (drain_policy, periods) = Default::default();
            let fact = Fact::FrameworkRegistered { info, incarnation: 1, registered: Wall(0), drain_policy, periods };
            RegistryChange { principal: Principal::new("service:one").unwrap(), fact }
        };
        let present = [service("F1", "batch"), service("F2", "batch"), service("F3", "docker")];
        let later: Vec<_> = later_frameworks(&present[..1], &present).iter().filter_map(service_of).collect();
        let id = |text| FrameworkId::new(text).unwrap();
        assert_eq!(later, [(id("F2"), "batch".to_owned())]);
        let successors = |present| successors(&[service("F1", "batch")], present, &later.iter().cloned().collect());
        assert_eq!([successors(&present), successors(&present[1..])], [[].into(), [(id("F1"), id("F2"))].into()]);
    }
}
