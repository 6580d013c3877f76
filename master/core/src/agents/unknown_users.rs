//! Finds out why an agent cannot look up a Unix user: either the lookup is broken on that machine, or the user name is
//! wrong. One agent cannot tell these cases apart, so the master asks other agents about the name.

use super::Agent;
use crate::{Master, effect::AgentState};
use proto_types::{AgentCondition, AgentId, ConditionKind, capabilities::Capability, link::ToAgent, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The master asks at most this many agents at a time whether they know a Unix user.
const ASKED_MAX: usize = 8;

/// How long agents get to answer. After this time, the master asks about the user again.
const INTERVAL: Duration = Duration::from_secs(5);

/// The Unix users that some agent cannot look up, by name.
#[derive(Debug, Default)]
pub(crate) struct UnknownUsers(BTreeMap<String, User>);

#[derive(Debug, Default)]
struct User {
    unknown_on: BTreeSet<AgentId>,
    /// Whether another agent knows the user. This is `None` until the master has an answer.
    exists: Option<bool>,
    awaited: BTreeSet<AgentId>,
    next_question: Monotonic,
}

impl UnknownUsers {
    pub(super) fn may_exist(&self, name: &str) -> bool {
        self.0.get(name).is_some_and(|user| user.exists != Some(false))
    }
}

impl Master {
    pub(super) fn note_unknown_users(&mut self, id: &AgentId, before: &[AgentCondition], now: &[AgentCondition]) {
        for name in names(before) {
            if let Some(user) = self.unknown_users.0.get_mut(name) {
                user.unknown_on.remove(id);
            }
        }
        for name in names(now) {
            let is_new = !self.unknown_users.0.contains_key(name);
            self.unknown_users.0.entry(name.to_owned()).or_default().unknown_on.insert(id.clone());
            if is_new {
                self.ask_about_user(name);
            }
        }
    }

    /// Asks agents again about each Unix user that some agent still cannot look up. The answer can change, because
    /// administrators add and remove users.
    pub(super) fn review_unknown_users(&mut self) {
        let due = self.unknown_users.0.iter().filter(|(_, user)| user.next_question <= self.now.monotonic);
        for name in due.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            let Some(user) = self.unknown_users.0.get_mut(&name) else {
                debug_assert!(false, "the names were just collected from the table");
                continue;
            };
            user.unknown_on.retain(|id| self.agents.get(id).is_some_and(Agent::counts));
            if user.unknown_on.is_empty() {
                self.unknown_users.0.remove(&name);
                continue;
            }
            if user.exists.is_none() && !user.awaited.is_empty() {
                self.decide_on_user(&name, false);
            }
            self.ask_about_user(&name);
        }
    }

    fn ask_about_user(&mut self, name: &str) {
        let Some(user) = self.unknown_users.0.get_mut(name) else {
            debug_assert!(false, "a user is recorded before agents are asked about it");
            return;
        };
        let others = || self.agents.iter().filter(|(id, _)| !user.unknown_on.contains(*id));
        let able = others().filter(|(_, agent)| agent.capabilities.contains(Capability::UserLookups));
        let asked: Vec<_> = able.filter_map(|(id, agent)| Some((id.clone(), agent.link?))).take(ASKED_MAX).collect();
        let may_return = |agent: &Agent| matches!(agent.state, AgentState::Disconnected | AgentState::Recovered);
        let is_alone = asked.is_empty() && !others().any(|(_, agent)| may_return(agent));
        user.next_question = self.now.monotonic + INTERVAL;
        user.awaited.clear();
        for (id, link) in asked {
            user.awaited.insert(id);
            self.out.send_agent(None, link, ToAgent::LookUpUser(name.to_owned()));
        }
        if is_alone {
            self.decide_on_user(name, false);
        }
    }

    pub(crate) fn on_user_looked_up(&mut self, id: &AgentId, name: &str, is_known: bool) {
        let Some(user) = self.unknown_users.0.get_mut(name) else { return };
        if user.awaited.remove(id) && (is_known || user.awaited.is_empty()) {
            user.awaited.clear();
            self.decide_on_user(name, is_known);
        }
    }

    fn decide_on_user(&mut self, name: &str, exists: bool) {
        let Some(user) = self.unknown_users.0.get_mut(name) else {
            debug_assert!(false, "the callers have just found the user");
            return;
        };
        if user.exists.replace(exists) != Some(exists) {
            for id in user.unknown_on.clone() {
                self.review_conditions(&id);
            }
        }
    }
}

fn names(conditions: &[AgentCondition]) -> impl Iterator<Item = &str> {
    let of_users = conditions.iter().filter(|condition| condition.kind == ConditionKind::UnknownUser);
    of_users.map(|condition| condition.subject.as_str())
}
