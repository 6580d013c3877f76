//! Handles the replies, refusals and losses of calls.

use crate::{CallEnd, CallId, Effect, Outcome, Session, Unanswered, calls::InFlight, outgoing::Outgoing};
use proto_types::{
    SchedulerEvent, TaskId,
    reconcile::Answer,
    scheduling::{Refusal, Reply},
};
use std::collections::BTreeSet;

impl Session {
    pub(crate) fn on_call_ended(&mut self, call: CallId, end: CallEnd) {
        // A new session has already resolved or retried the calls of earlier sessions, so their answers are ignored.
        let Some(InFlight { call, session }) = self.calls.take(call) else { return };
        let is_current = self.subscription.as_ref().is_some_and(|subscription| subscription.session == session);
        match end {
            CallEnd::Reply(reply) => {
                self.calls.reset_losses();
                self.on_reply(call, reply);
            }
            CallEnd::Refused(Refusal::StaleSession(id)) => {
                self.retry(call, "the session was replaced");
                // A teardown may overtake unordered calls, and make their session stale. Only the teardown's own answer
                // counts then.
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

    /// Retries the calls in flight. The master of an earlier session may never answer them, which would block later
    /// calls.
    pub(crate) fn repeat_old_calls(&mut self) {
        while let Some(call) = self.calls.take_newest_in_flight() {
            // Each new session gets the latest demands first.
            if !matches!(call, Outgoing::SetDemands(_)) {
                self.retry(call, "the session was replaced");
            }
        }
    }

    /// Retries an unanswered call. A question that is not safe to retry fails instead.
    fn retry(&mut self, call: Outgoing, message: &str) {
        match call {
            Outgoing::Ask { ticket, question } if !question.is_safe_to_retry() => {
                let result = Err(Unanswered::Lost(message.to_owned()));
                self.out.push(Effect::Answer { ticket, result });
            }
            // The session repeats these calls whenever they are due.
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

    /// Handles the reply to a Kill, which lists the tasks that the master does not know. If that list is incomplete,
    /// the session reconciles the other killed tasks.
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
            // The scheduler's copy now differs from the stored state, so none of its later calls may be sent.
            Outgoing::WriteState { .. } => self.stop(Outcome::Refused(refusal)),
            _ => self.deliver(SchedulerEvent::Refused { call: name, refusal }),
        }
    }
}
