//! Handles the end of a call: a reply, a refusal, or the loss of the call.

use crate::{CallEnd, CallId, Effect, Outcome, Session, Unanswered, calls::InFlight, outgoing::Outgoing};
use proto_types::{
    SchedulerEvent, TaskId,
    reconcile::Answer,
    scheduling::{Refusal, Reply},
};
use std::collections::BTreeSet;

impl Session {
    pub(crate) fn on_call_ended(&mut self, call: CallId, end: CallEnd) {
        // Ignore a late answer to a call of an earlier session. The new session has already resolved or retried that
        // call.
        let Some(InFlight { call, session }) = self.calls.take(call) else { return };
        let is_current = self.subscription.as_ref().is_some_and(|subscription| subscription.session == session);
        match end {
            CallEnd::Reply(reply) => {
                self.calls.reset_losses();
                self.on_reply(call, reply);
            }
            CallEnd::Refused(Refusal::StaleSession(id)) => {
                self.retry(call, "the session was replaced");
                // A Teardown may overtake other calls, which the master then refuses as stale. Ignore such a refusal
                // while the Teardown is in flight, because the answer to the Teardown decides how the session ends.
                if is_current && !self.calls.is_tearing_down() {
                    self.on_subscription_refused(Refusal::StaleSession(id));
                }
            }
            CallEnd::Refused(refusal @ (Refusal::Superseded { .. } | Refusal::FrameworkRemoved(_))) => {
                self.on_subscription_refused(refusal);
            }
            CallEnd::Refused(refusal) => self.on_refused(call, refusal),
            CallEnd::NotLeader(leader) => {
                self.retry(call, "the master does not lead");
                if is_current && self.link.is_open() {
                    self.follow_leader(leader);
                }
            }
            CallEnd::Lost(message) => {
                self.calls.pause_after_loss(self.now, self.jitter_permille);
                self.retry(call, &message);
            }
        }
    }

    /// Retries the calls that an earlier session left in flight. The master of that session may never answer these
    /// calls, and unanswered calls would block all later calls.
    pub(crate) fn repeat_old_calls(&mut self) {
        while let Some(call) = self.calls.take_newest_in_flight() {
            // An old SetDemands needs no retry, because each new session starts by sending the latest demands.
            if !matches!(call, Outgoing::SetDemands(_)) {
                self.retry(call, "the session was replaced");
            }
        }
    }

    /// Retries an unanswered call. If the call is a request that is not safe to repeat, the scheduler gets an error
    /// instead.
    fn retry(&mut self, call: Outgoing, message: &str) {
        match call {
            Outgoing::Ask { ticket, question } if !question.is_safe_to_retry() => {
                let result = Err(Unanswered::Lost(message.to_owned()));
                self.out.push(Effect::Answer { ticket, result });
            }
            // `send_due_calls` repeats these two calls by itself. It sends the current write of the state until the
            // master has confirmed it, and it sends a `KeepAlive` at regular intervals.
            Outgoing::WriteState { .. } | Outgoing::KeepAlive => {}
            Outgoing::Acknowledge(batch) => self.acknowledgements.retry(batch),
            Outgoing::Reconcile(queries) => self.queries.retry(queries, self.now),
            call @ (Outgoing::Accept { .. }
            | Outgoing::Decline { .. }
            | Outgoing::Kill { .. }
            | Outgoing::Revive(_)
            | Outgoing::Suppress(_)
            | Outgoing::SetDemands { .. }
            | Outgoing::UpdateFramework { .. }
            | Outgoing::Ask { .. }
            | Outgoing::Teardown) => self.calls.push_front(call),
        }
    }

    fn on_reply(&mut self, call: Outgoing, reply: Reply) {
        match (call, reply) {
            (Outgoing::Accept { accept, .. }, Reply::Verdicts(verdicts)) => self.on_verdicts(&accept, verdicts),
            (Outgoing::Accept { accept, .. }, _) => self.on_verdicts(&accept, Vec::new()),
            (Outgoing::Kill { tasks, .. }, Reply::Answers { answers, more, .. }) => {
                self.on_unknown_tasks(tasks, answers, more)
            }
            (Outgoing::Reconcile(queries), Reply::Answers { answers, more, incomplete }) => {
                self.on_answers(queries, answers, more, incomplete)
            }
            (Outgoing::Reconcile(queries), _) => self.queries.retry(queries, self.now),
            (Outgoing::Ask { ticket, .. }, reply) => {
                self.out.push(Effect::Answer { ticket, result: Ok(reply) });
            }
            (Outgoing::WriteState { version, .. }, _) => self.on_state_stored(version),
            (Outgoing::Teardown, _) => self.stop(Outcome::TornDown),
            (
                Outgoing::Decline { .. }
                | Outgoing::Kill { .. }
                | Outgoing::Revive(_)
                | Outgoing::Suppress(_)
                | Outgoing::SetDemands { .. }
                | Outgoing::UpdateFramework { .. }
                | Outgoing::KeepAlive
                | Outgoing::Acknowledge(_),
                _,
            ) => {}
        }
    }

    /// Handles the reply to a Kill. `killed` lists the tasks in the call, and `answers` covers those of them that the
    /// master does not know.
    ///
    /// If `more` is true, `answers` is incomplete. The session then asks the master about each killed task that has no
    /// answer.
    fn on_unknown_tasks(&mut self, mut killed: Vec<TaskId>, answers: Vec<Answer>, more: bool) {
        let answered: BTreeSet<&TaskId> = answers.iter().map(Answer::task).collect();
        killed.retain(|task| !answered.contains(task));
        for answer in answers {
            self.on_answer(answer, true, None);
        }
        for task in killed.into_iter().filter(|_| more) {
            let agent = self.tasks.agent_of(&task);
            self.queries.ask(task, agent, self.now, false);
        }
    }

    fn on_refused(&mut self, call: Outgoing, refusal: Refusal) {
        let name = call.name();
        match call {
            Outgoing::Accept { accept, .. } => self.on_accept_refused(accept, &refusal),
            Outgoing::Ask { ticket, .. } => {
                self.out.push(Effect::Answer { ticket, result: Err(Unanswered::Refused(refusal)) });
            }
            // The scheduler's copy of the state now differs from the state that the master has stored. The scheduler's
            // later calls may rely on that copy, so the session stops without sending them.
            Outgoing::WriteState { .. } => self.stop(Outcome::Refused(refusal)),
            _ => self.deliver(SchedulerEvent::Refused { call: name, refusal }),
        }
    }
}
