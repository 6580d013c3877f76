//! Refuses a machine that registers with a copy of an agent's disk, if the agent has volumes and another copy has run
//! later, or if the original machine still answers.
//!
//! A copy without old volumes looks just like the original machine after a reboot. Both have the agent's id and a new
//! boot id, and in both cases the agent's old link may still seem open. So the master pings the agent on the old link,
//! and makes the registering machine (the newcomer) retry. If the ping gets an answer, the newcomer is a copy. If the
//! old link times out, the master admits the newcomer.

use crate::{
    Body, LinkId, Master,
    state::timers::{Timer, TimerKey},
};
use proto_types::{
    AgentCondition, AgentId, ConditionKind,
    link::{RefusedReason, Registration, ToAgent},
    wording::span,
};
use std::{collections::BTreeMap, time::Duration};

/// The master reports a machine with a copy of an agent's disk as a condition of that agent. The condition ends if the
/// machine has not tried to register for this long.
///
/// A copy that still runs retries much more often.
const FORGET_AFTER: Duration = Duration::from_secs(30);

/// The master tracks at most this many other machines that try to register with one agent's id.
const NEWCOMERS_MAX: usize = 16;

/// How to turn a refused machine into another agent.
const SET_UP_AGAIN: &str =
    "check that it has no newer data in volumes, stop its agent, remove its work directory, and set it up again";

#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// The boot id of the machine that the master last admitted as this agent.
    own_boot: String,
    /// When another machine tries to register as this agent, the master pings the original machine. This maps the other
    /// machine's boot id to the number of that ping.
    pings: BTreeMap<String, u64>,
    /// The number of the latest ping that the original machine has answered.
    answered: u64,
    /// The timer that ends the report of a refused copy, and the agent condition that tells users about the copy.
    refused: Option<(TimerKey, AgentCondition)>,
}

impl Copies {
    pub(super) fn condition(&self) -> Option<&AgentCondition> {
        self.refused.as_ref().map(|(_, condition)| condition)
    }

    pub(super) fn admit(&mut self, boot: String) {
        self.own_boot = boot;
        self.pings = BTreeMap::new();
    }
}

impl Master {
    /// Closes the link if the registration may come from a machine with a copy of an agent's disk. Returns whether it
    /// closed the link.
    pub(super) fn refuse_copy(&mut self, link: LinkId, registration: &Registration) -> bool {
        let Some(id) = &registration.id else { return false };
        if let Some(age) = self.age_of_old_copy(id, registration) {
            self.report_old_copy(id, link, registration, age);
            self.out.push(None, Body::CloseLink(link));
            return true;
        }
        let boot = &registration.boot;
        let Some(agent) = self.agents.change_unseen(id) else { return false };
        let copies = &mut agent.copies;
        if boot.id.is_empty() || boot.id == copies.own_boot {
            return false;
        }
        if boot.was_refused_as_copy || copies.pings.get(&boot.id).is_some_and(|ping| *ping <= copies.answered) {
            self.report_copy(id, link, registration);
        } else if let Some(own) =
            agent.link.filter(|_| !copies.own_boot.is_empty() && agent.liveness.silent_since.is_none())
        {
            if !copies.pings.contains_key(&boot.id) && copies.pings.len() < NEWCOMERS_MAX {
                agent.liveness.number += 1;
                copies.pings.insert(boot.id.clone(), agent.liveness.number);
                self.out.send_agent(None, own, ToAgent::Ping(agent.liveness.number));
            }
        } else {
            return false;
        }
        self.out.push(None, Body::CloseLink(link));
        true
    }

    fn report_copy(&mut self, id: &AgentId, link: LinkId, registration: &Registration) {
        let hostname = &registration.info.hostname;
        let boot = &registration.boot.id;
        let message = format!(
            "A machine with the name {hostname} and the boot id {boot} has a copy of its work directory. It is refused, \
             because both have run at the same time. To use it as another agent, {SET_UP_AGAIN}."
        );
        let refusal = format!(
            "agent {id} has run on another machine at the same time. If that machine is gone for good, restart this agent to \
             take its place. To use this machine as another agent, {SET_UP_AGAIN}"
        );
        self.send_refusal_of_copy(id, link, &message, refusal);
    }

    /// The master does not know which directory has the newest data. It may have admitted a clone, and now refuse the
    /// original.
    fn report_old_copy(&mut self, id: &AgentId, link: LinkId, registration: &Registration, age: Duration) {
        let remedy = format!(
            "Either may have the newest data. To continue with the refused one, stop the other agent, remove the file \
             `generation` from the refused directory, and restart its agent. To use its machine as another agent, \
             {SET_UP_AGAIN}"
        );
        let hostname = &registration.info.hostname;
        let message = format!(
            "A machine with the name {hostname} was refused, because another work directory with this id has run later. \
             {remedy}."
        );
        let refusal = format!(
            "this work directory is refused, because another one with the id {id} has run {} later. One of them is a \
             clone or a restored snapshot. {remedy}",
            span(age)
        );
        self.send_refusal_of_copy(id, link, &message, refusal);
    }

    /// Shows `condition` to operators, and sends `message` to the copy.
    fn send_refusal_of_copy(&mut self, id: &AgentId, link: LinkId, condition: &str, message: String) {
        if let Some(agent) = self.agents.change_unseen(id) {
            let timer = self.timers.set(self.now.monotonic + FORGET_AFTER, Timer::ForgetCopy(id.clone()));
            let condition = AgentCondition::new(ConditionKind::HasCopy, "", condition);
            self.timers.cancel(agent.copies.refused.replace((timer, condition)).map(|(earlier, _)| earlier));
        }
        self.review_conditions(id);
        self.out.send_agent(None, link, ToAgent::Refused { reason: RefusedReason::Copy, message });
    }

    pub(super) fn note_pong_of_original(&mut self, id: &AgentId, ping: u64) {
        let Some(agent) = self.agents.change_unseen(id) else { return };
        agent.copies.answered = agent.copies.answered.max(ping.min(agent.liveness.number));
    }

    /// Ends the condition of an agent whose copy no longer tries to register.
    pub(super) fn forget_copy(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.change(id) else { return };
        agent.copies.refused = None;
        self.review_conditions(id);
    }
}
