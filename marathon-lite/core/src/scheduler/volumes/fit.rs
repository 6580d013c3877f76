//! Refuses a change with which an instance could not start beside its data. The old instance would be stopped first.

use crate::{
    app::PathId,
    group::Root,
    json::Refusal,
    launch::unmet_need,
    reservations::Status,
    run_spec::RunSpec,
    scheduler::{Edit, Marathon, View, deploys},
};
use access::Identity;
use proto_types::AgentId;
use std::collections::BTreeSet;

impl View {
    /// The agents with volumes in use, if this edit may change how an app or pod with one runs.
    #[must_use]
    pub fn volume_agents_for(&self, caller: &Identity, edit: &Edit) -> BTreeSet<AgentId> {
        let attached =
            || self.reservations.iter().filter(|one| one.status == Status::Attached).map(|one| &one.placeholder);
        let only_scales =
            edit.body().and_then(|body| body.as_object()).is_some_and(|body| body.keys().eq(["instances"]));
        let only_removes = matches!(edit, Edit::DeleteApp(_) | Edit::DeletePod(_) | Edit::DeleteGroup(_));
        if attached().next().is_none() || only_scales || only_removes {
            return BTreeSet::new();
        }
        let named = edit.named();
        let named: BTreeSet<&PathId> = named.specs.iter().chain(&named.groups).collect();
        let is_named =
            |app: &PathId| std::iter::successors(Some(app.clone()), PathId::parent).any(|id| named.contains(&id));
        let is_touched = attached().any(|instance| is_named(&instance.app) && deploys(caller, &instance.app).is_ok());
        attached().filter(|_| is_touched).map(|instance| instance.agent.clone()).collect()
    }
}

impl Marathon {
    /// Agents that the master has not described count as large enough.
    pub(crate) fn check_volume_agents(&self, target: &Root) -> Result<(), Refusal> {
        for id in self.view.reservations.apps() {
            let Some((old, new)) = RunSpec::find(&self.view.root, id).zip(RunSpec::find(target, id)) else { continue };
            if new.instances() == 0 || new.runs_the_same_as(&old) {
                continue;
            }
            for reservation in self.view.reservations.having(id, Status::Attached) {
                let agent = &reservation.placeholder.agent;
                let Some(info) = self.volume_agents.get(agent) else { continue };
                let is_taken = |port| self.keeps_port(agent, port, id, target);
                if let Some((field, why)) = unmet_need(&old, &new, &info.resources, is_taken) {
                    let host = &info.hostname;
                    return Err(Refusal::invalid(
                        field,
                        format!("{id} could not start on {host}, where its volume is: {why}"),
                    ));
                }
            }
        }
        Ok(())
    }

    /// Whether another app than `changed` has this port of an agent, and is not about to give it up.
    fn keeps_port(&self, agent: &AgentId, port: u16, changed: &PathId, target: &Root) -> bool {
        let stays = |id: &PathId| {
            let both = RunSpec::find(&self.view.root, id).zip(RunSpec::find(target, id));
            id != changed
                && both.is_some_and(|(old, new)| new.runs_the_same_as(&old) && new.instances() >= old.instances())
        };
        let mut instances = self.view.instances.values().flat_map(|of_app| of_app.values());
        instances.any(|one| one.agent == *agent && one.host_ports.contains(&port) && stays(&one.app))
    }
}
