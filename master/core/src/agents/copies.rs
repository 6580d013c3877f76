//! Refuses a machine that registers with a copy of an agent's disk, if the copy's volumes are out of date, or if the
//! original machine still answers.
//!
//! A copy without old volumes looks just like the original machine after a reboot. Both have the agent's id and a new
//! boot id, and in both cases the agent's old link may still seem open. So the master pings the agent on the old link,
//! and makes the registering machine (the newcomer) retry. If the ping gets an answer, the newcomer is a copy. If the
//! old link times out, the master admits the newcomer.

use crate::{Body, LinkId, Master};
use proto_types::{
    AgentCondition, AgentId, ConditionKind,
    link::{RefusedReason, Registration, ToAgent},
    time::Monotonic,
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

#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// The boot id of the machine that the master last admitted as this agent.
    own_boot: String,
    /// When another machine tries to register as this agent, the master pings the original machine. This maps the other
    /// machine's boot id to the number of that ping.
    pings: BTreeMap<String, u64>,
    /// The number of the latest ping that the original machine has answered.
    answered: u64,
    /// When the master last refused a machine with a copy of the agent's disk, and the agent condition that tells users
    /// about the copy.
    refused: Option<(Monotonic, AgentCondition)>,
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
        const REMEDY: &str = "check that it has no newer data in volumes, stop its agent, remove its work directory, and set it up again";
        let hostname = &registration.info.hostname;
        let boot = &registration.boot.id;
        let message = format!(
            "A machine with the name {hostname} and the boot id {boot} has a copy of its work directory. It is refused while \
             this agent answers. To use it as another agent, {REMEDY}."
        );
        let refusal = format!(
            "agent {id} has run on another machine at the same time. If that machine is gone for good, restart this agent to \
             take its place. To use this machine as another agent, {REMEDY}"
        );
        self.send_refusal_of_copy(id, link, &message, refusal);
    }

    fn report_old_copy(&mut self, id: &AgentId, link: LinkId, registration: &Registration, age: Duration) {
        const REMEDY: &str = "If the original work directory still exists, use that one. To continue with the old data \
             instead, remove the file `generation` from the copy's work directory, and restart its agent. To use a clone \
             as another agent, stop its agent, remove its work directory, and set it up again";
        let hostname = &registration.info.hostname;
        let message = format!(
            "A machine with the name {hostname} was refused, because it has an old copy of the agent's work directory, \
             as a clone or a restored snapshot does. Its persistent volumes are out of date. {REMEDY}."
        );
        let refusal = format!(
            "this work directory is an old copy, as in a clone or a restored snapshot. Agent {id} has run for {} since \
             the copy was made, so the persistent volumes here are out of date. {REMEDY}",
            span(age)
        );
        self.send_refusal_of_copy(id, link, &message, refusal);
    }

    /// Shows `condition` to operators, and sends `message` to the copy.
    fn send_refusal_of_copy(&mut self, id: &AgentId, link: LinkId, condition: &str, message: String) {
        if let Some(agent) = self.agents.change_unseen(id) {
            agent.copies.refused =
                Some((self.now.monotonic, AgentCondition::new(ConditionKind::HasCopy, "", condition)));
        }
        self.review_conditions(id);
        self.out.send_agent(None, link, ToAgent::Refused { reason: RefusedReason::Copy, message });
    }

    pub(super) fn note_pong_of_original(&mut self, id: &AgentId, ping: u64) {
        let Some(agent) = self.agents.change_unseen(id) else { return };
        agent.copies.answered = agent.copies.answered.max(ping.min(agent.liveness.number));
        if agent.copies.refused.take_if(|(at, _)| self.now.monotonic.since(*at) >= FORGET_AFTER).is_some() {
            self.review_conditions(id);
        }
    }
}
