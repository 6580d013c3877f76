//! The agents on which a demand may get room. Rules that the master cannot check become a list of agents.

use crate::{
    app::{PathId, Timestamp},
    constraints::AgentView,
    launch::{
        LaunchQueue, MatchInput, QueueItem, Settings,
        matching::{needs::Needs, reservations::vacant},
        offers::{agent_list::Agents, known_agents::KnownAgents},
        queue::{instance_counts::InstanceCounts, match_state::MatchState},
        tasks,
    },
};
use imbl::OrdMap;
use proto_types::{AgentId, AgentInfo, constraints::Constraint};
use std::{collections::BTreeSet, time::Duration};

/// Agents, ports and secrets change without notice, so a scope and its list of agents only last this long.
const VALID_FOR: Duration = Duration::from_secs(5);
/// A demand lists this many agents at most, besides those of its replaced tasks.
const AGENTS_MAX: usize = 128;

/// The parts of a demand that are too costly to compute at every tick.
#[derive(Debug, Clone, Default)]
pub(super) struct Scope {
    pub(super) conditions: Vec<Constraint>,
    pub(super) agents: BTreeSet<AgentId>,
    pub(super) excluded: BTreeSet<AgentId>,
    pub(super) per_agent: Option<u32>,
    /// Whether the app can use no agent at all.
    pub(super) is_empty: bool,
    /// Whether the app might refuse all room but the places of its ended tasks.
    pub(super) wants_only_places: bool,
}

impl Scope {
    pub(super) fn only_places() -> Self {
        Self { wants_only_places: true, ..Self::default() }
    }
}

impl LaunchQueue {
    /// Computes an app's scope if it is outdated. Returns how many agents it looked at.
    pub(super) fn renew_scope(&mut self, id: &PathId, input: &MatchInput<'_>) -> usize {
        let (Some(item), Some(state)) = (self.items.get(id), self.states.get_mut(id)) else { return 0 };
        let now = input.now;
        if state.demand.renewed.is_some_and(|at| (at..at.after(VALID_FOR)).contains(&now)) {
            return 0;
        }
        let mut tally = InstanceCounts::updated(self.tallies.remove(id), &item.spec, input);
        if state.needs.reservation {
            let vacant = vacant(input, id, input.instances.get(id).unwrap_or(&OrdMap::new()));
            vacant.into_iter().for_each(|reservation| tally.launched(&reservation.placeholder));
        }
        let app = QueuedApp { item, state, tally: &tally, settings: &self.settings, now };
        let found = app.by_conditions().map(|scope| (scope, 0)).or_else(|| {
            let agents = self.agent_list.get_or_request(VALID_FOR, now)?;
            Some((app.by_list(agents, &self.agents), agents.len()))
        });
        let per_agent = if is_alone(&state.needs) { Some(1) } else { tally.rules.per_agent() };
        self.tallies.insert(id.clone(), tally);
        let Some((scope, steps)) = found else { return 0 };
        // A demand cannot ask for reserved resources only.
        let wants_only_places = !state.needs.accepted.shared || is_blocked(item, input);
        state.demand.scope = Some(Scope { per_agent, wants_only_places, ..scope });
        state.demand.renewed = Some(now);
        self.reorder(id);
        steps
    }
}

struct QueuedApp<'a> {
    item: &'a QueueItem,
    state: &'a MatchState,
    tally: &'a InstanceCounts,
    settings: &'a Settings,
    now: Timestamp,
}

impl QueuedApp<'_> {
    /// None if the master cannot check all rules of the app.
    fn by_conditions(&self) -> Option<Scope> {
        let needs = &self.state.needs;
        let conditions = self.tally.rules.conditions().filter(|_| !is_alone(needs) && !needs.avoids_gpus)?;
        let offers = self.item.last_unused_offers.values().map(|unused| &unused.offer);
        let in_maintenance = offers.filter(|offer| self.settings.maintenance(offer.unavailability, self.now).is_some());
        let excluded = in_maintenance.map(|offer| offer.agent.clone()).collect();
        Some(Scope { conditions, excluded, agents: needs.only_on.iter().cloned().collect(), ..Scope::default() })
    }

    fn by_list(&self, listed: &Agents, known: &KnownAgents) -> Scope {
        // The list may lack the agents of replaced tasks, or show their ports as taken.
        let info = |id: &AgentId| listed.get(id).map(|agent| &*agent.info).or_else(|| known.get(id));
        let is_in_service = |id: &AgentId| {
            self.settings.maintenance(listed.get(id).and_then(|agent| agent.unavailability), self.now).is_none()
        };
        let replaced = self.state.demand.replaced.iter().map(|(_, agent)| agent);
        let usable = replaced.filter(|id| is_in_service(id) && info(id).is_some_and(|agent| self.admits(id, agent)));
        let mut agents: BTreeSet<AgentId> = usable.cloned().collect();
        let (admitted, refused): (Vec<_>, Vec<_>) =
            listed.iter().filter(|(id, _)| !agents.contains(*id)).partition(|(id, agent)| {
                self.admits(id, &agent.info) && self.state.needs.has_fixed_ports_in(&agent.free) && is_in_service(id)
            });
        if admitted.len() > AGENTS_MAX && refused.len() <= AGENTS_MAX {
            return Scope { excluded: refused.into_iter().map(|(id, _)| id.clone()).collect(), ..Scope::default() };
        }
        agents.extend(admitted.into_iter().take(AGENTS_MAX).map(|(id, _)| id.clone()));
        Scope { is_empty: agents.is_empty(), agents, ..Scope::default() }
    }

    /// Whether the next instance could run on an agent once it has room.
    fn admits(&self, id: &AgentId, agent: &AgentInfo) -> bool {
        let needs = &self.state.needs;
        let tally = self.tally;
        let is_taken = is_alone(needs) && tally.own_on(id) > 0;
        let is_restricted = needs.avoids_gpus && needs.wastes_gpus_of(agent);
        !is_taken
            && !is_restricted
            && needs.is_for(id, tally)
            && needs.fits_in(&agent.resources)
            && tally.rules.evaluate(&AgentView::from(agent), &tally.placed).broken.is_none()
    }
}

/// Whether an agent can only run one instance, whatever the constraints say.
fn is_alone(needs: &Needs) -> bool {
    needs.one_per_agent || !needs.fixed_ports.is_empty()
}

/// The item only learns about its secrets from offers, and a full cluster sends none.
fn is_blocked(item: &QueueItem, input: &MatchInput<'_>) -> bool {
    if item.spec.secrets().is_empty() {
        item.blocked.is_some()
    } else {
        tasks::blocked(&item.spec, input.secrets).is_some()
    }
}
