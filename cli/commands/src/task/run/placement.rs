//! Divides the instances of `proffer run` among offers.

use proffer_framework::{
    AgentId, Offer, Packing, Resources,
    placement::{Candidate, Ranking, Strategy},
};
use std::collections::BTreeMap;

pub(super) struct Placement {
    /// None: the offers are filled in their order.
    strategy: Option<Strategy>,
    seed: u64,
    /// How many instances each agent got so far.
    counts: BTreeMap<AgentId, usize>,
    /// The agent that the user has chosen. Others may have the same hostname.
    pub(super) only_agent: Option<AgentId>,
}

impl Placement {
    pub(super) const fn new(strategy: Option<Strategy>, seed: u64) -> Self {
        Self { strategy, seed, counts: BTreeMap::new(), only_agent: None }
    }

    pub(super) fn admits(&self, offer: &Offer) -> bool {
        self.only_agent.as_ref().is_none_or(|agent| *agent == offer.agent)
    }

    /// Places up to `count` equal instances. Returns, for each offer, the resources of each instance on it.
    pub(super) fn assign(&mut self, offers: &[Offer], needed: &Resources, mut count: usize) -> Vec<Vec<Resources>> {
        let mut packings: Vec<Packing> = offers.iter().map(Packing::new).collect();
        let mut assigned = vec![Vec::new(); offers.len()];
        let Some(strategy) = self.strategy else {
            for (packing, assigned) in packings.iter_mut().zip(&mut assigned) {
                assigned.extend(std::iter::from_fn(|| packing.take(needed)).take(count));
                count -= assigned.len();
            }
            return assigned;
        };
        self.seed = self.seed.wrapping_add(1);
        let mut ranking = Ranking::new(strategy, self.seed);
        for (index, offer) in offers.iter().enumerate() {
            ranking.set(index, self.candidate(offer, &packings[index]));
        }
        while count > 0
            && let Some(index) = ranking.best()
        {
            let Some(resources) = packings[index].take(needed) else {
                ranking.remove(index);
                continue;
            };
            assigned[index].push(resources);
            count -= 1;
            *self.counts.entry(offers[index].agent.clone()).or_default() += 1;
            ranking.set(index, self.candidate(&offers[index], &packings[index]));
        }
        assigned
    }

    fn candidate(&self, offer: &Offer, packing: &Packing) -> Candidate {
        let instances = self.counts.get(&offer.agent).copied().unwrap_or_default();
        Candidate::new(&offer.agent_info, &packing.left().quantities()).with_tasks(instances)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::{AgentInfo, FrameworkId, OfferId, Role};

    /// How many instances of one CPU go to agents that have 3, 4 and 2 of their four CPUs free.
    fn counts(strategy: Option<Strategy>, instances: usize) -> Vec<usize> {
        let offer = |free: u32| Offer {
            id: OfferId::new(format!("o{free}")).unwrap(),
            framework: FrameworkId::new("f").unwrap(),
            role: Role::any(),
            agent: AgentId::new(format!("a{free}")).unwrap(),
            agent_info: AgentInfo { resources: "cpus:4".parse().unwrap(), ..AgentInfo::default() }.into(),
            resources: format!("cpus:{free}").parse().unwrap(),
            unavailability: None,
        };
        let assigned = Placement::new(strategy, 0).assign(&[3, 4, 2].map(offer), &"cpus:1".parse().unwrap(), instances);
        assigned.iter().map(Vec::len).collect()
    }

    #[test]
    fn instances_go_where_the_strategy_says() {
        assert_eq!(counts(None, 4), [3, 1, 0]);
        assert_eq!(counts(Some(Strategy::Spread), 4), [1, 2, 1]);
        assert_eq!(counts(Some(Strategy::Binpack), 4), [2, 0, 2]);
        assert_eq!(counts(Some(Strategy::Random), 20), [3, 4, 2]);
    }
}
