//! Handles the calls that the scheduler makes.

use crate::{
    Effect, STOP_TIMEOUT, Session, Stopping, TEARDOWN_TIMEOUT, Unanswered, UserCall, outgoing::Outgoing, suppression,
};
use proto_types::{Filters, KillPolicy, OfferId, Role, SchedulerEvent, TaskId, reconcile::Query, scheduling::Refusal};
use std::{collections::BTreeSet, time::Duration};

/// The maximum number of queued calls. Accept, Decline, Kill and Teardown are queued even above this limit.
const WAITING_MAX: usize = 10_000;

impl Session {
    pub(crate) fn on_user_call(&mut self, call: UserCall) {
        suppression::apply(&call, &self.config.framework.roles, &mut self.config.wants.suppressed);
        match call {
            UserCall::WriteState(changes) => self.on_write_state(changes),
            UserCall::Accept { acceptances, all_or_nothing } => self.on_accept(acceptances, all_or_nothing),
            UserCall::Decline { offers, filters } => self.on_decline(offers, filters),
            UserCall::Revive(roles) => self.enqueue(Outgoing::Revive(roles)),
            UserCall::Suppress(roles) => self.enqueue(Outgoing::Suppress(roles)),
            UserCall::SetRoles(roles) => self.on_set_roles(roles),
            UserCall::SetDemands(demands) => self.on_set_demands(demands),
            UserCall::ReleaseOnRequest => self.on_release_on_request(),
            UserCall::Kill { tasks, policy } => self.on_kill(tasks, policy),
            UserCall::Acknowledge { task, sequence } => self.on_explicit_acknowledgement(task, sequence),
            UserCall::Reconcile(queries) => self.on_reconcile(queries),
            UserCall::UpdateFramework { framework, wants } => {
                let id = self.config.framework.id.clone();
                self.config.framework = proto_types::FrameworkInfo { id, ..*framework };
                self.config.wants = wants.clone();
                let framework = Box::new(self.config.framework.clone());
                self.enqueue(Outgoing::UpdateFramework { framework, wants });
            }
            UserCall::Ask { ticket, question } => self.enqueue(Outgoing::Ask { ticket, question }),
            UserCall::Teardown => {
                self.stopping = Some(Stopping { teardown: true, deadline: self.now + TEARDOWN_TIMEOUT });
                self.enqueue(Outgoing::Teardown);
            }
            UserCall::Stop if self.stopping.as_ref().is_some_and(|stopping| !stopping.teardown) => {}
            UserCall::Stop => {
                // If the scheduler stops during a teardown, the session ends at once, without waiting for the master to
                // confirm the teardown.
                let timeout = if self.stopping.is_some() { Duration::ZERO } else { STOP_TIMEOUT };
                self.stopping = Some(Stopping { teardown: false, deadline: self.now + timeout });
            }
        }
    }

    /// Appends a call to the queue without merging it into another call. If the queue is full, the call fails.
    pub(crate) fn enqueue(&mut self, call: Outgoing) {
        if self.calls.queue_length() < WAITING_MAX || matches!(call, Outgoing::Teardown) {
            return self.calls.push(call);
        }
        let message = format!("{WAITING_MAX} calls are already waiting for the master");
        match call.ticket() {
            Some(ticket) => self.out.push(Effect::Answer { ticket, result: Err(Unanswered::Lost(message)) }),
            None => {
                let refusal = Refusal::Invalid { field: "call".to_owned(), message };
                self.deliver(SchedulerEvent::Refused { call: call.name(), refusal });
            }
        }
    }

    fn on_decline(&mut self, offers: Vec<OfferId>, filters: Filters) {
        let known: Vec<OfferId> = offers.into_iter().filter(|offer| self.offers.remove(offer).is_some()).collect();
        if !known.is_empty() {
            self.calls.decline(known, filters);
        }
    }

    fn on_set_roles(&mut self, roles: Vec<Role>) {
        let kept: BTreeSet<&Role> = roles.iter().collect();
        self.config.wants.constraints.retain(|role, _| kept.contains(role));
        self.config.framework.roles = roles;
        let framework = Box::new(self.config.framework.clone());
        let wants = self.config.wants.clone();
        self.enqueue(Outgoing::UpdateFramework { framework, wants });
    }

    fn on_kill(&mut self, tasks: Vec<TaskId>, policy: KillPolicy) {
        // A kill must not overtake the launch of its task, so the kill waits until the master has accepted the launch.
        let killable: Vec<TaskId> = tasks.into_iter().filter(|task| self.tasks.want_killed(task, policy)).collect();
        if !killable.is_empty() {
            self.calls.kill(killable, policy);
        }
    }

    /// Sends all of the scheduler's kills again, because the previous master may have failed before it passed the kills
    /// to the agents.
    pub(crate) fn kill_again(&mut self) {
        for (task, policy) in self.tasks.to_be_killed() {
            self.calls.kill(vec![task], policy);
        }
    }

    fn on_reconcile(&mut self, queries: Vec<Query>) {
        if queries.is_empty() {
            self.reconcile_all_tasks(true);
        }
        for query in queries {
            let agent = query.agent.or_else(|| self.tasks.agent_of(&query.task));
            self.await_answer(&query.task);
            self.queries.ask(query.task, agent, self.now, true);
        }
    }
}
