//! Demands with a period, which reserve whole agents for one framework. The registry stores them, because other
//! frameworks could fill these agents before their scheduler has found a new leader.

use crate::Master;
use proto_types::{AgentId, FrameworkId, agent::Unavailability, demand::Demand, time::Wall};

/// Other frameworks only get offers for tasks that end in time from this many milliseconds before a period.
const LEAD_MS: u64 = 600_000;

impl Master {
    pub(super) fn set_periods(&mut self, id: &FrameworkId, periods: Vec<Demand>) {
        let Some(framework) = self.frameworks.change_unseen(id).filter(|one| one.periods != periods) else { return };
        framework.periods = periods;
        framework.written = Some(self.out.append(&framework.principal, framework.fact()));
        self.frameworks.with_periods.insert(id.clone());
        self.apply_periods();
    }

    fn periods(&self) -> impl Iterator<Item = (&FrameworkId, &Demand, Unavailability)> {
        let frameworks = self.frameworks.with_periods.iter().filter_map(|id| Some((id, self.frameworks.get(id)?)));
        let demands = frameworks.flat_map(|(id, framework)| framework.periods.iter().map(move |demand| (id, demand)));
        demands.filter_map(|(id, demand)| {
            let period = demand.period?;
            Some((id, demand, Unavailability { start: Wall(period.start.0.saturating_sub(LEAD_MS)), ..period }))
        })
    }

    pub(crate) fn apply_periods(&mut self) {
        let changes = self.periods().flat_map(|(.., period)| [Some(period.start), period.end]).flatten();
        self.demands.next_period_change = changes.filter(|change| *change > self.now.wall).min();
        for id in self.agents.iter().map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.apply_periods_to(&id);
        }
    }

    pub(crate) fn apply_periods_to(&mut self, id: &AgentId) {
        let Some(agent) = self.agents.get(id) else { return };
        let is_current =
            |period: &Unavailability| period.start <= self.now.wall && period.end.is_none_or(|end| self.now.wall < end);
        let current = self.periods().filter(|(_, demand, period)| is_current(period) && demand.admits(id, &agent.info));
        let found = current.min_by_key(|(.., period)| period.start);
        let start = found.and_then(|(_, demand, _)| demand.period).map(|period| period.start);
        let reserved_for = found.map(|(framework, demand, _)| (framework.clone(), demand.id.clone()));
        match start {
            Some(start) => self.demands.period_starts.insert(id.clone(), start),
            None => self.demands.period_starts.remove(id),
        };
        let Some(agent) = self.agents.change_unseen(id).filter(|agent| agent.reserved_for != reserved_for) else {
            return;
        };
        agent.reserved_for = reserved_for;
        let offers = agent.offers.iter().filter_map(|offer| self.offers.get(offer));
        let foreign: Vec<_> =
            offers.filter(|offer| !agent.is_open_to(&offer.framework)).map(|offer| offer.id.clone()).collect();
        self.rescind(foreign);
        self.forget_refusals(id);
        self.agents.account(id);
    }
}
