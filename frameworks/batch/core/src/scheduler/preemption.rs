//! Stops running jobs for more important ones, and keeps their resources for those.
//!
//! A full cluster makes no offers, so this does not happen in rounds. Only the choice of a victim is stored: each plan
//! counts the resources of attempts that are ending as free, so a new leader preempts nobody twice.

use super::{
    nodes::Node,
    preemption_plan::{Plan, Request, Room},
};
use crate::{Batch, Element, Job, Preempted, tasks::control::KILL_GRACE_SECONDS};
use batch_api::{
    ElementId, Ending, JobId, Spec,
    policy::{NORMAL_QOS, Policy, PreemptMode, Preemption},
};
use framework_core::Packing;
use proto_types::{AgentId, TaskId, control::PreemptionSignal, resources::Quantities, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const PLAN_EVERY: Duration = Duration::from_secs(1);

/// The most waiting elements in one plan. Each may need a demand of its own.
const CANDIDATES_MAX: usize = 200;

/// For so long after the end of its victims, agents are kept for a job.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(15);

/// Refused resources are offered again within this time, unless another framework has taken them.
const LEFTOVER_TIMEOUT: Duration = Duration::from_secs(65);

/// How a job is preempted if its QOS does not say.
static DEFAULT: Preemption = Preemption { mode: PreemptMode::Requeue, signal: None, grace_time: None };

#[derive(Debug, Default)]
pub(crate) struct Preemptions {
    /// What the last round has left of each agent's offers, and when.
    pub(super) leftovers: BTreeMap<AgentId, (Monotonic, Quantities)>,
    /// What waited at the last plan. Other requests have not seen the free resources yet.
    waiting: BTreeSet<Request>,
    claims: Vec<KeptAgents>,
    /// The preempted tasks on the claimed agents.
    pub(crate) victims: BTreeMap<AgentId, Vec<TaskId>>,
    planned: Monotonic,
}

/// The agents on which room is being made for an element.
#[derive(Debug)]
pub(crate) struct KeptAgents {
    pub(crate) element: ElementId,
    /// The number of its tasks on each agent.
    pub(crate) agents: BTreeMap<AgentId, u32>,
    until: Monotonic,
    /// Whether its victims still run, because it needs idle room that the master may not have kept.
    is_unverified: bool,
}

fn has_preemption(policy: &Policy) -> bool {
    policy.qos.values().any(|qos| !qos.preempts.is_empty())
        || policy.partitions.values().any(|one| one.preemption.is_some())
}

fn partition_priority(policy: &Policy, name: Option<&str>) -> i32 {
    name.and_then(|name| policy.partitions.get(name)).map_or(0, |partition| partition.priority)
}

/// The QOS whose jobs this job may preempt.
fn preempted_qos<'a>(policy: &'a Policy, spec: &Spec) -> &'a [String] {
    policy.qos.get(spec.qos().unwrap_or(NORMAL_QOS)).map_or(&[], |qos| &qos.preempts)
}

fn preempts_any(policy: &Policy, spec: &Spec) -> bool {
    let highest = spec.partitions().map(|name| partition_priority(policy, Some(name))).max().unwrap_or(0);
    !preempted_qos(policy, spec).is_empty()
        || policy.partitions.values().any(|other| other.preemption.is_some() && other.priority < highest)
}

/// How a job in this partition may preempt another. Never one in a more important partition, which could do the same.
pub(super) fn allowed_preemption<'a>(
    policy: &'a Policy,
    spec: &Spec,
    partition: Option<&str>,
    victim: &Spec,
) -> Option<&'a Preemption> {
    let own = partition_priority(policy, partition);
    let other = partition_priority(policy, victim.partition());
    let qos = victim.qos().unwrap_or(NORMAL_QOS);
    let of_partition = || policy.partitions.get(victim.partition()?)?.preemption.as_ref();
    if own >= other && preempted_qos(policy, spec).iter().any(|name| name == qos) {
        let of_qos = policy.qos.get(qos).and_then(|qos| qos.preemption.as_ref());
        return Some(of_qos.or_else(of_partition).unwrap_or(&DEFAULT));
    }
    of_partition().filter(|_| own > other)
}

impl Batch {
    pub(crate) fn preempt_on_tick(&mut self) {
        let now = self.now.monotonic;
        if now < self.preemptions.planned + PLAN_EVERY {
            return;
        }
        self.preemptions.planned = now;
        self.preemptions.leftovers.retain(|_, (since, _)| now < *since + LEFTOVER_TIMEOUT);
        let mut waiting = BTreeSet::new();
        let mut plan = None;
        let mut rooms = Vec::new();
        if self.view.subscribed && has_preemption(&self.view.policy) {
            let preempts = |job: &Job| preempts_any(&self.view.policy, &job.spec);
            self.visit_startable(CANDIDATES_MAX, preempts, |candidate| {
                let request = candidate.request();
                let has_waited = self.preemptions.waiting.contains(&request);
                waiting.insert(request);
                if !has_waited {
                    return false;
                }
                let plan = plan.get_or_insert_with(|| Plan::new(self));
                let claim = self.preemptions.claims.iter().find(|claim| claim.element == candidate.element);
                let Some(room) = plan.make_room(&self.view, candidate, claim, self.now.wall.0) else { return false };
                rooms.push((candidate.element, room));
                true
            });
        }
        self.needs_revive |= !waiting.is_subset(&self.preemptions.waiting);
        self.preemptions.waiting = waiting;
        self.claim_rooms(rooms);
    }

    /// Demands the rooms and preempts their victims. If a claim needs idle room that was not offered for it yet, its
    /// victims run until the next plan, which knows whether the master could keep that room.
    fn claim_rooms(&mut self, rooms: Vec<(ElementId, Room)>) {
        let now = self.now.monotonic;
        let before = std::mem::take(&mut self.preemptions.claims);
        let mut chosen = BTreeSet::new();
        let mut victims = Vec::new();
        for (element, room) in rooms {
            let earlier = before.iter().find(|claim| claim.element == element);
            let is_new = earlier.is_none_or(|claim| claim.agents != room.agents);
            chosen.extend(room.victims.iter().map(|(victim, _)| *victim));
            // The room of a task that has ended since may have gone to another framework's demand.
            let has_unseen_room = room.agents.keys().any(|agent| self.end_times.freed(agent).is_some());
            let is_unverified =
                (is_new || has_unseen_room) && room.needs_idle_room && !room.victims.is_empty() && !self.holds_offers;
            if is_unverified {
                room.agents.keys().for_each(|agent| self.verify_idle_room(agent));
            } else {
                victims.extend(room.victims.into_iter().map(|(victim, how)| (victim, how, element.job)));
            }
            let until = if room.awaits_victims { Some(now + CLAIM_TIMEOUT) } else { earlier.map(|claim| claim.until) };
            let claim = until.filter(|until| now < *until).map(|until| KeptAgents {
                element,
                agents: room.agents,
                until,
                is_unverified,
            });
            self.preemptions.claims.extend(claim);
        }
        self.preemptions.victims = self.preempted_tasks(&chosen);
        if !self.preemptions.claims.is_empty() {
            // The master must know who gets the room before a victim ends.
            self.state_demands();
        }
        victims.iter().for_each(|(victim, how, by)| self.preempt(*victim, how, *by));
    }

    /// Forgets the agent's idle room, and asks for a new offer of it.
    fn verify_idle_room(&mut self, agent: &AgentId) {
        self.preemptions.leftovers.remove(agent);
        self.nodes.remove_declined(agent);
        self.end_times.offered(agent);
        self.needs_revive = true;
        self.has_declined_offers = true;
    }

    /// The tasks of these and of earlier victims on the claimed agents.
    fn preempted_tasks(&self, chosen: &BTreeSet<ElementId>) -> BTreeMap<AgentId, Vec<TaskId>> {
        let agents = self.preemptions.claims.iter().flat_map(|claim| claim.agents.keys());
        let mut tasks: BTreeMap<AgentId, Vec<TaskId>> = agents.map(|agent| (agent.clone(), Vec::new())).collect();
        let near: BTreeSet<ElementId> =
            tasks.keys().flat_map(|agent| self.end_times.on(agent)).map(|(id, _)| id).collect();
        for id in near {
            let Some(victim) = self.element(id).filter(|one| chosen.contains(&id) || one.preemption().is_some()) else {
                continue;
            };
            for (task, rank) in self.tasks_of(id).into_iter().zip(&victim.ranks) {
                if let Some(there) = tasks.get_mut(rank.agent.as_str()) {
                    there.push(task);
                }
            }
        }
        tasks
    }

    fn preempt(&mut self, id: ElementId, how: &Preemption, by: JobId) {
        let (Some(job), Some(element)) = (self.job(id.job), self.element(id)) else { return };
        let requeues = how.mode == PreemptMode::Requeue && job.spec.requeue && !job.is_interactive();
        let ending = if requeues { Ending::Requeued } else { Ending::Cancelled };
        let usual_grace = self.view.policy.kill_grace_seconds(&job.spec).unwrap_or(KILL_GRACE_SECONDS);
        let preempted = Preempted {
            by,
            at_ms: self.now.wall.0,
            signal: how.signal_number().unwrap_or(PreemptionSignal::TERM),
            grace_seconds: how.grace_time.map(|time| time.0).filter(|seconds| *seconds > 0).unwrap_or(usual_grace),
            ending,
        };
        let suspended_ms = element.suspended_ms(self.now.wall.0);
        let successors = self.successors_near(job, element);
        let element = element.clone().asked_to_end(ending, self.now.wall.0);
        for successor in successors {
            self.end_attempt(successor, Ending::Requeued);
        }
        self.control(id, element, |control| {
            control.suspended_ms = suspended_ms;
            control.suspended_since_ms = None;
            control.preempted = Some(preempted);
        });
        self.kill(id);
    }

    /// The elements that wait on the same agent, and might inherit this one's resources.
    fn successors_near(&self, job: &Job, element: &Element) -> Vec<ElementId> {
        let agent = |element: &Element| element.ranks.first().map(|rank| rank.agent.clone());
        let is_near = |other: &Element| other.waits_on_agent() && agent(other) == agent(element);
        self.active_elements(job.id).filter(|id| self.element(*id).is_some_and(is_near)).collect()
    }

    /// The claims of elements that still wait.
    pub(crate) fn open_claims(&self) -> impl Iterator<Item = &KeptAgents> {
        self.preemptions.claims.iter().filter(|claim| {
            let job = self.job(claim.element.job);
            job.is_some_and(|job| job.may_start(self.now.wall.0) && job.ready.contains(&claim.element.index))
        })
    }

    /// The jobs for which others were preempted, once for each element.
    pub(super) fn preemptors(&self) -> Vec<JobId> {
        self.open_claims().map(|claim| claim.element.job).collect()
    }

    /// Takes the agents out of a round that are not ready for their preemptors yet, and sets their room aside.
    pub(super) fn keep_for_preemptors(&mut self, nodes: &mut [Node], free: &mut [Quantities]) {
        let claimed: BTreeSet<AgentId> = self.open_claims().flat_map(|claim| claim.agents.keys().cloned()).collect();
        for (node, free) in nodes.iter_mut().zip(free).filter(|(node, _)| claimed.contains(&node.agent)) {
            if node.launched.is_empty() {
                let is_unverified = |claim: &KeptAgents| claim.is_unverified && claim.agents.contains_key(&node.agent);
                if !node.kept.is_empty() || !self.preemptions.claims.iter().any(is_unverified) {
                    self.note_leftovers(std::slice::from_ref(node));
                }
                if self.holds_offers {
                    self.nodes.keep(node.clone());
                } else {
                    self.set_aside(node.clone());
                }
                node.declined = None;
                node.offers = Vec::new();
                node.packing = Packing::default();
                node.is_whole = false;
            }
            node.is_taken = true;
            *free = Quantities::default();
        }
    }

    /// Remembers what a round does not use, because refused resources are not offered again for a while.
    pub(super) fn note_leftovers(&mut self, nodes: &[Node]) {
        if has_preemption(&self.view.policy) {
            let left = |node: &Node| (node.agent.clone(), (self.now.monotonic, node.packing.left().quantities()));
            let offered = nodes.iter().filter(|node| !node.offers.is_empty() && node.deadline_ms.is_none());
            self.preemptions.leftovers.extend(offered.map(left));
        }
    }
}
