//! Earmarks: how they are added, used by launches and removed.

use super::timing::USE_WITHIN;
use crate::{Master, offers::plan::Step};
use proto_types::{
    AgentId, FrameworkId, OfferId, Resources, Role,
    demand::KeptFor,
    resources::Quantities,
    time::{Monotonic, Wall},
};

/// Why an earmark may take room. The earlier kinds fill first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Priority {
    Place,
    Replacement,
    Guarantee,
    /// A service within its fair share.
    Service,
    FairShare,
}

/// How far an earmark is. Each state includes what the earlier ones have reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    /// It lacks room, and a limit or a guarantee keeps it from taking what is free.
    Bounded,
    /// It lacks room until tasks end.
    Collecting,
    /// It has enough, but a part is on offer for other tasks.
    Returning,
    /// It waits for the other earmarks of its gang.
    Full,
    /// A task can start in it. Its next offer ignores the framework's filters.
    Ready,
    Offered,
}

/// All agents fill their earmarks in the order of these ids, so two gangs never wait for each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct EarmarkId {
    pub(crate) priority: Priority,
    number: u64,
}

/// A claim on the room of one agent, for one task or for a gang's tasks there.
#[derive(Debug)]
pub(crate) struct Earmark {
    pub(crate) framework: FrameworkId,
    pub(crate) role: Role,
    pub(crate) agent: AgentId,
    pub(crate) purpose: KeptFor,
    pub(crate) need: Quantities,
    /// Without the part that is on offer.
    pub(crate) kept: Resources,
    pub(crate) offer: Option<KeptOffer>,
    /// What it may keep although guarantees are unmet, because replaced tasks have freed it.
    pub(super) inherited: Quantities,
    pub(crate) state: State,
    /// Whether it may take the room in which unused guarantees are kept. They move to another agent then.
    pub(super) moves_guarantees: bool,
    /// Whether the master has killed a task for the guarantees on its agent.
    pub(super) has_killed: bool,
    pub(super) made: Monotonic,
    /// Until then, its scheduler has to use ready room, stop the tasks that it replaces, or want its place.
    pub(super) deadline: Monotonic,
    /// When it was last offered.
    pub(crate) offered_at: Monotonic,
    /// When its demand can start at the latest. Only known while other demands could use the time.
    pub(crate) start: Option<Wall>,
    /// The end of a place.
    pub(super) expires: Monotonic,
}

/// Kept room that is on offer. It returns to its earmark unless a task takes it.
#[derive(Debug)]
pub(crate) struct KeptOffer {
    pub(crate) id: OfferId,
    pub(crate) amounts: Quantities,
    /// Whether the demand itself can start on the offer.
    pub(crate) is_ready: bool,
    /// For backfill: when its tasks must have ended.
    pub(crate) until: Option<Wall>,
}

impl Earmark {
    pub(super) fn new(
        framework: &FrameworkId,
        role: &Role,
        agent: AgentId,
        purpose: KeptFor,
        need: Quantities,
        now: Monotonic,
    ) -> Self {
        Self {
            framework: framework.clone(),
            role: role.clone(),
            agent,
            purpose,
            need,
            kept: Resources::default(),
            offer: None,
            inherited: Quantities::default(),
            state: State::Collecting,
            moves_guarantees: false,
            has_killed: false,
            made: now,
            deadline: now + USE_WITHIN,
            offered_at: now,
            start: None,
            expires: now,
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.state >= State::Ready
    }

    /// Those of the amounts whose names it needs.
    pub(super) fn relevant(&self, amounts: &Quantities) -> Quantities {
        self.need.iter().map(|(name, _)| (name.clone(), amounts.get(name))).collect()
    }

    /// The kept room with the part that is on offer.
    pub(crate) fn collected(&self) -> Quantities {
        let mut amounts = self.offer.as_ref().map(|offer| offer.amounts.clone()).unwrap_or_default();
        amounts.add(&self.kept);
        amounts
    }
}

pub(super) fn need_of<'a>(earmarks: impl Iterator<Item = &'a Earmark>) -> Quantities {
    earmarks.fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.need))
}

impl Master {
    pub(super) fn add_earmark(&mut self, priority: Priority, earmark: Earmark) {
        let Some(agent) = self.agents.change_unseen(&earmark.agent) else { return };
        self.demands.earmarks_made += 1;
        let id = EarmarkId { priority, number: self.demands.earmarks_made };
        agent.earmarks.insert(id);
        self.agents.to_keep.insert(earmark.agent.clone());
        let list = self.demands.lists.entry(earmark.framework.clone()).or_default();
        match earmark.purpose.demand().and_then(|demand| list.waiting.get_mut(demand)) {
            Some(waiting) => waiting.earmarks.insert(id),
            None => list.places.insert(id),
        };
        self.demands.earmarks.insert(id, earmark);
    }

    /// Frees the earmark's room. A gang loses all its earmarks.
    pub(super) fn remove_earmark(&mut self, id: EarmarkId) {
        if !self.demands.earmarks.contains_key(&id) {
            return;
        }
        for id in self.demands.group_of(id) {
            self.set_kept(id, Resources::default());
            let Some(earmark) = self.demands.earmarks.swap_remove(&id) else { continue };
            if let Some(agent) = self.agents.change_unseen(&earmark.agent) {
                agent.earmarks.remove(&id);
            }
            let Some(list) = self.demands.lists.get_mut(&earmark.framework) else { continue };
            list.places.remove(&id);
            if let Some(waiting) = earmark.purpose.demand().and_then(|demand| list.waiting.get_mut(demand)) {
                waiting.earmarks.remove(&id);
                waiting.full -= usize::from(earmark.state >= State::Full);
                waiting.collected -= usize::from(earmark.state >= State::Returning);
            }
        }
    }

    pub(crate) fn remove_earmarks(&mut self, ids: Vec<EarmarkId>) {
        ids.into_iter().for_each(|id| self.remove_earmark(id));
    }

    /// The agent's earmarks, in the order in which they fill.
    pub(crate) fn earmarks_on(&self, agent: &AgentId) -> impl Iterator<Item = (EarmarkId, &Earmark)> + use<'_> {
        let ids = self.agents.get(agent).into_iter().flat_map(|agent| &agent.earmarks);
        ids.map(|id| (*id, &self.demands.earmarks[id]))
    }

    pub(super) fn earmarks_of(&self, framework: &FrameworkId) -> Vec<EarmarkId> {
        let Some(list) = self.demands.lists.get(framework) else { return Vec::new() };
        list.waiting.values().flat_map(|waiting| &waiting.earmarks).chain(&list.places).copied().collect()
    }

    /// The framework takes offers again, so the next round looks at its kept room.
    pub(crate) fn offer_kept_room(&mut self, framework: &FrameworkId) {
        for id in self.earmarks_of(framework) {
            let earmark = &self.demands.earmarks[&id];
            self.demands.to_offer.extend((!earmark.kept.is_empty()).then(|| earmark.agent.clone()));
        }
    }

    /// The framework has launched or reserved something, so it has a reason to withdraw a demand.
    pub(crate) fn note_use_of_room(&mut self, framework: &FrameworkId) {
        if let Some(list) = self.demands.lists.get_mut(framework) {
            list.last_launch = Some(self.now.monotonic);
        }
    }

    /// Ends the earmarks that the launches of this step use.
    pub(crate) fn use_earmarks(&mut self, framework: &FrameworkId, step: &Step) {
        if step.launches.is_empty() {
            return;
        }
        self.note_use_of_room(framework);
        self.demands.launched += step.launches.iter().map(|launch| launch.tasks.len() as u64).sum::<u64>();
        let (now, launched, first) = (self.now.monotonic, self.demands.launched, &step.launches[0].tasks);
        // A queue that refills has the same count after a launch.
        let waiting = self.demands.lists.get_mut(framework).map(|list| &mut list.waiting).zip(first.first());
        let served = waiting.and_then(|(all, task)| match &task.options.demand_id {
            Some(id) => all.get_mut(id),
            None => all.values_mut().next().filter(|one| one.can_start_in(&task.resources.quantities())),
        });
        served.into_iter().for_each(|waiting| waiting.note_start(now, launched));
        for id in self.used_earmarks(step) {
            let Some(purpose) = self.demands.earmarks.get(&id).map(|earmark| earmark.purpose.clone()) else { continue };
            self.begin_turn(id);
            self.remove_earmark(id);
            if let Some(waiting) = purpose.demand().and_then(|demand| self.demands.get_mut(framework, demand)) {
                waiting.note_start(now, launched);
                // The new wait gives the scheduler time to lower the count.
                (waiting.since, waiting.refusals, waiting.avoided, waiting.delayed_by) = (now, 0, [].into(), [].into());
            }
        }
    }

    /// A task uses an earmark of the demand that it names. Otherwise, one is used if a task has its size, or its room is gone.
    fn used_earmarks(&self, step: &Step) -> Vec<EarmarkId> {
        let is_offered = |offer: &KeptOffer| offer.is_ready && step.offers.contains(&offer.id);
        let mut offered: Vec<_> =
            self.earmarks_on(&step.agent).filter(|(_, one)| one.offer.as_ref().is_some_and(is_offered)).collect();
        if offered.is_empty() {
            return Vec::new();
        }
        let (mut used, mut left, mut are_named) = (Vec::new(), step.left.quantities(), true);
        if need_of(offered.iter().map(|(_, one)| *one)).fits_in(&left) {
            // The tasks may have used the free rest. A place that they have replaced is soon freed anyway.
            offered.retain(|(id, _)| id.priority != Priority::Place);
        }
        let tasks = step.launches.iter().flat_map(|one| one.tasks.iter().take(if one.group { 1 } else { usize::MAX }));
        for task in tasks.filter(|task| task.successor_of().is_none()) {
            let (amounts, named) = (task.resources.quantities(), task.options.demand_id.as_deref());
            let serves = |one: &Earmark| named.zip(one.purpose.demand()).map_or(one.need == amounts, |(a, b)| a == b);
            let served = offered.iter().position(|(_, one)| serves(one)).map(|index| offered.remove(index).0);
            // A name without an earmark must not keep the room that it has taken collecting for ever.
            are_named &= named.and(served).is_some();
            used.extend(served);
        }
        for (id, earmark) in offered {
            match earmark.need.fits_in(&left) {
                true => left = left.minus(&earmark.need),
                false => used.extend((!are_named || id.priority == Priority::Place).then_some(id)),
            }
        }
        used
    }
}
