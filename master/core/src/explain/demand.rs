//! Explains a demand: what is kept for it, who holds the rest, and when that is free.

use super::line;
use crate::{
    Master,
    agents::Agent,
    demands::{
        Obstacle, PendingDemand,
        earmarks::Earmark,
        placement::{need_on, per_agent, tasks_in},
    },
    problems::names,
};
use proto_types::{
    AgentId, FrameworkId, ResourceName, Role, Scalar,
    resources::Quantities,
    scheduling::ReasonLine,
    wording::{count, span},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

/// The holders of a demand's room are looked for on this many agents.
const AGENTS_MAX: usize = 16;
/// An explanation may look at all agents for each demand, so it has fewer demands on a large cluster.
const STEPS_MAX: usize = 200_000;

impl Master {
    /// One line for each of these demands. Its code is `demand`, and it begins with the id and the word "needs".
    pub(super) fn explain_demands(
        &self,
        id: &FrameworkId,
        is_wanted: impl Fn(&PendingDemand) -> bool,
    ) -> Vec<ReasonLine> {
        let all = self.demands.lists.get(id).into_iter().flat_map(|list| list.waiting.values());
        let wanted = all.filter(|waiting| is_wanted(waiting)).take(STEPS_MAX.div_ceil(self.agents.iter().len().max(1)));
        wanted.map(|waiting| line("demand", self.explain_demand(id, waiting), 0)).collect()
    }

    fn explain_demand(&self, id: &FrameworkId, waiting: &PendingDemand) -> String {
        let demand = &waiting.demand;
        let size = if demand.whole_agents { "a whole agent".to_owned() } else { demand.resources.to_string() };
        let mut parts = vec![match (demand.count, demand.all_at_once) {
            (1, _) => format!("{} needs {size}", demand.id),
            (tasks, false) => format!("{} needs {size} for each of {tasks} tasks", demand.id),
            (tasks, true) => format!("{} needs {size} for each of {tasks} tasks at once", demand.id),
        }];
        parts.extend(
            (waiting.places > 0).then(|| format!("it has the room of {}", count(waiting.places.into(), "ended task"))),
        );
        parts.extend(self.explain_earmarks(waiting).or_else(|| self.explain_obstacle(id, waiting)));
        let holders: Vec<String> = self
            .holders_of(id, waiting)
            .into_iter()
            .map(|(id, role)| format!("{} (role {role})", self.name_of(id)))
            .collect();
        if !holders.is_empty() {
            parts.push(format!("tasks of {} hold the room", names(holders.iter().map(String::as_str))));
        }
        let start = waiting.groups().iter().take(AGENTS_MAX).filter_map(|group| self.latest_start(group)).min();
        parts.extend(
            start
                .filter(|start| *start > self.now.wall)
                .map(|start| format!("enough is free within {}", span(self.time_until(start)))),
        );
        parts.join("; ")
    }

    fn explain_earmarks(&self, waiting: &PendingDemand) -> Option<String> {
        let earmarks = || waiting.earmarks.iter().map(|id| &self.demands.earmarks[id]);
        let hosts: BTreeSet<&str> =
            earmarks().filter_map(|one| Some(self.agents.get(&one.agent)?.info.hostname.as_str())).collect();
        let hosts = Some(names(hosts.into_iter())).filter(|hosts| !hosts.is_empty())?;
        let kept = earmarks().fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.collected()));
        Some(match kept.is_empty() {
            true => format!("it gets the next free room on {hosts}"),
            false => format!("{kept} are kept for it on {hosts}"),
        })
    }

    fn explain_obstacle(&self, id: &FrameworkId, waiting: &PendingDemand) -> Option<String> {
        let PendingDemand { demand, role, .. } = waiting;
        let pause = span(waiting.retry_at.max(self.demands.lists[id].paused_until).since(self.now.monotonic));
        let fits = |agent: &Agent| {
            u64::from(
                tasks_in(&need_on(demand, agent), &agent.total.usable_by(role).quantities()).min(per_agent(demand)),
            )
        };
        let room = || self.agents_for(id, waiting).map(|(_, agent)| fits(agent)).sum::<u64>();
        Some(match waiting.obstacle? {
            Obstacle::NoAgents => match room() {
                0 => "nothing is kept, because no active agent that it may use is large enough".to_owned(),
                room if demand.all_at_once && room < demand.count.into() => {
                    format!("nothing is kept, because the agents that it may use can only run {room} of them")
                }
                _ => "nothing is kept, because services leave too little on the agents that it may use".to_owned(),
            },
            Obstacle::Limit => format!("nothing is kept, because it would exceed the limits of role {role}"),
            Obstacle::FairShare => "nothing is kept, because its framework has its fair share".to_owned(),
            Obstacle::Stalled => {
                format!("nothing is kept for the next {pause}, because no task in its way has ended for a while")
            }
            Obstacle::Unused => {
                format!("nothing is kept for the next {pause}, because its scheduler did not use the kept room")
            }
        })
    }

    fn agents_for<'a>(
        &'a self,
        id: &'a FrameworkId,
        waiting: &'a PendingDemand,
    ) -> impl Iterator<Item = (&'a AgentId, &'a Agent)> {
        let PendingDemand { demand, role, .. } = waiting;
        self.agents.starting_at(0).filter(move |(agent_id, agent)| {
            agent.is_open_to(id)
                && demand.admits(agent_id, &agent.info)
                && need_on(demand, agent).fits_in(&agent.total.usable_by(role).quantities())
        })
    }

    /// The frameworks with tasks in the demand's way, the largest first.
    pub(crate) fn holders_of<'a>(
        &'a self,
        id: &'a FrameworkId,
        waiting: &'a PendingDemand,
    ) -> Vec<(&'a FrameworkId, &'a Role)> {
        let earmarks = waiting.earmarks.iter().map(|id| &self.demands.earmarks[id]);
        let earmarked =
            earmarks.filter(|one| !one.need.fits_in(&one.collected())).filter_map(|one| self.agents.get(&one.agent));
        let has_nothing = waiting.earmarks.is_empty() && waiting.places < waiting.demand.count;
        let others =
            self.agents_for(id, waiting).take(if has_nothing { AGENTS_MAX } else { 0 }).map(|(_, agent)| agent);
        let full = others.filter(|agent| !need_on(&waiting.demand, agent).fits_in(&agent.unused.quantities()));
        let mut cpus: BTreeMap<(&FrameworkId, &Role), Scalar> = BTreeMap::new();
        for (key, task) in earmarked.take(AGENTS_MAX).chain(full).flat_map(|agent| self.charged_tasks(agent)) {
            *cpus.entry((&key.framework, &task.role)).or_default() += task.resources().scalar(&ResourceName::Cpus);
        }
        let mut holders: Vec<_> = cpus.keys().copied().collect();
        holders.sort_by_key(|holder| Reverse(cpus[holder]));
        holders
    }

    /// Says for whom the room of these earmarks is kept. None if they keep nothing.
    pub(super) fn explain_kept<'a>(&self, earmarks: impl Iterator<Item = &'a Earmark>) -> Option<ReasonLine> {
        let (mut kept, mut purposes) = (Quantities::default(), BTreeSet::new());
        for earmark in earmarks.filter(|earmark| !earmark.kept.is_empty()) {
            kept.add(&earmark.kept);
            purposes.insert(self.name_of(&earmark.framework));
        }
        (!kept.is_empty())
            .then(|| line("kept", format!("{kept} are kept for waiting tasks of {}", names(purposes.into_iter())), 0))
    }

    pub(super) fn explain_period(&self, agent: &Agent) -> Option<String> {
        agent.reserved_for.as_ref().map(|(framework, demand)| format!("{} ({demand})", self.name_of(framework)))
    }

    fn name_of(&self, id: &FrameworkId) -> &str {
        self.frameworks.get(id).map_or("", |framework| &framework.info.name)
    }
}
