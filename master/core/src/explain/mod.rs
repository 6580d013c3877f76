//! Answers `proffer why`: explains with numbers why a framework or role gets no offers.

mod agent;
mod audience;
mod demand;
mod holders;
mod schedulers;
mod shape;
mod shortage;
mod task;

pub use audience::Audience;
pub use demand::{DemandExplanation, DemandQuery};

use crate::{
    Master,
    agents::Agent,
    allocator::{WhyNot, offerable},
    effect::AgentState,
    frameworks::Framework,
    problems::names,
};
use proto_types::{
    ConditionKind, FrameworkId, ResourceName, Role, Scalar, TaskKey,
    resources::Quantities,
    scheduling::{Explanation, ReasonLine, Refusal, Subject},
    time::Monotonic,
    wording::{self, span},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Counts the agents by the reason why the master does not offer them to a framework.
#[derive(Debug, Default)]
struct AgentCounts<'a> {
    agents: u32,
    away: u32,
    withdrawn: u32,
    busy: u32,
    excluded: u32,
    limited: u32,
    withheld: u32,
    small: u32,
    filtered: u32,
    filtered_until: Option<Monotonic>,
    ignored: u32,
    ignored_until: Option<Monotonic>,
    /// For each kind of machine fault (condition) that prevents some tasks, the hostnames of the agents
    /// with that fault.
    unfit: BTreeMap<ConditionKind, Vec<&'a str>>,
    offerable: u32,
    /// The agents that another framework has reserved.
    reserved: Vec<&'a Agent>,
    /// For each partition that the job policy forbids the framework's user to use, the number of agents in that
    /// partition.
    closed: BTreeMap<&'a str, u32>,
}

impl Master {
    pub(crate) fn explain_to_framework(
        &self,
        id: &FrameworkId,
        subject: &Subject,
        audience: &Audience,
    ) -> Result<Explanation, Refusal> {
        match subject {
            Subject::Framework => self.explain_framework(id, audience),
            Subject::Task(task) => self.explain_task(&TaskKey { framework: id.clone(), task: task.clone() }),
            Subject::Shape { resources, role } => self.explain_shape(id, resources, role.as_ref(), audience),
        }
    }

    pub(crate) fn explain_framework(&self, id: &FrameworkId, audience: &Audience) -> Result<Explanation, Refusal> {
        let missing = || Refusal::NotFound(format!("there is no framework {id}"));
        let framework = self.frameworks.get(id).ok_or_else(missing)?;
        let mut reasons = Vec::new();
        if framework.removed {
            reasons.push(line("removed", "the framework was removed; its tasks are being stopped".to_owned(), 0));
        } else if let Some(away) = &framework.away {
            let left = away.deadline.since(self.now.monotonic);
            let message = format!("its scheduler is not connected; the framework is removed in {}", span(left));
            reasons.push(line("disconnected", message, 0));
        }
        reasons.extend(self.explain_expiry(framework));
        reasons.extend(self.explain_rejection(framework));
        reasons.extend(self.explain_demands(id, audience, |_| true));
        if !framework.offers.is_empty() {
            let message = format!(
                "it holds {} with {} and only needs to accept these resources",
                wording::count(framework.offers.len() as u64, "offer"),
                framework.offered
            );
            reasons.push(line("offered", message, 0));
        }
        for role in &framework.info.roles {
            self.explain_role_of(id, framework, role, audience, &mut reasons);
        }
        if reasons.is_empty() {
            reasons.push(line(
                "waiting",
                "nothing blocks its offers; they follow in the next allocation round".to_owned(),
                0,
            ));
        }
        reasons.extend(schedulers::explain_named(framework));
        Ok(explanation(reasons))
    }

    fn explain_role_of(
        &self,
        id: &FrameworkId,
        framework: &Framework,
        role: &Role,
        audience: &Audience,
        reasons: &mut Vec<ReasonLine>,
    ) {
        if framework.suppressed.contains(role) {
            let message = format!("it suppressed offers for role {role}, and gets none until it revives them");
            reasons.push(line("suppressed", message, 0));
            return;
        }
        let counts = self.count_agents(id, framework, role);
        self.explain_limits(role, &counts, reasons);
        let user = framework.principal.user().filter(|_| !self.budgets.room_for_offers(framework).is_empty());
        reasons.extend(user.map(|user| line("budget", self.budgets.explain(user), 0)));
        let earmarks = self.planner.earmarks().values().filter(|earmark| earmark.framework != *id);
        reasons.extend(self.explain_kept(earmarks, audience));
        let holders = if counts.busy + counts.small > 0 { self.holders(id, audience) } else { None };
        let mut push = |count: u32, code, message: String| {
            if count > 0 {
                reasons.push(line(code, format!("role {role}: {message}"), count));
            }
        };
        let reserved = self.explain_reserved(&counts.reserved, audience).unwrap_or_default();
        push(count(counts.reserved.iter()), "reserved", reserved);
        for (partition, agents) in &counts.closed {
            let message =
                format!("{} in the partition {partition}, which the job policy closes to this user", count_of(*agents));
            push(*agents, "closed", message);
        }
        if counts.agents == 0 && counts.withdrawn == 0 {
            push(1, "no_agents", "no agent is connected".to_owned());
        }
        let withdrawn = format!("{} draining, drained or deactivated by an operator", count_of(counts.withdrawn));
        push(counts.withdrawn, "withdrawn", withdrawn);
        let until = counts.filtered_until.map_or(Duration::ZERO, |until| until.since(self.now.monotonic));
        let filtered = format!(
            "the framework declined the offers of {}; new offers follow after {}",
            count_of(counts.filtered),
            span(until)
        );
        push(counts.filtered, "filtered", filtered);
        let until = counts.ignored_until.map_or(Duration::ZERO, |until| until.since(self.now.monotonic));
        let ignored = format!(
            "{} withheld because the scheduler let their offers expire; the first is offered again in {}",
            count_of(counts.ignored),
            span(until)
        );
        push(counts.ignored, "ignored", ignored);
        push(counts.busy, "busy", format!("{} without free resources", count_of(counts.busy)));
        push(counts.small, "insufficient", self.explain_minimum(id, framework, role, &counts));
        if let Some(holders) = holders {
            push(counts.busy + counts.small, "held", holders);
        }
        let others = amounts_or_nothing(&self.roles.withheld_from(role));
        let withheld = format!(
            "{} with nothing free except {others}, which is guaranteed to other roles",
            count_of(counts.withheld)
        );
        push(counts.withheld, "guaranteed", withheld);
        for (kind, hosts) in &counts.unfit {
            let each = if hosts.len() > 1 { "each of " } else { "" };
            let names = names(hosts.iter().copied());
            push(count(hosts.iter()), kind.name(), format!("{each}{names} {}", kind.title()));
        }
        push(
            counts.excluded,
            "constraint",
            format!("{} excluded by the framework's constraints", count_of(counts.excluded)),
        );
        push(counts.away, "away", format!("{} not connected", count_of(counts.away)));
    }

    fn explain_limits(&self, role: &Role, counts: &AgentCounts<'_>, reasons: &mut Vec<ReasonLine>) {
        if counts.limited == 0 {
            return;
        }
        let ancestors = std::iter::successors(Some(role.clone()), Role::parent);
        for ancestor in ancestors {
            let Some(node) = self.roles.get(&ancestor).filter(|node| !node.limit.is_empty()) else { continue };
            let message = format!(
                "role {ancestor} is at its limit: it may have {} and has {}{}",
                node.limit,
                amounts_or_nothing(&node.allocated),
                self.explain_missing()
            );
            reasons.push(line("limit", message, counts.limited));
        }
    }

    /// Says how much the role may be using on agents that have not registered with this leader yet.
    fn explain_missing(&self) -> String {
        let missing = self.roles.missing();
        if missing.is_empty() {
            return String::new();
        }
        format!(
            "; the role might also be using up to {missing} on agents that have not returned since the leader changed"
        )
    }

    fn explain_minimum(
        &self,
        id: &FrameworkId,
        framework: &Framework,
        role: &Role,
        counts: &AgentCounts<'_>,
    ) -> String {
        let minimum = framework.wants.constraints.get(role).map(|constraints| &constraints.minimum);
        match minimum.filter(|minimum| !minimum.is_empty()) {
            Some(minimum) => format!(
                "it wants at least {minimum} on one agent, but the largest has {} free",
                format_asked(minimum, &self.largest_free(id, role, minimum))
            ),
            None => format!("{} with too few free resources for an offer", count_of(counts.small)),
        }
    }

    fn count_agents(&self, id: &FrameworkId, framework: &Framework, role: &Role) -> AgentCounts<'_> {
        let mut counts = AgentCounts::default();
        let room = self.as_cluster().room(role);
        let budget = self.budgets.room_for_offers(framework);
        for (_, agent) in self.agents.iter() {
            match agent.state {
                AgentState::Connected if agent.duty != proto_types::agent::AdminState::Active => {
                    counts.withdrawn += 1;
                    continue;
                }
                AgentState::Connected => counts.agents += 1,
                AgentState::Gone => continue,
                AgentState::Disconnected | AgentState::Recovered | AgentState::Unreachable => {
                    counts.away += 1;
                    continue;
                }
            }
            let kinds: BTreeSet<_> = agent.conditions.failing().map(|condition| condition.kind).collect();
            for kind in kinds {
                counts.unfit.entry(kind).or_default().push(&agent.info.hostname);
            }
            if !agent.may_be_offered() {
                continue;
            }
            if let Some(partition) = self.budgets.closed_partition(id, agent) {
                *counts.closed.entry(partition).or_default() += 1;
                continue;
            }
            match offerable(&self.frameworks, agent, id, framework, role, (&room, &budget)) {
                Ok(_) | Err(WhyNot::NoCredit | WhyNot::OffersExpired) => counts.offerable += 1,
                // Other lines of the explanation already name budgets and conditions.
                Err(WhyNot::Budget | WhyNot::Condition) => {}
                Err(WhyNot::Reserved) => counts.reserved.push(agent),
                Err(WhyNot::Constraint) => counts.excluded += 1,
                Err(WhyNot::Limit) => counts.limited += 1,
                Err(WhyNot::Guaranteed) => counts.withheld += 1,
                Err(WhyNot::TooLittle) if agent.free.is_empty() => counts.busy += 1,
                Err(WhyNot::TooLittle) => counts.small += 1,
                Err(WhyNot::Filtered { until, ignored }) => {
                    let (count, first) = if ignored {
                        (&mut counts.ignored, &mut counts.ignored_until)
                    } else {
                        (&mut counts.filtered, &mut counts.filtered_until)
                    };
                    *count += 1;
                    *first = Some(first.map_or(until, |first| first.min(until)));
                }
            }
        }
        counts
    }

    fn explain_guarantee(&self, node: &crate::roles::Node) -> String {
        let mut idle = Quantities::default();
        for (_, agent) in self.agents.iter().filter(|(_, agent)| agent.may_be_offered()) {
            idle.add_unreserved(&agent.unused);
        }
        let guarantee = &node.guarantee;
        let unmet = node.unused_guarantee(&Quantities::default()).minus(&idle);
        match unmet.is_empty() {
            true => format!("{guarantee} are guaranteed to it; the unused part is kept free"),
            false => format!("{guarantee} are guaranteed to it, but {unmet} of that are not free now"),
        }
    }

    pub(crate) fn explain_role(&self, role: &Role, audience: &Audience) -> Result<Explanation, Refusal> {
        let missing =
            || Refusal::NotFound(format!("there is no role {role}: no framework uses it, and it is not configured"));
        let node = self.roles.get(role).ok_or_else(missing)?;
        let share = Scalar::from_milli(self.roles.share_milli(node) * 100);
        let weight = Scalar::from_milli(node.weight_milli);
        let message =
            format!("it has {} ({share} % of the cluster) at weight {weight}", amounts_or_nothing(&node.allocated));
        let mut reasons = vec![line("share", message, 0)];
        if !node.limit.is_empty() {
            let left = self.roles.headroom(role);
            let missing = self.explain_missing();
            let message = format!(
                "its limit is {}; under this limit and those of its parent roles, it can still get {left}{missing}",
                node.limit
            );
            reasons.push(line("limit", message, 0));
        }
        if !node.guarantee.is_empty() {
            reasons.push(line("guarantee", self.explain_guarantee(node), 0));
        }
        if let Some(grace) = self.roles.reclaimable(role) {
            let message =
                format!("it may borrow unused guarantees; its tasks get {} to end when these are needed", span(grace));
            reasons.push(line("reclaimable", message, 0));
        }
        if !node.reserved.is_empty() {
            reasons.push(line("reserved", format!("{} are reserved for it on agents", node.reserved), 0));
        }
        for id in node.frameworks() {
            let Some(framework) = self.frameworks.get(id) else { continue };
            let state = match (framework.is_connected(), framework.suppressed.contains(role)) {
                (false, _) => "not connected",
                (true, true) => "suppressed",
                (true, false) => "eligible for offers",
            };
            let message =
                format!("{} is {state} and has {}", self.label_for(audience, id), amounts_or_nothing(&framework.used));
            reasons.push(line("framework", message, 0));
        }
        Ok(explanation(reasons))
    }
}

/// Names each connected agent that can run no tasks because of a machine fault (condition), and names that fault.
fn list_faults<'a>(agents: impl Iterator<Item = &'a Agent>) -> Option<String> {
    let describe = |agent: &Agent| {
        let condition = proto_types::condition::stopping_all_work(&agent.conditions.present)?;
        (agent.state == AgentState::Connected).then(|| format!("{} {}", agent.info.hostname, condition.kind.title()))
    };
    let faults: Vec<String> = agents.filter_map(describe).collect();
    (!faults.is_empty()).then(|| names(faults.iter().map(String::as_str)))
}

fn count<T>(items: impl Iterator<Item = T>) -> u32 {
    u32::try_from(items.count()).unwrap_or(u32::MAX)
}

fn count_of(agents: u32) -> String {
    wording::count(agents.into(), "agent")
}

/// Formats `amounts`, but only the kinds of resources that appear in `asked`. An amount of zero is shown too, as in
/// `cpus:2;gpus:0`.
fn format_asked(asked: &Quantities, amounts: &Quantities) -> String {
    let amount = |(name, _): &(ResourceName, Scalar)| format!("{name}:{}", amounts.get(name));
    asked.iter().map(amount).collect::<Vec<_>>().join(";")
}

fn amounts_or_nothing(amounts: &Quantities) -> String {
    if amounts.is_empty() { "nothing".to_owned() } else { amounts.to_string() }
}

fn line(code: &'static str, message: String, agents: u32) -> ReasonLine {
    ReasonLine { code: code.into(), message, agents }
}

fn explanation(reasons: Vec<ReasonLine>) -> Explanation {
    let summary = reasons.iter().map(|reason| reason.message.as_str()).take(3).collect::<Vec<_>>().join("; ");
    Explanation { summary, reasons }
}
