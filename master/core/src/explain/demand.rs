//! Explains why a demand waits. The explanation says which resources the master has saved for the demand, which
//! frameworks hold the missing resources, and when those resources will be free.

use super::{
    Audience, count_of, line,
    shortage::{Shortage, Wanted},
};
use crate::{
    Master,
    agents::Agent,
    demands::{
        earmark::Earmark,
        holders::{AGENTS_MAX, agents_for, holders_on},
        pending::{Obstacle, PendingDemand},
        placement::{need_on, per_agent, tasks_in},
        priority::guaranteeing_role,
    },
    problems::names,
};
use proto_types::{
    FrameworkId, Role,
    demand::Demand,
    resources::Quantities,
    scheduling::{ReasonLine, Refusal},
    time::Wall,
    wording::{count, span},
};
use std::{collections::BTreeSet, time::Duration};

/// Limits the work for one explanation, measured as the number of demands times the number of agents.
///
/// Explaining one demand may examine every agent. So with 10,000 agents, an explanation lists at most 20 demands.
const STEPS_MAX: usize = 200_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DemandQuery {
    /// The id of a demand that the framework has set.
    Waiting(String),
    /// Hypothetical tasks that a dry run asks about.
    Planned(Box<Demand>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DemandExplanation {
    /// The demand's id and size.
    pub needs: String,
    /// Says which resources are saved for the demand, which frameworks hold the missing resources, and when enough will
    /// be free. The text is empty if nothing blocks the demand.
    pub room: String,
    pub is_held_by_others: bool,
    /// Whether enough resources are free on some agent, but the demand's tasks may not use them. The resources may be
    /// kept for other frameworks' tasks, guaranteed to other roles, or on a reserved agent.
    pub is_withheld: bool,
    /// The master will have collected enough resources for the demand by this time at the latest. This is `None` if the
    /// master cannot promise a time.
    pub latest_start: Option<Wall>,
}

/// The parts of an explanation, in the order in which they are shown.
#[derive(Default)]
struct Findings<'a> {
    /// Describes the resources that the master has saved for the demand, or says why it saves nothing.
    kept: Vec<String>,
    /// The reasons why the demand may not use resources that are free.
    rules: Vec<String>,
    holders: Vec<(&'a FrameworkId, &'a Role)>,
    start: Option<Wall>,
}

impl Master {
    /// Returns one line for each of the framework's demands that `is_wanted` selects.
    pub(super) fn explain_demands(
        &self,
        id: &FrameworkId,
        audience: &Audience,
        is_wanted: impl Fn(&PendingDemand) -> bool,
    ) -> Vec<ReasonLine> {
        let wanted = self
            .planner
            .demands_of(id)
            .filter(|waiting| is_wanted(waiting))
            .take(STEPS_MAX.div_ceil(self.agents.iter().len().max(1)));
        let explain = |waiting| {
            let DemandExplanation { needs, room, .. } = self.explain_waiting(id, waiting, audience);
            line("demand", if room.is_empty() { needs } else { format!("{needs}; {room}") }, 0)
        };
        wanted.map(explain).collect()
    }

    pub(crate) fn explain_demand(
        &self,
        id: &FrameworkId,
        query: &DemandQuery,
        audience: &Audience,
    ) -> Result<DemandExplanation, Refusal> {
        let missing = || Refusal::NotFound(format!("there is no framework {id}"));
        let framework = self.frameworks.get(id).ok_or_else(missing)?;
        match query {
            DemandQuery::Waiting(name) => {
                let unknown = || Refusal::NotFound(format!("framework {id} has no such demand"));
                Ok(self.explain_waiting(id, self.planner.demand(id, name).ok_or_else(unknown)?, audience))
            }
            DemandQuery::Planned(demand) => {
                let role = demand.role.as_ref().or(framework.info.roles.first()).ok_or_else(missing)?;
                Ok(self.explain_planned(Wanted { master: self, framework: id, role, demand }, audience))
            }
        }
    }

    fn explain_waiting(&self, id: &FrameworkId, waiting: &PendingDemand, audience: &Audience) -> DemandExplanation {
        let PendingDemand { demand, role, places, .. } = waiting;
        let wanted = Wanted { master: self, framework: id, role, demand };
        let tasks = waiting.tasks_at_once();
        let lacks_room = waiting.collected < waiting.earmarks.len().max(1) && *places < demand.count;
        let shortage =
            lacks_room.then(|| wanted.shortage(tasks, if tasks > 1 { usize::MAX } else { AGENTS_MAX })).flatten();
        let fitting = shortage.as_ref().filter(|_| tasks > 1).map(|shortage| tasks - shortage.missing);
        let fitting = fitting.map(|fitting| format!("there is room for {fitting} of its {tasks} tasks"));
        let places = (*places > 0).then(|| format!("it has the room of {}", count((*places).into(), "ended task")));
        let earmarks = self.explain_earmarks(waiting).or_else(|| self.explain_obstacle(id, waiting));
        let start = waiting
            .groups()
            .iter()
            .take(AGENTS_MAX)
            .filter_map(|group| self.planner.latest_start(self.as_cluster(), group))
            .min();
        let findings = Findings {
            kept: lacks_room
                .then(|| wanted.faults())
                .flatten()
                .into_iter()
                .chain(fitting)
                .chain(places)
                .chain(earmarks)
                .collect(),
            rules: shortage.as_ref().map(|shortage| shortage.rules(audience)).unwrap_or_default(),
            holders: self.planner.holders_of(self.as_cluster(), id, waiting),
            start: if waiting.earmarks.is_empty() { shortage.as_ref().and_then(Shortage::end) } else { start },
        };
        DemandExplanation {
            latest_start: self.planner.promised_start(self.as_cluster(), waiting),
            ..self.describe_findings(wanted, findings, audience)
        }
    }

    fn explain_planned(&self, wanted: Wanted<'_>, audience: &Audience) -> DemandExplanation {
        let findings = wanted.shortage(wanted.demand.count, usize::MAX).map(|shortage| Findings {
            kept: Vec::new(),
            rules: shortage.rules(audience),
            holders: holders_on(self.as_cluster(), shortage.busy.iter().take(AGENTS_MAX).map(|(_, agent)| *agent)),
            start: shortage.end(),
        });
        let mut findings = findings.unwrap_or_default();
        findings.kept.extend(self.explain_reclaim(wanted, &findings.holders));
        self.describe_findings(wanted, findings, audience)
    }

    /// Returns a sentence that tells the user that the master may kill other tasks to free resources for the wanted
    /// tasks.
    ///
    /// The master may only do that if the wanted tasks fit within a guarantee, and one of the `holders` has a
    /// reclaimable role. Otherwise, this returns `None`.
    fn explain_reclaim(&self, wanted: Wanted<'_>, holders: &[(&FrameworkId, &Role)]) -> Option<String> {
        let need = wanted.demand.resources.times(wanted.demand.count);
        let after = |role: &Role| self.roles.get(role).map(|node| node.allocated.plus(&need)).unwrap_or_default();
        let guaranteed = guaranteeing_role(&self.roles, wanted.role, &need, after)?;
        let others = holders.iter().filter(|(_, role)| !role.is_within(&guaranteed));
        let grace = others.filter_map(|(_, role)| self.roles.reclaimable(role)).max()?;
        Some(format!("its guarantee may stop reclaimable tasks, which get {} to end", span(grace)))
    }

    fn describe_findings(&self, wanted: Wanted<'_>, findings: Findings<'_>, audience: &Audience) -> DemandExplanation {
        let Findings { kept, rules, holders, start } = findings;
        let held =
            (!holders.is_empty()).then(|| format!("tasks of {} hold the room", self.list_for(audience, &holders)));
        let start = start.filter(|start| *start > self.now.wall);
        let start = start
            .map(|start| format!("enough is free within {}", span(rounded_up(self.as_cluster().time_until(start)))));
        DemandExplanation {
            needs: needs(wanted.demand),
            is_held_by_others: holders.iter().any(|(holder, _)| *holder != wanted.framework),
            is_withheld: !rules.is_empty(),
            latest_start: None,
            room: kept.into_iter().chain(rules).chain(held).chain(start).collect::<Vec<_>>().join("; "),
        }
    }

    fn explain_earmarks(&self, waiting: &PendingDemand) -> Option<String> {
        let earmarks = || self.planner.earmarks().of(waiting);
        let hosts: BTreeSet<&str> =
            earmarks().filter_map(|earmark| Some(self.agents.get(&earmark.agent)?.info.hostname.as_str())).collect();
        let hosts = Some(names(hosts.into_iter())).filter(|hosts| !hosts.is_empty())?;
        let kept = earmarks().fold(Quantities::default(), |sum, earmark| sum.plus(&earmark.collected()));
        Some(match kept.is_empty() {
            true => format!("it gets the next free room on {hosts}"),
            false => format!("{kept} are kept for it on {hosts}"),
        })
    }

    fn explain_obstacle(&self, id: &FrameworkId, waiting: &PendingDemand) -> Option<String> {
        let PendingDemand { demand, role, .. } = waiting;
        let pause = span(self.planner.end_of_pause(id, waiting).since(self.now.monotonic));
        let fits = |(id, agent): (_, &Agent)| {
            u64::from(
                tasks_in(&need_on(demand, id, agent), &agent.total.usable_by(role).quantities()).min(per_agent(demand)),
            )
        };
        let room = || agents_for(self.as_cluster(), id, waiting).map(fits).sum::<u64>();
        Some(match waiting.obstacle? {
            Obstacle::NoAgents => match room() {
                0 => "nothing is kept, because no active agent that it may use is large enough".to_owned(),
                room if demand.all_at_once && room < demand.count.into() => {
                    format!("nothing is kept, because the agents that it may use can only run {room} of them")
                }
                _ => {
                    "nothing is kept, because reservations and services leave too little on the agents that it may use"
                        .to_owned()
                }
            },
            Obstacle::Budget => "nothing is kept, because it would exceed its owner's budget".to_owned(),
            Obstacle::Limit => format!("nothing is kept, because it would exceed the limits of role {role}"),
            Obstacle::FairShare => "nothing is kept, because its framework has its fair share".to_owned(),
            Obstacle::Turn => "nothing is kept for now, because a scheduler without demands has its turn".to_owned(),
            Obstacle::Guarantees => {
                "nothing is kept, because the guarantees of other roles leave too little".to_owned()
            }
            Obstacle::LongTasks => format!(
                "nothing is kept, because tasks without a time limit have been in the way for over {}",
                span(self.config.keep_room_for)
            ),
            Obstacle::Unused => {
                format!("nothing is kept for the next {pause}, because its scheduler did not use the kept room")
            }
        })
    }

    /// Says how many resources these earmarks have collected, and for which frameworks. An earmark collects resources
    /// for a waiting task. Returns `None` if the earmarks have collected nothing.
    pub(super) fn explain_kept<'a>(
        &self,
        earmarks: impl Iterator<Item = &'a Earmark>,
        audience: &Audience,
    ) -> Option<ReasonLine> {
        let mut kept = Quantities::default();
        let mut owners = Vec::new();
        for earmark in earmarks.filter(|earmark| !earmark.collected().is_empty()) {
            kept.join(&earmark.collected());
            owners.push((&earmark.framework, &earmark.role));
        }
        (!kept.is_empty()).then(|| {
            line("kept", format!("{kept} are kept for waiting tasks of {}", self.list_for(audience, &owners)), 0)
        })
    }

    /// Says which frameworks have reserved any of `agents` for a period. Returns `None` if no agent is reserved.
    pub(super) fn explain_reserved(&self, agents: &[&Agent], audience: &Audience) -> Option<String> {
        let by: BTreeSet<String> = agents.iter().filter_map(|agent| self.explain_period(agent, audience)).collect();
        let agents = count_of(super::count(agents.iter()));
        (!by.is_empty()).then(|| format!("{agents} reserved by {}", names(by.iter().map(String::as_str))))
    }

    pub(super) fn explain_period(&self, agent: &Agent, audience: &Audience) -> Option<String> {
        let (framework, demand) = agent.reserved_for.as_ref()?;
        let name = self.name_for(audience, framework);
        Some(name.map_or_else(|| "another framework".to_owned(), |name| format!("{name} ({demand})")))
    }
}

/// Rounds a time up to the unit that [`span`] shows. `span` itself rounds down, which would promise too early a start.
fn rounded_up(time: Duration) -> Duration {
    let unit = [86_400, 3600, 60].into_iter().find(|unit| time.as_secs() >= 2 * unit).unwrap_or(1);
    Duration::from_secs(time.as_secs().next_multiple_of(unit))
}

fn needs(demand: &Demand) -> String {
    let size = if demand.whole_agents { "a whole agent".to_owned() } else { demand.resources.to_string() };
    match (demand.count, demand.all_at_once) {
        (1, _) => format!("{} needs {size}", demand.id),
        (tasks, false) => format!("{} needs {size} for each of {tasks} tasks", demand.id),
        (tasks, true) => format!("{} needs {size} for each of {tasks} tasks at once", demand.id),
    }
}
