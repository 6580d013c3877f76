//! Checks the session of a scheduler's call, and dispatches the call. This module itself handles Decline, Revive,
//! Suppress and Kill.

use super::subscribe::validate;
use crate::{
    Audience, CallId, LogIndex, Master,
    agents::Filter,
    state::{ids::epoch_of, timers::Timer},
};
use indexmap::map::Entry;
use proto_types::{
    AgentId, Filters, FrameworkId, FrameworkInfo, KillPolicy, OfferId, Principal, Rejection, RejectionKind, Resources,
    Role, SessionId, TaskId, TaskKey,
    link::{KillCause, ToAgent},
    offer::REFUSE_MAX,
    reconcile::Query,
    scheduling::{Accept, Call, Refusal, Reply, Wants},
    verdict::TaskVerdict,
};
use std::collections::{BTreeMap, BTreeSet};

impl Master {
    fn note_rejection(&mut self, id: &FrameworkId, what: String, refusal: &Refusal) {
        let rejected = super::RejectedRequest { at: self.now.monotonic, what, reason: refusal.to_string() };
        if let Some(framework) = self.frameworks.change_unseen(id) {
            framework.last_rejection = Some(rejected);
        }
    }

    pub(crate) fn on_call(
        &mut self,
        call: CallId,
        principal: &Principal,
        may_view: bool,
        session: &SessionId,
        body: Call,
    ) {
        let Some(id) = self.session_holder(session) else {
            let reply = match body {
                Call::Accept(accept) if self.is_of_earlier_epoch(session) => Ok(self.outcome_unknown(&accept)),
                _ => Err(self.stale_session_refusal(session)),
            };
            let written = self.frameworks.by_superseded_session(session).and_then(|(framework, _)| framework.written);
            self.out.reply(written.max(self.last_removal), call, reply);
            return;
        };
        // Session ids can be guessed, so the caller must also be the principal that opened the session.
        let is_foreign = |owner: &Principal| owner != principal && (owner.is_verified() || principal.is_verified());
        if self.frameworks.get(&id).is_some_and(|framework| is_foreign(&framework.subscriber)) {
            let refusal = Refusal::Unauthorized(format!("session {session} does not belong to {principal}"));
            return self.out.reply(None, call, Err(refusal));
        }
        if let Some(removed) = self.frameworks.get(&id).filter(|framework| framework.removed) {
            let reply =
                if matches!(body, Call::Teardown) { Ok(Reply::Done) } else { Err(Refusal::FrameworkRemoved(id)) };
            return self.out.reply(removed.written, call, reply);
        }
        self.note_activity(&id);
        if matches!(body, Call::Accept(_) | Call::Decline { .. } | Call::Revive(_) | Call::Suppress(_)) {
            self.on_scheduler_answers(&id);
        }
        let reply = match body {
            Call::Accept(accept) => return self.on_accept(call, principal, &id, accept),
            Call::Decline { offers, filters } => Ok(Reply::Declined(self.on_decline(&id, &offers, filters))),
            Call::Revive(roles) => self.on_revive(&id, roles),
            Call::Suppress(roles) => self.on_suppress(&id, roles),
            Call::SetDemands(demands) => self.on_set_demands(&id, demands),
            Call::Kill { tasks, policy } => Ok(self.on_kill(&id, tasks, policy)),
            Call::Acknowledge(acknowledgements) => {
                self.on_acknowledge(&id, acknowledgements);
                Ok(Reply::Done)
            }
            Call::Reconcile { queries, after } => Ok(self.on_reconcile(&id, &queries, after.as_ref())),
            Call::SendMessage { agent, executor, data } => Ok(self.on_send_message(&id, &agent, executor, data)),
            Call::ControlTask { agent, control } => Ok(self.on_control_task(&id, &agent, control)),
            Call::ShutdownExecutor { agent, executor } => self.on_shutdown_executor(&id, &agent, executor),
            Call::Reserve { agent, reservation } => {
                let what = format!("reservation {}", reservation.id);
                let written = self.reserve(Some(&id), principal, &agent, *reservation);
                match &written {
                    Ok(_) => self.planner.note_use_of_room(&id, self.now.monotonic),
                    Err(refusal) => self.note_rejection(&id, what, refusal),
                }
                return self.answer_written_call(call, written);
            }
            Call::Unreserve { agent, reservation } => {
                let written = self.unreserve(Some(&id), principal, &agent, &reservation);
                return self.answer_written_call(call, written);
            }
            Call::DestroyVolume { agent, volume } => {
                let written = self.destroy_volume(&id, principal, &agent, &volume);
                return self.answer_written_call(call, written);
            }
            Call::WriteState { version, changes } => {
                let written = self.write_state(&id, version, changes);
                return self.answer_written_call(call, written);
            }
            Call::KeepAlive => Ok(Reply::Done),
            Call::UpdateFramework { framework, wants } => self.on_update_framework(&id, principal, *framework, wants),
            Call::Teardown => {
                let written = self.remove_framework(&id, principal);
                return self.out.reply(written, call, Ok(Reply::Done));
            }
            Call::Explain(subject) => {
                self.explain_to_framework(&id, &subject, &Audience::of(principal, may_view)).map(Reply::Explanation)
            }
        };
        let written = self.frameworks.get(&id).and_then(|framework| framework.written);
        self.out.reply(written.max(self.last_removal), call, reply);
    }

    fn on_update_framework(
        &mut self,
        id: &FrameworkId,
        principal: &Principal,
        info: FrameworkInfo,
        wants: Wants,
    ) -> Result<Reply, Refusal> {
        validate(&info, &wants)?;
        self.check_name_kept(id, &info)?;
        self.replace_description(id, principal, info, None);
        self.update_offer_settings(id, wants);
        Ok(Reply::Done)
    }

    fn answer_written_call(&mut self, call: CallId, written: Result<Option<LogIndex>, Refusal>) {
        match written {
            Ok(written) => self.out.reply(written, call, Ok(Reply::Done)),
            Err(refusal) => self.out.reply(None, call, Err(refusal)),
        }
    }

    /// Returns the framework whose current session has this id.
    fn session_holder(&self, session: &SessionId) -> Option<FrameworkId> {
        self.frameworks.by_session(session).cloned()
    }

    /// Builds the refusal for a session that has ended. A replaced scheduler gets `Superseded`, because it must not
    /// subscribe again.
    fn stale_session_refusal(&self, session: &SessionId) -> Refusal {
        match self.frameworks.by_superseded_session(session) {
            Some((framework, given)) if !framework.removed => {
                Refusal::Superseded { current: framework.incarnation, given }
            }
            _ => Refusal::StaleSession(session.clone()),
        }
    }

    fn is_of_earlier_epoch(&self, session: &SessionId) -> bool {
        epoch_of(session.as_str()).is_some_and(|epoch| epoch < self.epoch)
    }

    fn outcome_unknown(&self, accept: &Accept) -> Reply {
        let message = format!(
            "the request is from an earlier epoch, and the current epoch is {}; reconcile the task",
            self.epoch
        );
        let kind = RejectionKind::OutcomeUnknown;
        let rejection = Rejection { kind, field: String::new(), message, free: None };
        let tasks =
            accept.acceptances.iter().flat_map(|acceptance| &acceptance.launches).flat_map(|launch| &launch.tasks);
        Reply::Verdicts(
            tasks.map(|task| TaskVerdict { task: task.id.clone(), result: Err(rejection.clone()) }).collect(),
        )
    }

    fn on_decline(&mut self, id: &FrameworkId, offers: &[OfferId], filters: Filters) -> u32 {
        let mut declined = 0;
        for offer_id in offers {
            if self.offers.get(offer_id).is_none_or(|offer| offer.framework != *id) {
                continue;
            }
            if let Some(offer) = self.release_offer(offer_id) {
                self.on_offer_answered(&offer);
                self.refuse(&offer.agent, id, &offer.role, &offer.resources, filters);
                declined += 1;
            }
        }
        declined
    }

    /// Sets a filter, which withholds the refused resources from the framework for a while.
    pub(crate) fn refuse(
        &mut self,
        agent_id: &AgentId,
        framework: &FrameworkId,
        role: &Role,
        refused: &Resources,
        filters: Filters,
    ) {
        self.planner.end_turn(agent_id, framework, refused);
        if filters.refuse.is_zero() || refused.is_empty() {
            return;
        }
        let due = self.now.monotonic + filters.refuse.min(REFUSE_MAX);
        let Some(agent) = self.agents.change_unseen(agent_id) else { return };
        let entry = agent.filters.entry((framework.clone(), role.clone()));
        if let Entry::Occupied(present) = &entry {
            let present = present.get();
            if present.timer.due() >= due && present.refused.contains(refused) {
                return;
            }
            self.timers.cancel(Some(present.timer));
            agent.refusals.forget_filter(&self.roles, framework, role);
        }
        let timer = self.timers.set(due, Timer::Filter(agent_id.clone(), framework.clone(), role.clone()));
        entry.insert_entry(Filter { refused: refused.clone(), timer, ignored: false });
        agent.refusals.add_filter(&self.roles, framework, role, refused);
        if let Some(framework) = self.frameworks.change_unseen(framework) {
            framework.filtered.insert((agent_id.clone(), role.clone()));
        }
    }

    pub(crate) fn on_filter_expired(&mut self, agent: &AgentId, framework: &FrameworkId, role: &Role) {
        let Some(changed) = self.agents.change_unseen(agent) else { return };
        changed.filters.swap_remove(&(framework.clone(), role.clone()));
        changed.refusals.forget_filter(&self.roles, framework, role);
        if !changed.free.is_empty() {
            self.agents.mark_for_allocation(agent);
        }
        if let Some(framework) = self.frameworks.change_unseen(framework) {
            framework.filtered.swap_remove(&(agent.clone(), role.clone()));
        }
    }

    /// Removes the framework's filters for `roles`, or for all roles if `roles` is `None`.
    ///
    /// This alone does not cause new offers. The allocator only notices that the filters are gone after a call of
    /// `activate` for the framework.
    pub(crate) fn clear_filters(&mut self, id: &FrameworkId, roles: Option<&BTreeSet<Role>>) {
        let Some(framework) = self.frameworks.change(id) else { return };
        let (cleared, kept) = std::mem::take(&mut framework.filtered)
            .into_iter()
            .partition(|(_, role)| roles.is_none_or(|roles| roles.contains(role)));
        framework.filtered = kept;
        framework.expiry.forget_roles(roles);
        for (agent_id, role) in cleared {
            let Some(agent) = self.agents.change_unseen(&agent_id) else { continue };
            if let Some(filter) = agent.filters.swap_remove(&(id.clone(), role)) {
                self.timers.cancel(Some(filter.timer));
            }
        }
    }

    /// Removes all filters on an agent, because the agent's resources or conditions may have changed.
    pub(crate) fn clear_agent_filters(&mut self, id: &AgentId) {
        self.forget_refusals(id);
        let Some(agent) = self.agents.change(id) else { return };
        for ((framework, role), filter) in std::mem::take(&mut agent.filters) {
            self.timers.cancel(Some(filter.timer));
            if let Some(framework) = self.frameworks.change(&framework) {
                framework.filtered.swap_remove(&(id.clone(), role));
            }
        }
    }

    fn on_revive(&mut self, id: &FrameworkId, roles: Vec<Role>) -> Result<Reply, Refusal> {
        let roles = self.own_roles(id, roles)?;
        if let Some(framework) = self.frameworks.change(id) {
            for role in &roles {
                framework.suppressed.remove(role);
            }
        }
        self.clear_filters(id, Some(&roles));
        self.activate(id);
        Ok(Reply::Done)
    }

    fn on_suppress(&mut self, id: &FrameworkId, roles: Vec<Role>) -> Result<Reply, Refusal> {
        for role in self.own_roles(id, roles)? {
            if let Some(framework) = self.frameworks.change(id) {
                framework.suppressed.insert(role.clone());
            }
            self.roles.deactivate(&role, id);
        }
        Ok(Reply::Done)
    }

    /// Checks that the framework has all of `roles`, and returns them. If `roles` is empty, returns all of the
    /// framework's roles.
    fn own_roles(&self, id: &FrameworkId, roles: Vec<Role>) -> Result<BTreeSet<Role>, Refusal> {
        let own: BTreeSet<Role> = self.frameworks.get(id).iter().flat_map(|found| &found.info.roles).cloned().collect();
        if roles.is_empty() {
            return Ok(own);
        }
        match roles.iter().find(|role| !own.contains(*role)) {
            Some(role) => Err(Refusal::Invalid {
                field: "roles".to_owned(),
                message: format!("role {role} is not among the framework's roles"),
            }),
            None => Ok(roles.into_iter().collect()),
        }
    }

    fn on_kill(&mut self, id: &FrameworkId, tasks: Vec<TaskId>, policy: KillPolicy) -> Reply {
        let mut known = Vec::new();
        let mut unknown = Vec::new();
        for task in tasks {
            let key = TaskKey { framework: id.clone(), task };
            if self.frameworks.task(&key).is_some() {
                known.push(key);
            } else {
                unknown.push(Query { task: key.task, agent: None });
            }
        }
        self.kill(known, policy);
        self.answer_all(id, &unknown)
    }

    /// Tells agents to kill these tasks. A disconnected agent gets the kills when it registers again.
    pub(crate) fn kill(&mut self, keys: Vec<TaskKey>, policy: KillPolicy) {
        let mut by_agent: BTreeMap<(AgentId, FrameworkId, Option<KillCause>), Vec<TaskId>> = BTreeMap::new();
        for key in keys {
            let Some(task) = self.frameworks.task(&key).filter(|task| !task.state().is_terminal()) else { continue };
            let agent_id = task.agent.clone();
            if let Some(agent) = self.agents.change(&agent_id) {
                let kill = agent.kills.entry(key.clone()).or_default();
                *kill = kill.and(policy);
                self.frameworks.touched_tasks.insert(key.clone());
                let cause = self.planner.is_reclaimed(&key).then_some(KillCause::Reclaim);
                by_agent.entry((agent_id, key.framework, cause)).or_default().push(key.task);
            }
        }
        for ((agent_id, framework, cause), tasks) in by_agent {
            let Some(agent) = self.agents.get(&agent_id) else {
                debug_assert!(false, "only tasks of known agents were collected");
                continue;
            };
            if let Some(link) = agent.link {
                let max_grace = agent.duty.drain().and_then(|drain| drain.max_grace);
                self.out.send_agent(agent.written, link, ToAgent::Kill { framework, tasks, policy, max_grace, cause });
            }
        }
    }
}
