//! One scheduler of a named framework acts at a time.
//!
//! Only the elected master is judged. A deposed one cannot know of a takeover, and the rules of epochs fence it.

use super::{Checker, Watch, invariants::Invariant};
use master_core::{Body, ConnectionId, Effect, Input};
use proto_types::{
    FrameworkId, RejectionKind, SchedulerId, SessionId,
    registry::Fact,
    scheduling::{Event, Reply, Subscribe},
    verdict::TaskVerdict,
};
use std::collections::{BTreeMap, BTreeSet};

/// Which scheduler has which stream and session.
#[derive(Debug, Default)]
pub struct Fencing {
    /// How many times a master has made a scheduler the active one.
    pub takeovers: u64,
    /// How many calls of fenced schedulers have reached the leader.
    pub fenced_calls: u64,
    streams: BTreeMap<ConnectionId, SchedulerId>,
    sessions: BTreeMap<SessionId, (FrameworkId, SchedulerId)>,
    newest_sessions: BTreeMap<FrameworkId, SessionId>,
    /// Schedulers that remember a state. It is wrong once another one has been active.
    with_state: BTreeSet<SchedulerId>,
}

impl Fencing {
    /// A scheduler subscribes by name.
    pub(super) fn note(&mut self, connection: ConnectionId, request: &Subscribe) {
        let Some(scheduler) = &request.scheduler else { return };
        self.streams.insert(connection, scheduler.clone());
        if request.state_version.is_some() {
            self.with_state.insert(scheduler.clone());
        }
    }

    /// The newest session of the framework that had this one.
    pub(crate) fn newest_session(&self, session: &SessionId) -> Option<&SessionId> {
        self.newest_sessions.get(&self.sessions.get(session)?.0)
    }
}

impl Checker {
    /// Returns the caller, if the input is a call of a scheduler that another one has replaced.
    pub(super) fn fenced_caller(&mut self, input: &Input) -> Option<SchedulerId> {
        let Input::Call { session, .. } = input else { return None };
        let (framework, scheduler) = self.fencing.sessions.get(session)?;
        if self.registry.active_scheduler(framework) == Some(scheduler) {
            return None;
        }
        self.fencing.fenced_calls += 1;
        Some(scheduler.clone())
    }

    /// The elected master does something, though it may have to wait.
    pub(super) fn check_fencing(&mut self, watch: &Watch, effect: &Effect) {
        if let Some(caller) = watch.fenced_caller.as_ref().filter(|_| !is_refusal(&effect.body)) {
            self.violate(Invariant::OneSchedulerActsAtATime, format!("{caller} is fenced, and causes {effect:?}"));
        }
        match &effect.body {
            Body::Append(_, change) => {
                if let Fact::FrameworkNamed { scheduler: Some(scheduler), .. } = &change.fact {
                    self.on_takeover(scheduler);
                }
            }
            Body::ToScheduler(connection, event) => {
                if let Event::Subscribed { framework, session, .. } = &event.event {
                    self.on_named_session(*connection, framework, session);
                }
            }
            _ => {}
        }
    }

    fn on_takeover(&mut self, scheduler: &SchedulerId) {
        self.fencing.takeovers += 1;
        if self.fencing.with_state.contains(scheduler) {
            let detail = format!("{scheduler} takes over with the state that it had before it was fenced");
            self.violate(Invariant::OneSchedulerActsAtATime, detail);
        }
    }

    fn on_named_session(&mut self, connection: ConnectionId, framework: &FrameworkId, session: &SessionId) {
        let Some(scheduler) = self.fencing.streams.get(&connection).cloned() else { return };
        let active = self.registry.active_scheduler(framework);
        if active != Some(&scheduler) {
            let detail = format!("{scheduler} gets a session of {framework}, whose active scheduler is {active:?}");
            self.violate(Invariant::OneSchedulerActsAtATime, detail);
        }
        self.fencing.sessions.insert(session.clone(), (framework.clone(), scheduler));
        self.fencing.newest_sessions.insert(framework.clone(), session.clone());
    }
}

/// Whether this only tells the caller that the master has done nothing.
fn is_refusal(body: &Body) -> bool {
    let is_unknown =
        |verdict: &TaskVerdict| verdict.result.as_ref().is_err_and(|why| why.kind == RejectionKind::OutcomeUnknown);
    match body {
        Body::Reply(_, Err(_)) => true,
        Body::Reply(_, Ok(Reply::Verdicts(verdicts))) => verdicts.iter().all(is_unknown),
        _ => false,
    }
}
