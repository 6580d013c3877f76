//! Gives frameworks and reservations to another user.

use super::{Framework, stored_state::store_owner};
use crate::{LogIndex, Master, agents::Reserved};
use proto_types::{
    FrameworkId, Principal, TaskKey,
    registry::Fact,
    scheduling::{CloseReason, Refusal},
};

impl Master {
    pub(crate) fn accept_framework(&mut self, id: &FrameworkId, successor: &Principal) -> Result<(), Refusal> {
        self.users_framework(id)?;
        if let Some(framework) = self.frameworks.change_unseen(id) {
            framework.accepted_by.insert(successor.clone());
        }
        Ok(())
    }

    /// Gives a framework to another user at the request of its current owner. The new owner must have agreed first,
    /// because the new owner's schedulers will trust the stored state that they find under the framework's name.
    pub(crate) fn hand_over_own_framework(
        &mut self,
        id: &FrameworkId,
        to: &Principal,
    ) -> Result<Option<LogIndex>, Refusal> {
        let framework = self.users_framework(id)?;
        if framework.principal == *to {
            return Ok(framework.written);
        }
        if !framework.accepted_by.contains(to) {
            let message = format!("{} has to agree first, with `proffer framework accept {id}`", to.name());
            return Err(Refusal::Conflict(message));
        }
        let bytes = framework.state_bytes();
        if bytes > 0 {
            self.store_usage.admit(store_owner(to), bytes).map_err(|full| Refusal::Conflict(full.to_string()))?;
        }
        self.hand_over_framework(id, to)
    }

    fn users_framework(&self, id: &FrameworkId) -> Result<&Framework, Refusal> {
        let framework = self.frameworks.get(id).filter(|framework| !framework.removed);
        let framework = framework.ok_or_else(|| Refusal::NotFound(format!("there is no framework {id}")))?;
        if framework.principal.is_service() {
            return Err(Refusal::Conflict(format!("framework {id} belongs to a service, so no user can have it")));
        }
        Ok(framework)
    }

    pub(crate) fn hand_over_framework(
        &mut self,
        id: &FrameworkId,
        to: &Principal,
    ) -> Result<Option<LogIndex>, Refusal> {
        let framework = self.users_framework(id)?;
        if framework.principal == *to {
            return Ok(framework.written);
        }
        if framework.info.failover_timeout.is_zero() {
            let message = format!("framework {id} has no failover timeout, so it would end with its present scheduler");
            return Err(Refusal::Conflict(message));
        }
        self.check_name_free(id, to)?;
        let written = self.change_owner(id, to);
        Ok(written.max(self.hand_over_reservations(|reserved| reserved.framework.as_ref() == Some(id), to)))
    }

    /// Gives all frameworks and reservations of the user `from` to the user `to`. If one framework cannot be handed
    /// over, nothing changes.
    pub(crate) fn hand_over_all(&mut self, from: &Principal, to: &Principal) -> Result<Option<LogIndex>, Refusal> {
        let owned = self.frameworks.iter().filter(|(_, framework)| !framework.removed && framework.principal == *from);
        let ids: Vec<FrameworkId> = owned.map(|(id, _)| id.clone()).collect();
        for id in &ids {
            self.check_name_free(id, to)?;
        }
        let mut written = None;
        for id in &ids {
            written = written.max(self.change_owner(id, to));
        }
        Ok(written.max(self.hand_over_reservations(|reserved| reserved.by == *from, to)))
    }

    fn check_name_free(&self, id: &FrameworkId, to: &Principal) -> Result<(), Refusal> {
        let named = self.frameworks.get(id).filter(|framework| framework.named.is_some());
        let Some(name) = named.map(|framework| &framework.info.name) else { return Ok(()) };
        match self.named_framework(to, name) {
            Some(other) => Err(Refusal::Conflict(format!(
                "{} already has a framework with the lasting name {name}; remove it with `proffer teardown {other}`, or \
                 choose another user",
                to.name()
            ))),
            None => Ok(()),
        }
    }

    fn change_owner(&mut self, id: &FrameworkId, to: &Principal) -> Option<LogIndex> {
        let framework = self.frameworks.change(id)?;
        let bytes = framework.state_bytes();
        self.store_usage.change(store_owner(&framework.principal), bytes, 0, self.now.wall);
        self.store_usage.change(store_owner(to), 0, bytes, self.now.wall);
        framework.principal = to.clone();
        framework.subscriber = to.clone();
        framework.first_owner = None;
        framework.accepted_by.clear();
        self.out.append(to, framework.fact());
        framework.written = Some(self.out.append(to, Fact::FrameworkHandedOver { framework: id.clone() }));
        let mut tasks = Vec::new();
        for (task_id, task) in &mut framework.tasks {
            task.principal = to.clone();
            tasks.push(TaskKey { framework: id.clone(), task: task_id.clone() });
        }
        if framework.named.is_some() {
            self.record_scheduler(id, None);
        }
        self.frameworks.update_name_rank(id);
        for key in tasks {
            self.frameworks.touched_tasks.insert(key);
        }
        self.subscribe_roles(id);
        let written = self.frameworks.get(id)?.written;
        self.end_schedulers(id, &format!("the framework was handed over to {}", to.name()));
        written
    }

    /// Disconnects the earlier owner's schedulers, because they must not act for the new owner.
    fn end_schedulers(&mut self, id: &FrameworkId, message: &str) {
        self.close_standbys(id, CloseReason::Superseded, message);
        let was_connected = self.frameworks.get(id).is_some_and(|framework| framework.is_connected());
        self.close_stream(id, CloseReason::Superseded, message);
        self.frameworks.set_session(id, None);
        if was_connected {
            self.on_scheduler_left(id);
        }
    }

    fn hand_over_reservations(&mut self, is_selected: impl Fn(&Reserved) -> bool, to: &Principal) -> Option<LogIndex> {
        let mut meant = Vec::new();
        for (id, agent) in self.agents.iter() {
            for reserved in agent.reservations.values().filter(|reserved| is_selected(reserved)) {
                meant.push((id.clone(), Reserved { by: to.clone(), ..reserved.clone() }));
            }
        }
        let mut written = None;
        for (id, reserved) in meant {
            let Some(agent) = self.agents.change(&id) else {
                debug_assert!(false, "the reservations were just collected from the table");
                continue;
            };
            written = Some(self.out.append(to, reserved.fact(&id)));
            agent.written = written;
            agent.reservations.insert(reserved.info.id.clone(), reserved);
            self.agents.mark_for_allocation(&id);
        }
        written
    }
}
