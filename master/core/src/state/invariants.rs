//! The invariants of a master's state, as named functions. The simulator and the unit tests check the invariants. A
//! master in production does not check them.

use crate::{
    Master,
    agents::{
        Agent,
        volumes::{Borrowed, borrowed_by},
    },
    effect::AgentState,
};
use proto_types::{AgentId, Resources, agent::AdminState, resources::Quantities, status::MASTER_SEQUENCES};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The name of the function that found the violation.
    pub invariant: &'static str,
    /// Names the agent, framework or role, and the numbers that disagree.
    pub detail: String,
}

type Check = fn(&Master, &mut Vec<String>);

const CHECKS: [(&str, Check); 18] = [
    ("earmarks_keep_no_more_than_they_need", earmarks_keep_no_more_than_they_need),
    ("borrowed_volumes_are_counted", borrowed_volumes_are_counted),
    ("agents_use_what_their_tasks_and_executors_use", agents_use_what_their_tasks_and_executors_use),
    ("agents_offer_what_their_offers_hold", agents_offer_what_their_offers_hold),
    ("no_resource_is_promised_twice", no_resource_is_promised_twice),
    ("frameworks_have_what_their_tasks_and_offers_hold", frameworks_have_what_their_tasks_and_offers_hold),
    ("roles_have_what_their_frameworks_have", roles_have_what_their_frameworks_have),
    ("owners_have_what_their_frameworks_and_tasks_have", owners_have_what_their_frameworks_and_tasks_have),
    ("limits_count_agents_that_are_not_back", limits_count_agents_that_are_not_back),
    ("offers_are_of_active_agents_to_connected_frameworks", offers_are_of_active_agents_to_connected_frameworks),
    ("only_tasks_that_may_run_use_resources", only_tasks_that_may_run_use_resources),
    ("lost_tasks_are_counted", lost_tasks_are_counted),
    ("updates_wait_in_order", updates_wait_in_order),
    ("agents_and_frameworks_have_the_same_filters", agents_and_frameworks_have_the_same_filters),
    ("agents_out_of_use_have_nothing_left", agents_out_of_use_have_nothing_left),
    ("reservations_are_made_of_what_agents_have", reservations_are_made_of_what_agents_have),
    ("roles_count_what_is_reserved_for_them", roles_count_what_is_reserved_for_them),
    ("what_is_free_for_everybody_is_counted", what_is_free_for_everybody_is_counted),
];

impl Master {
    /// Returns the invariants that do not hold. This function reads the whole state, which is too slow to do after
    /// every event in a large cluster.
    #[must_use]
    pub fn check(&self) -> Vec<Violation> {
        let mut violations = Vec::new();
        for (invariant, check) in CHECKS {
            let mut details = Vec::new();
            check(self, &mut details);
            violations.extend(details.into_iter().map(|detail| Violation { invariant, detail }));
        }
        violations
    }
}

fn agents_use_what_their_tasks_and_executors_use(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        let used = used_on(master, agent);
        let mut services = crate::effect::ServiceUse { old: agent.services.old.clone(), ..Default::default() };
        let of_services = master.as_cluster().charged_tasks(agent).filter_map(|(_, task)| task.service_info());
        for task in of_services {
            services.count(&task, Quantities::add);
        }
        if services != agent.services {
            details.push(format!("agent {id}: the book says {:?}, services use {services:?}", agent.services));
        }
        if used != agent.used {
            details.push(format!("agent {id}: the book says {}, tasks and executors use {used}", agent.used));
        }
    }
}

fn earmarks_keep_no_more_than_they_need(master: &Master, details: &mut Vec<String>) {
    let earmarks = master.planner.earmarks();
    for (id, agent) in master.agents.iter().filter(|(_, agent)| !agent.kept.is_empty() || agent.has_earmarks) {
        let kept = sum(earmarks.on(id).map(|(_, earmark)| &earmark.kept));
        if kept != agent.kept {
            details.push(format!("agent {id}: the book says {} are kept, its earmarks have {kept}", agent.kept));
        }
        if earmarks.on(id).next().is_none() {
            details.push(format!("agent {id} is marked as having earmarks, but has none"));
        }
    }
    for (id, earmark) in earmarks.iter() {
        let is_watched = master.agents.get(&earmark.agent).is_some_and(|agent| agent.has_earmarks);
        let is_listed = is_watched && master.planner.is_listed(id);
        let is_open = master.agents.get(&earmark.agent).is_some_and(|agent| agent.is_open_to(&earmark.framework));
        if !is_listed || !is_open || !earmark.collected().fits_in(&earmark.need) {
            details.push(format!("listed: {is_listed}, agent open: {is_open}, {earmark:?}"));
        }
    }
}

fn borrowed_volumes_are_counted(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        let mut borrowed = Borrowed::default();
        let tasks = agent.tasks.iter().filter_map(|key| master.frameworks.task(key)).filter(|task| task.charged);
        for task in tasks {
            borrowed.add(&borrowed_by(task.info.as_deref()));
        }
        for orphan in agent.orphans.values() {
            borrowed.add(&orphan.borrowed);
        }
        if borrowed != agent.borrowed {
            details.push(format!("agent {id}: the book says {:?}, tasks have {borrowed:?}", agent.borrowed));
        }
    }
}

fn used_on(master: &Master, agent: &Agent) -> Resources {
    let mut used = Resources::default();
    for key in &agent.tasks {
        if let Some(task) = master.frameworks.task(key).filter(|task| task.charged) {
            used.add(&task.resources());
        }
    }
    for executor in agent.executors.values() {
        used.add(&executor.info.resources);
    }
    for orphan in agent.orphans.values() {
        used.add(&orphan.resources);
    }
    used
}

fn agents_offer_what_their_offers_hold(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        let offered =
            sum(agent.offers.iter().filter_map(|offer| master.offers.get(offer)).map(|offer| &offer.resources));
        if offered != agent.offered {
            details.push(format!("agent {id}: the book says {}, offers hold {offered}", agent.offered));
        }
    }
}

fn no_resource_is_promised_twice(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        // An agent that has registered again with fewer resources may have tasks that use more than the agent has. Such
        // an agent must have no offers.
        let free_of_tasks = agent.unused();
        if !free_of_tasks.minus(&agent.offered).contains(&agent.kept) {
            details.push(format!("agent {id}: keeps {}, which are used or offered", agent.kept));
        }
        if !free_of_tasks.contains(&agent.offered) {
            details.push(format!("agent {id}: offered {}, not used are {free_of_tasks}", agent.offered));
        }
        let free = agent.offerable();
        if agent.may_be_offered() && agent.free != free {
            details.push(format!("agent {id}: the book says {} are free, it is {free}", agent.free));
        }
    }
}

fn frameworks_have_what_their_tasks_and_offers_hold(master: &Master, details: &mut Vec<String>) {
    for (id, framework) in master.frameworks.iter() {
        let mut used = Quantities::default();
        for task in framework.tasks.values().filter(|task| task.charged) {
            used.add(&task.resources());
        }
        for (_, agent) in master.agents.iter() {
            let own = agent.executors.iter().filter(|((owner, _), _)| owner == id);
            for (_, executor) in own {
                used.add(&executor.info.resources);
            }
            let orphans = agent.orphans.iter().filter(|(key, _)| key.framework == *id);
            for (_, orphan) in orphans {
                used.add(&orphan.resources);
            }
        }
        if used != framework.used {
            details.push(format!("framework {id}: the book says {}, it uses {used}", framework.used));
        }
        for (role, sum) in &framework.services {
            let tasks = framework.tasks.values().filter(|task| task.charged && task.role == *role);
            let mut services = Quantities::default();
            for info in tasks.filter_map(|task| task.service_info()) {
                services.add(&info.resources);
            }
            if services != *sum {
                details.push(format!("framework {id}: the book says {sum}, its services in {role} use {services}"));
            }
        }
        let mut offered = Quantities::default();
        for offer in framework.offers.iter().filter_map(|offer| master.offers.get(offer)) {
            offered.add(&offer.resources);
        }
        if offered != framework.offered {
            details.push(format!("framework {id}: the book says {} offered, it is {offered}", framework.offered));
        }
    }
}

fn roles_have_what_their_frameworks_have(master: &Master, details: &mut Vec<String>) {
    for (role, node) in master.roles.iter() {
        let mut allocated = Quantities::default();
        for (_, framework) in master.frameworks.iter() {
            let tasks = framework.tasks.values().filter(|task| task.charged && task.role.is_within(role));
            for task in tasks {
                allocated.add(&task.resources());
            }
        }
        // The executors and tasks of a removed framework still count as using resources until they end.
        for (_, agent) in master.agents.iter() {
            let own = agent.executors.values().filter(|held| held.role.is_within(role));
            for executor in own {
                allocated.add(&executor.info.resources);
            }
            let orphans = agent.orphans.values().filter(|orphan| orphan.role.is_within(role));
            for orphan in orphans {
                allocated.add(&orphan.resources);
            }
        }
        for offer in master.offers.iter().filter(|offer| offer.role.is_within(role)) {
            allocated.add(&offer.resources);
        }
        for earmark in master.planner.earmarks().values().filter(|earmark| earmark.role.is_within(role)) {
            allocated.add(&earmark.kept);
        }
        if allocated != node.allocated {
            details.push(format!("role {role}: the book says {}, it has {allocated}", node.allocated));
        }
    }
}

fn owners_have_what_their_frameworks_and_tasks_have(master: &Master, details: &mut Vec<String>) {
    let mut held = BTreeMap::<_, Quantities>::new();
    for (role, _, slot, allocated) in master.roles.clients() {
        if let Some(owner) = master.roles.owner_at(slot) {
            held.entry((role, owner.to_owned())).or_default().join(allocated);
        }
    }
    for task in master.frameworks.iter().flat_map(|(_, framework)| framework.tasks.values()) {
        if let Some(info) = task.owned_info().filter(|info| task.charged && info.owner().is_some()) {
            held.entry((&task.role, info.owner().unwrap_or_default().to_owned())).or_default().add(&info.resources);
        }
    }
    for (role, _) in master.roles.iter() {
        for (owner, booked) in master.roles.owners(role) {
            let has = held.remove(&(role, owner.to_owned()));
            if has.as_ref() != Some(booked) {
                details.push(format!("{owner} in role {role}: the book says {booked}, it is {has:?}"));
            }
        }
    }
    held.retain(|_, has| !has.is_empty());
    details.extend(held.keys().map(|(role, owner)| format!("{owner} in role {role} is not in the book")));
}

fn limits_count_agents_that_are_not_back(master: &Master, details: &mut Vec<String>) {
    let mut missing = Quantities::default();
    let away = master.agents.iter().filter(|(_, agent)| agent.state == AgentState::Recovered);
    for (_, agent) in away {
        missing.add(&agent.total);
    }
    if missing != *master.roles.missing() {
        details.push(format!("the book says {}, agents that are not back have {missing}", master.roles.missing()));
    }
}

fn offers_are_of_active_agents_to_connected_frameworks(master: &Master, details: &mut Vec<String>) {
    for offer in master.offers.iter() {
        let agent = master.agents.get(&offer.agent);
        if !agent.is_some_and(Agent::may_be_offered) {
            let state = agent.map(|agent| (agent.state.name(), agent.duty.name()));
            details.push(format!("offer {}: agent {} is {state:?}", offer.id, offer.agent));
        }
        if !master.frameworks.get(&offer.framework).is_some_and(|f| f.is_connected() && !f.removed) {
            details.push(format!("offer {}: framework {} is not connected", offer.id, offer.framework));
        }
    }
}

fn only_tasks_that_may_run_use_resources(master: &Master, details: &mut Vec<String>) {
    for (id, framework) in master.frameworks.iter() {
        for (task_id, task) in &framework.tasks {
            if task.is_active() != task.charged {
                details.push(format!("task {id}/{task_id} is {} and charged: {}", task.state(), task.charged));
            }
            if !holds_task(master, &task.agent, id, task_id) {
                details.push(format!("task {id}/{task_id} is not in the book of agent {}", task.agent));
            }
        }
    }
}

fn lost_tasks_are_counted(master: &Master, details: &mut Vec<String>) {
    let is_lost = |key: &proto_types::TaskKey| {
        master.frameworks.task(key).is_some_and(|task| task.state() == proto_types::TaskState::Unreachable)
    };
    for (id, agent) in master.agents.iter() {
        let lost = agent.tasks.iter().filter(|key| is_lost(key)).count();
        if lost != agent.lost_tasks as usize {
            details.push(format!("agent {id}: the book says {} lost tasks, there are {lost}", agent.lost_tasks));
        }
    }
    for (id, framework) in master.frameworks.iter() {
        let lost = framework.tasks.values().filter(|task| task.state() == proto_types::TaskState::Unreachable).count();
        if lost != framework.lost_tasks as usize {
            details
                .push(format!("framework {id}: the book says {} lost tasks, there are {lost}", framework.lost_tasks));
        }
    }
}

fn holds_task(
    master: &Master,
    agent: &AgentId,
    framework: &proto_types::FrameworkId,
    task: &proto_types::TaskId,
) -> bool {
    let key = proto_types::TaskKey { framework: framework.clone(), task: task.clone() };
    master.agents.get(agent).is_some_and(|agent| agent.tasks.contains(&key))
}

fn updates_wait_in_order(master: &Master, details: &mut Vec<String>) {
    for (id, framework) in master.frameworks.iter() {
        let sent: usize = framework.tasks.values().map(|task| task.sent).sum();
        if framework.is_connected() && sent != framework.in_flight as usize {
            details.push(format!("framework {id}: {sent} updates sent, the book says {}", framework.in_flight));
        }
        for (task_id, task) in &framework.tasks {
            let rising = |masters: bool| {
                let own = task.tail.iter().map(|status| status.sequence);
                own.filter(|sequence| (*sequence >= MASTER_SEQUENCES) == masters).is_sorted_by(|a, b| a < b)
            };
            if !rising(true) || !rising(false) || task.sent > task.tail.len() {
                let sequences: Vec<u64> = task.tail.iter().map(|status| status.sequence).collect();
                details.push(format!("task {id}/{task_id}: {} sent of {sequences:?}", task.sent));
            }
        }
    }
}

fn agents_and_frameworks_have_the_same_filters(master: &Master, details: &mut Vec<String>) {
    let by_agent: BTreeSet<_> = master
        .agents
        .iter()
        .flat_map(|(agent, found)| found.filters.keys().map(move |(framework, role)| (framework, agent, role)))
        .collect();
    let by_framework: BTreeSet<_> = master
        .frameworks
        .iter()
        .flat_map(|(framework, found)| found.filtered.iter().map(move |(agent, role)| (framework, agent, role)))
        .collect();
    for (framework, agent, role) in by_agent.symmetric_difference(&by_framework) {
        details.push(format!("framework {framework}, agent {agent}, role {role}: a filter is in one book only"));
    }
}

/// Checks that a gone agent has no link and no running tasks. Also checks that a drained agent has no running tasks, if
/// the agent is connected.
fn agents_out_of_use_have_nothing_left(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        let gone = agent.state == AgentState::Gone;
        let drained = matches!(agent.duty, AdminState::Drained(_)) && agent.state == AgentState::Connected;
        let left = master.tasks_of_agent(id).len();
        if (gone || drained) && left > 0 {
            details.push(format!("agent {id} is {}, {}, and has {left} tasks", agent.state.name(), agent.duty.name()));
        }
        if gone && agent.link.is_some() {
            details.push(format!("agent {id} is gone and has a link"));
        }
    }
}

fn reservations_are_made_of_what_agents_have(master: &Master, details: &mut Vec<String>) {
    for (id, agent) in master.agents.iter() {
        if agent.total.as_registered() != agent.info.resources {
            details.push(format!("agent {id}: it has {}, the book says {}", agent.info.resources, agent.total));
        }
        let volumes = agent.reservations.values().flat_map(|reserved| reserved.info.volumes.keys());
        let mut seen = agent.discarded.clone();
        for twice in volumes.filter(|volume| !seen.insert((*volume).clone())) {
            details.push(format!("agent {id}: volume {twice} is there twice, or was discarded"));
        }
    }
}

fn roles_count_what_is_reserved_for_them(master: &Master, details: &mut Vec<String>) {
    for (role, node) in master.roles.iter() {
        let mut reserved = Quantities::default();
        for (_, agent) in master.agents.iter().filter(|(_, agent)| agent.counts()) {
            let own = agent.total.iter().filter(|resource| {
                resource.kind.reservation.as_ref().is_some_and(|reservation| reservation.role.is_within(role))
            });
            reserved.add(&own.cloned().collect());
        }
        if reserved != node.reserved {
            details.push(format!("role {role}: the book says {}, reserved are {reserved}", node.reserved));
        }
    }
}

fn what_is_free_for_everybody_is_counted(master: &Master, details: &mut Vec<String>) {
    let mut free = Quantities::default();
    for (_, agent) in master.agents.iter() {
        free.add_unreserved(&agent.free);
    }
    if free != master.agents.free {
        details.push(format!("the book says {}, free are {free}", master.agents.free));
    }
}

fn sum<'a>(all: impl Iterator<Item = &'a Resources>) -> Resources {
    all.fold(Resources::default(), |mut sum, resources| {
        sum.add(resources);
        sum
    })
}
