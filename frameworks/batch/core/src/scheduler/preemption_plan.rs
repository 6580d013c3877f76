//! Chooses the attempts that make room for a waiting element: the least important and youngest, and no more than needed.

use super::{
    enqueue::level_of,
    order::Candidate,
    placement::{Needs, NodeResources, Shape, is_whole},
    preemption::{KeptAgents, allowed_preemption},
    queue::Level,
};
use crate::{Batch, Phase, View, tasks::attempts::RankState};
use batch_api::{ElementId, Spec, policy::Preemption};
use proto_types::{AgentId, AgentInfo, resources::Quantities};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// A plan must not take long: it looks at so many agents and running attempts, for all candidates together.
const STEPS_MAX: usize = 200_000;

/// The cluster as it will be when the attempts that are ending have ended.
pub(super) struct Plan {
    agents: Vec<PlannedAgent>,
    /// The attempts that go on, the first to be preempted first.
    running: Vec<Running>,
    /// The requests for which no room can be made.
    hopeless: BTreeSet<Request>,
    steps: usize,
}

/// What decides whether room can be made for an element: its shape, QOS and partition.
pub(super) type Request = (Shape, Option<String>, Option<Arc<str>>);

impl Candidate {
    pub(super) fn request(&self) -> Request {
        (Shape::of(&self.spec), self.spec.qos().map(str::to_owned), self.partition.clone())
    }
}

struct PlannedAgent {
    id: AgentId,
    info: Arc<AgentInfo>,
    free: Quantities,
    /// The part that no attempt holds. Another framework may have taken it.
    idle: Quantities,
    /// Whether a preempted attempt still runs there.
    has_victims: bool,
}

struct Running {
    id: ElementId,
    spec: Arc<Spec>,
    /// What it has, by the position of the agent.
    held: Vec<(usize, Quantities)>,
    rank: (Level, Reverse<u64>, Reverse<ElementId>),
}

/// The place of an element.
pub(super) struct Room {
    /// The number of its tasks on each agent.
    pub(super) agents: BTreeMap<AgentId, u32>,
    /// Those that have to be preempted now.
    pub(super) victims: Vec<(ElementId, Preemption)>,
    /// Whether these or earlier victims are still there.
    pub(super) awaits_victims: bool,
    /// Whether the room of the victims is only enough together with idle room.
    pub(super) needs_idle_room: bool,
}

/// The search of one element: what each agent would have free, and how many of its tasks would fit there.
struct Search<'a, 'spec> {
    needs: Needs<'spec>,
    agents: &'a [PlannedAgent],
    is_usable: Vec<bool>,
    free: Vec<Quantities>,
    fits: Vec<(usize, u32)>,
    /// The sum of `fits`.
    total: u64,
}

impl Plan {
    pub(super) fn new(batch: &Batch) -> Self {
        let in_service = batch.known_agents.iter().filter(|(_, info)| batch.view.is_in_service(&info.hostname));
        let planned = |(id, info): (&AgentId, &Arc<AgentInfo>)| {
            let mut free = batch.preemptions.leftovers.get(id).map(|(_, left)| left.clone()).unwrap_or_default();
            batch.end_times.freed(id).into_iter().for_each(|freed| free.join(freed));
            PlannedAgent { id: id.clone(), info: Arc::clone(info), idle: free.clone(), free, has_victims: false }
        };
        let mut agents: Vec<PlannedAgent> = in_service.map(planned).collect();
        let mut running = Vec::new();
        for (id, attempt) in &batch.attempts {
            let (Some(job), Some(element)) = (batch.job(id.job), batch.element(*id)) else { continue };
            // Nobody knows when an agent that does not answer would free anything.
            if element.waits_on_agent() || attempt.ranks.iter().any(|rank| matches!(rank, RankState::Unreachable(_))) {
                continue;
            }
            // The room of a reclaimed attempt goes to another role.
            if attempt.ends.is_reclaimed() {
                continue;
            }
            let spec = element.spec_for_attempt(&job.spec);
            let held = batch.held_by(*id, &spec, element).into_iter().filter_map(|part| {
                Some((agents.binary_search_by(|agent| agent.id.cmp(&part.agent)).ok()?, part.amounts))
            });
            let held: Vec<(usize, Quantities)> = held.collect();
            if element.phase == (Phase::Active { ending: None }) && attempt.killed.is_none() {
                let rank =
                    (level_of(&batch.view.policy, &spec, spec.partition()), Reverse(element.begun_ms), Reverse(*id));
                running.push(Running { id: *id, spec, held, rank });
                continue;
            }
            for (at, amounts) in held {
                agents[at].free.join(&amounts);
                agents[at].has_victims |= element.preemption().is_some();
            }
        }
        running.sort_unstable_by_key(|one| one.rank);
        Self { agents, running, hopeless: BTreeSet::new(), steps: 0 }
    }

    /// Finds a place for an element and counts it as used. None if even all allowed preemptions would not be enough.
    pub(super) fn make_room(
        &mut self,
        view: &View,
        candidate: &Candidate,
        claim: Option<&KeptAgents>,
        now_ms: u64,
    ) -> Option<Room> {
        let spec = &*candidate.spec;
        let partition = candidate.partition.as_deref();
        let request = candidate.request();
        if self.steps >= STEPS_MAX || self.hopeless.contains(&request) {
            return None;
        }
        self.steps += self.agents.len();
        let mut search =
            Search::new(spec, &self.agents, |agent| view.may_use(spec, partition, &agent.id, &agent.info, now_ms));
        let mut chosen = Vec::new();
        let mut places = claim.and_then(|claim| search.claimed(claim)).or_else(|| search.place());
        for (position, one) in self.running.iter().enumerate() {
            if places.is_some() {
                break;
            }
            self.steps += 1;
            let is_in_the_way =
                one.id.job != candidate.element.job && one.held.iter().any(|(at, _)| search.is_usable[*at]);
            if let Some(how) = allowed_preemption(&view.policy, spec, partition, &one.spec).filter(|_| is_in_the_way) {
                search.change(one, true);
                chosen.push((position, how));
                places = search.place();
            }
        }
        let Some(places) = places else {
            self.hopeless.insert(request);
            return None;
        };
        // The more important ones are spared first.
        chosen.reverse();
        chosen.retain(|(position, _)| !search.spare(&self.running[*position], &places));
        let needs = search.needs;
        let free = search.free;
        let victims = chosen.into_iter().map(|(position, how)| (self.running.remove(position), how.clone()));
        let victims: Vec<(Running, Preemption)> = victims.collect();
        for (at, _) in victims.iter().flat_map(|(victim, _)| &victim.held) {
            self.agents[*at].free = free[*at].clone();
            self.agents[*at].has_victims = true;
        }
        let used: BTreeMap<usize, u32> = places.into_iter().collect();
        let mut needs_idle_room = false;
        for (at, tasks) in &used {
            let agent = &mut self.agents[*at];
            let needed = if needs.exclusive { agent.free.clone() } else { needs.amounts_on(&agent.info, *tasks) };
            needs_idle_room |= !needed.fits_in(&agent.free.minus(&agent.idle));
            agent.free = agent.free.minus(&needed);
        }
        Some(Room {
            agents: used.iter().map(|(at, tasks)| (self.agents[*at].id.clone(), *tasks)).collect(),
            victims: victims.into_iter().map(|(victim, how)| (victim.id, how)).collect(),
            awaits_victims: used.keys().any(|at| self.agents[*at].has_victims),
            needs_idle_room,
        })
    }
}

impl<'a, 'spec> Search<'a, 'spec> {
    fn new(spec: &'spec Spec, agents: &'a [PlannedAgent], is_usable: impl Fn(&PlannedAgent) -> bool) -> Self {
        let mut search = Self {
            needs: Needs::of(spec),
            agents,
            is_usable: agents.iter().map(is_usable).collect(),
            free: agents.iter().map(|agent| agent.free.clone()).collect(),
            fits: (0..agents.len()).map(|at| (at, 0)).collect(),
            total: 0,
        };
        (0..agents.len()).for_each(|at| search.count(at));
        search
    }

    fn count(&mut self, at: usize) {
        let info = &*self.agents[at].info;
        let free = &self.free[at];
        let room = NodeResources { info, free, is_whole: is_whole(info, free) };
        let fits = if self.is_usable[at] { self.needs.fits(&room) } else { 0 };
        self.total = self.total - u64::from(self.fits[at].1) + u64::from(fits);
        self.fits[at].1 = fits;
    }

    /// Counts an attempt's resources as free, or as used again.
    fn change(&mut self, attempt: &Running, is_freed: bool) {
        for (at, amounts) in &attempt.held {
            if is_freed {
                self.free[*at].join(amounts);
            } else {
                self.free[*at] = self.free[*at].minus(amounts);
            }
            self.count(*at);
        }
    }

    /// The claimed places, if they still have room. The master keeps only these, and other free room may be gone.
    fn claimed(&self, claim: &KeptAgents) -> Option<Vec<(usize, u32)>> {
        let place = |(id, tasks): (&AgentId, &u32)| {
            let at = self.agents.binary_search_by(|agent| agent.id.cmp(id)).ok()?;
            (self.fits[at].1 >= *tasks).then_some((at, *tasks))
        };
        claim.agents.iter().map(place).collect()
    }

    fn place(&self) -> Option<Vec<(usize, u32)>> {
        let agents = self.agents.iter().map(|agent| &*agent.info);
        (self.total >= u64::from(self.needs.tasks)).then(|| self.needs.place(&self.fits, agents))?
    }

    /// Lets an attempt go on if these places do not need its resources. Returns whether it does go on.
    fn spare(&mut self, attempt: &Running, places: &[(usize, u32)]) -> bool {
        self.change(attempt, false);
        let is_spared = places.iter().all(|(at, tasks)| self.fits[*at].1 >= *tasks);
        if !is_spared {
            self.change(attempt, true);
        }
        is_spared
    }
}
