//! Rates an agent by the frameworks that would lose their room to an earmark there.
//!
//! When a task ends, the allocator offers its room to the framework with the lowest share. An earmark takes the room
//! before that, so the search prefers agents on which the ranking would have decided the same.

use super::{
    candidates::thousandths,
    division::ROUNDING,
    earmark::{Earmark, Priority},
    fair_shares::FairShares,
    members::Member,
    pending::PendingDemand,
    placement::Search,
};
use proto_types::{FrameworkId, Role, resources::Quantities};
use std::collections::BTreeMap;

/// Whose room an earmark would take. Earlier variants are better.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// Even after their loss, the other frameworks have as much of their shares as the earmark's framework has now.
    #[default]
    Richer,
    /// The framework's own tasks can free the room. Its share then does not grow.
    Own,
    /// Another framework would be left with less than the earmark's framework has now, and would take room back.
    Poorer,
}

/// What an earmark would cost the frameworks on an agent. Lower is better.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Loss {
    source: Source,
    /// How far another framework would fall behind the earmark's framework, as a fraction of its fair share.
    shortfall: u128,
}

/// The room that one framework has in one role on an agent.
#[derive(Debug, Default, Clone)]
struct Holding {
    used: Quantities,
    earmarked: Quantities,
    /// The most that a single task or earmark has of each resource.
    largest: Quantities,
}

/// The room of each framework on one agent.
#[derive(Debug, Default, Clone)]
pub(super) struct Holdings(BTreeMap<(FrameworkId, Role), Holding>);

/// The room that one search could take on an agent.
pub(super) struct Sources {
    /// Whether the tasks of the searching framework have enough room for one task of its demand.
    has_own_room: bool,
    /// The other frameworks that wait for resources. The rest lose nothing when their tasks end.
    rivals: Holdings,
}

impl Holding {
    fn note_size(&mut self, size: &Quantities) {
        self.largest.join(&size.minus(&self.largest));
    }

    /// The most that the framework loses to an earmark that lacks `lack`. It loses whole tasks, because its next task
    /// does not fit into what the earmark leaves of one.
    fn lost_to(&self, lack: &Quantities) -> Quantities {
        let tasks = thousandths(lack, &self.largest).div_ceil(1000);
        let held = self.used.plus(&self.earmarked);
        let left = held.minus(&self.largest.times(u32::try_from(tasks).unwrap_or(u32::MAX)));
        held.minus(&left)
    }
}

impl Holdings {
    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    pub(super) fn add_task(&mut self, framework: &FrameworkId, role: &Role, size: &Quantities) {
        let holding = self.0.entry((framework.clone(), role.clone())).or_default();
        holding.used.join(size);
        holding.note_size(size);
    }

    /// An earlier earmark counts like a task, because a later earmark takes its room when that task ends.
    fn add_earmark(&mut self, earmark: &Earmark) {
        let holding = self.0.entry((earmark.framework.clone(), earmark.role.clone())).or_default();
        holding.earmarked.join(&earmark.need);
        holding.note_size(&earmark.need);
    }
}

impl Sources {
    /// `tasks` and `earlier` are the agent's tasks, and the earmarks that would get free resources before a new one.
    pub(super) fn new(
        shares: &FairShares,
        search: &Search<'_>,
        need: &Quantities,
        tasks: &Holdings,
        earlier: &[&Earmark],
    ) -> Self {
        let mut rivals = tasks.clone();
        for earmark in earlier {
            rivals.add_earmark(earmark);
        }
        let own = rivals.0.remove(&(search.framework.clone(), search.waiting.role.clone()));
        rivals.0.retain(|(framework, role), _| shares.has_demands(framework, role));
        Self { has_own_room: own.is_some_and(|own| need.fits_in(&own.used)), rivals }
    }

    /// How many frameworks a call of `loss` looks at.
    pub(super) fn steps(&self) -> usize {
        self.rivals.0.len()
    }

    /// Rates an earmark that has to wait until ending tasks have freed `lack`. Any of the agent's tasks may end first,
    /// so this assumes the worst for each framework.
    pub(super) fn loss(&self, shares: &FairShares, search: &Search<'_>, lack: &Quantities) -> Loss {
        let about = &search.waiting.demand.resources;
        let mut lowest = u128::MAX;
        for ((framework, role), holding) in &self.rivals.0 {
            let lost = holding.lost_to(lack);
            let left = |member: &Member| member.used.plus(&holding.earmarked).minus(&lost);
            lowest = lowest.min(shares.rank_with(framework, role, about, left));
        }
        let source = if self.has_own_room {
            Source::Own
        } else if lowest >= search.rank.saturating_sub(ROUNDING) {
            Source::Richer
        } else {
            Source::Poorer
        };
        // A tie has a tiny shortfall, so a framework that stays ahead loses its room first.
        Loss { source, shortfall: (search.rank + ROUNDING).saturating_sub(lowest) }
    }
}

/// The fraction of its fair share that the demand's framework has, without the earmarks for `moving`. Work within a
/// guarantee comes before every share, so it counts as having nothing.
pub(super) fn rank_of(
    shares: &FairShares,
    framework: &FrameworkId,
    waiting: &PendingDemand,
    priority: Priority,
    moving: &Quantities,
) -> u128 {
    if priority == Priority::Guarantee {
        return 0;
    }
    let taken = |member: &Member| member.used.plus(&member.claimed).minus(moving);
    shares.rank_with(framework, &waiting.role, &waiting.demand.resources, taken)
}
