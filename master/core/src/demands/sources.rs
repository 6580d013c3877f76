//! Rates an agent by which frameworks would lose resources if a new earmark waited there.
//!
//! When a task ends, the allocator normally offers its resources to the framework with the lowest share. An earmark
//! takes those resources first. So the search prefers agents on which the earmark only takes resources from frameworks
//! that have more than the earmark's own framework.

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

/// Whose resources a new earmark would take. Earlier variants are better.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    /// Each other framework would still have at least the fraction of its fair share that the earmark's
    /// framework has now.
    #[default]
    Richer,
    /// The earmark's framework runs enough on the agent to free the resources itself. Its share then does not grow.
    Own,
    /// Another framework would fall behind the earmark's framework, and would then take resources back.
    Poorer,
}

/// How much a new earmark would harm the frameworks that have tasks on an agent. Lower is better.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Loss {
    source: Source,
    /// How far the worst affected framework would fall behind the earmark's framework. Both are measured in fractions
    /// of their fair shares.
    shortfall: u128,
}

/// The resources of one framework's tasks and earmarks, in one role and on one agent.
#[derive(Debug, Default, Clone)]
struct Holding {
    used: Quantities,
    earmarked: Quantities,
    /// For each kind of resource, the largest amount that one of these tasks or earmarks has.
    largest: Quantities,
}

/// The resources that each framework holds on one agent.
#[derive(Debug, Default, Clone)]
pub(super) struct Holdings(BTreeMap<(FrameworkId, Role), Holding>);

/// The frameworks from which a new earmark could take resources on one agent.
pub(super) struct Sources {
    /// Whether the searching framework's own tasks on the agent use enough resources for one task of its demand.
    has_own_room: bool,
    /// The other frameworks that have demands. The search assumes that a framework without demands does not want the
    /// resources of its ended tasks back.
    rivals: Holdings,
}

impl Holding {
    fn note_size(&mut self, size: &Quantities) {
        self.largest.join(&size.minus(&self.largest));
    }

    /// Estimates the resources that the framework loses to an earmark that still needs `lack`. The estimate rounds
    /// up to whole tasks. For example, if the earmark takes 1 CPU of an ended 4-CPU task, the next such task no
    /// longer fits.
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

    /// Counts an earmark that is ahead of the new earmark like a running task. Its task will start first, and the new
    /// earmark may then take that task's resources.
    fn add_earmark(&mut self, earmark: &Earmark) {
        let holding = self.0.entry((earmark.framework.clone(), earmark.role.clone())).or_default();
        holding.earmarked.join(&earmark.need);
        holding.note_size(&earmark.need);
    }
}

impl Sources {
    /// `tasks` has the resources of the agent's running tasks. `earlier` has the agent's earmarks that would get free
    /// resources before a new earmark does.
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
    /// so each framework is rated as if its tasks alone had to free `lack`.
    pub(super) fn loss(&self, shares: &FairShares, search: &Search<'_>, lack: &Quantities) -> Loss {
        let about = &search.waiting.demand.resources;
        let mut lowest = u128::MAX;
        for ((framework, role), holding) in &self.rivals.0 {
            let lost = holding.lost_to(lack);
            if lost.is_empty() {
                // For example, a framework without GPUs loses nothing to an earmark that only lacks GPUs.
                continue;
            }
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
        // Adding `ROUNDING` gives a tie a small shortfall. So the search prefers to take from a framework that stays
        // clearly ahead.
        Loss { source, shortfall: (search.rank + ROUNDING).saturating_sub(lowest) }
    }
}

/// The fraction of its fair share that the demand's framework uses or has earmarked. `moving` has the resources of the
/// earmarks that are about to move, which do not count. The result is 0 for a demand within a guarantee, because
/// guarantees come before all fair shares.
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
