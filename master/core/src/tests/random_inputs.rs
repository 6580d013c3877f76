//! The invariants hold for random inputs in any order. `World::give` checks all of them after every input.

use super::{
    harness::{AgentHandle, Scheduler, World, framework, launch, principal, role as role_of, task},
    reference::Reference,
};
use crate::{Body, Change, Config, Input, OperatorCall, RoleChange, effect::AgentState, state::ids::number_of};
use proptest::{prelude::*, test_runner::RngSeed};
use proto_types::{
    Filters, FrameworkInfo, KillPolicy, Offer, RequestId, ReservationInfo, ResourceName, Resources, Scalar, TaskInfo,
    TaskKey, TaskState,
    agent::Unavailability,
    constraints::{Constraint, OfferConstraints, Predicate, Selector},
    demand::{Demand, SetDemands},
    link::{AgentTask, FromAgent, ToAgent},
    scheduling::{Accept, Acceptance, Call, Wants},
    time::Wall,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

#[derive(Debug, Clone)]
enum Step {
    AddAgent(u8),
    LoseLink(usize),
    ReturnAgent(usize, u8),
    AddFramework(u8),
    CloseScheduler(usize),
    Resubscribe(usize),
    Allocate,
    Accept {
        framework: usize,
        tasks: u8,
        milli: u16,
        gang: bool,
    },
    /// One task takes all resources of an offer, including reserved ones.
    TakeAll(usize),
    Decline {
        framework: usize,
        seconds: u8,
    },
    Revive(usize),
    Suppress(usize),
    Update {
        task: usize,
        state: u8,
    },
    Acknowledge(usize),
    Kill(usize),
    Advance(u8),
    Teardown(usize),
    Operate {
        agent: usize,
        what: u8,
    },
    Reserve {
        agent: usize,
        framework: Option<usize>,
        id: u8,
        role: u8,
        cpus: u8,
        volumes: u8,
    },
    Unreserve {
        agent: usize,
        framework: Option<usize>,
        id: u8,
    },
    Wiped(usize),
    Guarantee {
        role: u8,
        cpus: u8,
    },
    /// Sets a limit and a weight. Amounts of 8 or more mean no limit.
    Limit {
        role: u8,
        cpus: u8,
        mem: u8,
        weight: u8,
    },
    Want {
        framework: usize,
        credit: u8,
        cpus: u8,
        avoid: usize,
    },
    /// Advances the clock by this many seconds, and then sends one tick.
    Wait(u8),
    FailOver,
    Demand {
        framework: usize,
        count: u8,
        cpus: u8,
        flags: [bool; 8],
    },
    Reclaimable(u8),
    /// Allocates, but skips the comparison with the reference allocator, which does not support demands.
    Offer,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        2 => (1_u8..8).prop_map(Step::AddAgent),
        1 => any::<usize>().prop_map(Step::LoseLink),
        2 => (any::<usize>(), 1_u8..8).prop_map(|(agent, cpus)| Step::ReturnAgent(agent, cpus)),
        2 => (0_u8..6).prop_map(Step::AddFramework),
        1 => any::<usize>().prop_map(Step::CloseScheduler),
        1 => any::<usize>().prop_map(Step::Resubscribe),
        8 => Just(Step::Allocate),
        8 => (any::<usize>(), 1_u8..4, 1_u16..3000, any::<bool>())
            .prop_map(|(framework, tasks, milli, gang)| Step::Accept { framework, tasks, milli, gang }),
        4 => any::<usize>().prop_map(Step::TakeAll),
        3 => (any::<usize>(), 0_u8..20).prop_map(|(framework, seconds)| Step::Decline { framework, seconds }),
        1 => any::<usize>().prop_map(Step::Revive),
        1 => any::<usize>().prop_map(Step::Suppress),
        8 => (any::<usize>(), any::<u8>()).prop_map(|(task, state)| Step::Update { task, state }),
        4 => any::<usize>().prop_map(Step::Acknowledge),
        1 => any::<usize>().prop_map(Step::Kill),
        2 => (1_u8..40).prop_map(Step::Advance),
        1 => any::<usize>().prop_map(Step::Teardown),
        3 => (any::<usize>(), 0_u8..12).prop_map(|(agent, what)| Step::Operate { agent, what }),
        4 => (any::<usize>(), proptest::option::of(any::<usize>()), 0_u8..3, 1_u8..6, 0_u8..4, 0_u8..4).prop_map(
            |(agent, framework, id, role, cpus, volumes)| Step::Reserve { agent, framework, id, role, cpus, volumes }
        ),
        2 => (any::<usize>(), proptest::option::of(any::<usize>()), 0_u8..3)
            .prop_map(|(agent, framework, id)| Step::Unreserve { agent, framework, id }),
        2 => any::<usize>().prop_map(Step::Wiped),
        1 => (1_u8..6, 0_u8..5).prop_map(|(role, cpus)| Step::Guarantee { role, cpus }),
        1 => Just(Step::FailOver),
    ]
}

/// Generates steps, most of which change the offers.
fn allocation_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => step().prop_map(|step| if let Step::Advance(seconds) = step { Step::Wait(seconds / 8) } else { step }),
        10 => Just(Step::Allocate),
        8 => (any::<usize>(), 0_u8..20).prop_map(|(framework, seconds)| Step::Decline { framework, seconds }),
        2 => (0_u8..6, 0_u8..10, 0_u8..12, 1_u8..4).prop_map(|(role, cpus, mem, weight)| Step::Limit { role, cpus, mem, weight }),
        1 => (1_u8..6, 0_u8..12).prop_map(|(role, cpus)| Step::Guarantee { role, cpus }),
        1 => (any::<usize>(), 1_u8..5, 0_u8..4, any::<usize>())
            .prop_map(|(framework, credit, cpus, avoid)| Step::Want { framework, credit, cpus, avoid }),
        1 => (1_u8..6).prop_map(Step::Wait),
    ]
}

fn sharing_step() -> impl Strategy<Value = Step> {
    let without_reference = |step| if matches!(step, Step::Allocate) { Step::Offer } else { step };
    let flags = prop::array::uniform8(prop::bool::weighted(0.25));
    prop_oneof![
    12 => allocation_step().prop_map(without_reference),
    3 => (any::<usize>(), 0_u8..4, 1_u8..5, flags).prop_map(|(framework, count, cpus, flags)| Step::Demand { framework, count, cpus, flags }),
    3 => any::<usize>().prop_map(Step::TakeAll),
    4 => (1_u8..4).prop_map(Step::Wait),
    1 => (0_u8..6).prop_map(Step::Reclaimable),
    ]
}

/// The agents, tasks and schedulers that run outside the master.
struct Actors {
    world: World,
    agents: Vec<(AgentHandle, bool)>,
    schedulers: Vec<Scheduler>,
    tasks: Vec<(TaskKey, usize, Resources, u64, TaskState)>,
    names: u32,
    /// Whether each new task sets either `keep_place` or a time limit.
    shares: bool,
}

const ROLES: [&str; 6] = ["*", "a", "a/x", "a/y", "b", "b/z"];
const SUBSCRIBERS: [&str; 5] = ["user:ann", "service:batch", "user:ann", "anonymous", "user:ben"];

fn with_resources(id: &str, resources: &Resources) -> Arc<TaskInfo> {
    Arc::new(TaskInfo { resources: resources.clone(), ..TaskInfo::clone(&task(id, "cpus:1")) })
}

fn pick<T>(items: &[T], index: usize) -> Option<usize> {
    (!items.is_empty()).then(|| index % items.len())
}

impl Actors {
    fn take(&mut self, step: Step) {
        match step {
            Step::AddAgent(cpus) => {
                let gpus = if cpus % 3 == 0 { ";gpus:1" } else { "" };
                let agent = self.world.agent(&format!("cpus:{cpus};mem:4096;disk:100;cpus(b):1{gpus}"));
                self.agents.push((agent, true));
            }
            Step::LoseLink(index) => self.lose_link(index),
            Step::ReturnAgent(index, cpus) => self.return_agent(index, cpus),
            Step::AddFramework(role) => {
                self.world.subscriber = principal(SUBSCRIBERS[self.schedulers.len() % SUBSCRIBERS.len()]);
                let scheduler = self
                    .world
                    .scheduler("f", &[ROLES[usize::from(role) % ROLES.len()], "b"][..1 + usize::from(role % 4 == 1)]);
                self.schedulers.push(scheduler);
            }
            Step::CloseScheduler(index) => {
                let Some(index) = pick(&self.schedulers, index) else { return };
                let connection = self.schedulers[index].connection;
                self.world.give(Input::SchedulerClosed { connection, too_slow: false });
            }
            Step::Resubscribe(index) => self.resubscribe(index),
            Step::Allocate => self.allocate(),
            Step::Offer => self.world.allocate(),
            Step::Demand { framework, count, cpus, flags } => self.demand(framework, count, cpus, flags),
            Step::Reclaimable(role) => {
                let change =
                    Box::new(RoleChange { reclaimable: Some(Some(Duration::from_secs(2))), ..RoleChange::default() });
                let _ =
                    self.world.operate(OperatorCall::UpdateRole { role: role_of(ROLES[usize::from(role)]), change });
            }
            Step::Limit { role, cpus, mem, weight } => self.limit(role, cpus, mem, weight),
            Step::Want { framework, credit, cpus, avoid } => self.want(framework, credit, cpus, avoid),
            Step::Wait(seconds) => {
                self.world.now.monotonic = self.world.now.monotonic + Duration::from_secs(u64::from(seconds));
                self.world.give(Input::Tick);
            }
            Step::Accept { framework, tasks, milli, gang } => {
                let resources: Resources = format!("cpus:{}.{:03}", milli / 1000, milli % 1000).parse().unwrap();
                self.accept(framework, tasks, milli, gang, |_| resources.clone());
            }
            Step::TakeAll(framework) => self.accept(framework, 1, 0, false, |offer| offer.resources.clone()),
            Step::Decline { framework, seconds } => {
                let Some(index) = pick(&self.schedulers, framework) else { return };
                let scheduler = self.schedulers[index].clone();
                let offers = self.world.offers(&scheduler).iter().map(|offer| offer.id.clone()).collect();
                let filters = Filters { refuse: Duration::from_secs(u64::from(seconds)) };
                let _ = self.world.call(&scheduler, Call::Decline { offers, filters });
            }
            Step::Revive(index) => self.call(index, Call::Revive(Vec::new())),
            Step::Suppress(index) => self.call(index, Call::Suppress(Vec::new())),
            Step::Update { task, state } => self.update(task, state),
            Step::Acknowledge(index) => {
                let Some(index) = pick(&self.tasks, index) else { return };
                let (key, _, _, sequence, _) = self.tasks[index].clone();
                let Some(owner) = self.schedulers.iter().position(|s| s.id == key.framework) else { return };
                self.call(owner, Call::Acknowledge(vec![(key.task.clone(), sequence), (key.task, u64::MAX)]));
            }
            Step::Kill(index) => {
                let Some(index) = pick(&self.tasks, index) else { return };
                let key = self.tasks[index].0.clone();
                let Some(owner) = self.schedulers.iter().position(|s| s.id == key.framework) else { return };
                self.call(owner, Call::Kill { tasks: vec![key.task], policy: KillPolicy::default() });
            }
            Step::Advance(seconds) => self.world.advance(Duration::from_secs(u64::from(seconds))),
            Step::Teardown(index) => self.call(index, Call::Teardown),
            Step::Operate { agent, what } => self.operate(agent, what),
            Step::Reserve { agent, framework, id, role, cpus, volumes } => {
                self.reserve(agent, framework, id, role, (cpus, volumes));
            }
            Step::Unreserve { agent, framework, id } => {
                let Some(index) = pick(&self.agents, agent) else { return };
                let agent = self.agents[index].0.id.clone();
                let reservation = format!("r{id}").parse().unwrap();
                match framework {
                    Some(framework) => self.call(framework, Call::Unreserve { agent, reservation }),
                    None => drop(self.world.operate(OperatorCall::Unreserve { agent, reservation })),
                }
            }
            Step::Wiped(index) => {
                let Some(index) = pick(&self.agents, index) else { return };
                let agent = self.agents[index].0.clone();
                let volumes = vec!["v0".parse().unwrap(), "v1".parse().unwrap()];
                self.world.say(&agent, FromAgent::VolumesWiped(volumes));
            }
            Step::Guarantee { role, cpus } => {
                let guarantee = [(ResourceName::Cpus, Scalar::from_units(u64::from(cpus)))].into_iter().collect();
                let change = RoleChange { guarantee: Some(guarantee), force: true, ..RoleChange::default() };
                let role = role_of(ROLES[usize::from(role)]);
                let _ = self.world.operate(OperatorCall::UpdateRole { role, change: Box::new(change) });
            }
            Step::FailOver => {
                self.world.registry = self.world.master.snapshot();
                self.world.fail_over();
                for (_, connected) in &mut self.agents {
                    *connected = false;
                }
            }
        }
    }

    /// Runs allocation rounds until the master wants no more. Compares each round with the reference allocator.
    fn allocate(&mut self) {
        let world = &mut self.world;
        if !world.master.wants_allocation() {
            Reference::of(&world.master).judge(&world.master, &[]);
        }
        while world.master.wants_allocation() {
            let reference = Reference::of(&world.master);
            world.effects.clear();
            world.give(Input::Allocate);
            let offers = world.effects.iter().filter_map(|effect| match &effect.body {
                Body::Changed(Change::Offer(_, offer)) => Some(&**offer),
                _ => None,
            });
            let mut made: Vec<&Offer> = offers.collect();
            made.sort_by_key(|offer| number_of(offer.id.as_str()));
            reference.judge(&world.master, &made);
        }
    }

    fn demand(&mut self, framework: usize, count: u8, cpus: u8, flags: [bool; 8]) {
        let mut demand = Demand::new("d", &format!("cpus:{cpus}").parse().unwrap(), count.into());
        let [gang, whole, parts, timed, replaces, period, releases_tasks, pinned] = flags;
        demand.all_at_once = gang;
        demand.whole_agents = whole;
        demand.offer_parts = parts;
        demand.owner = ["ben", "ann", "eve"].get(usize::from(count)).map(ToString::to_string);
        demand.time_limit = timed.then_some(Duration::from_secs(1));
        demand.replaces = self.tasks.iter().filter(|_| replaces).map(|(key, ..)| key.task.clone()).collect();
        demand.period = (period && pinned).then_some(Unavailability { start: Wall(0), end: None });
        demand.agents = self.agents.iter().take(pinned.into()).map(|(agent, _)| agent.id.clone()).collect();
        self.call(framework, Call::SetDemands(SetDemands { version: 0, demands: vec![demand], releases_tasks }));
        self.call(framework, Call::Explain(proto_types::scheduling::Subject::Framework));
    }

    fn limit(&mut self, role: u8, cpus: u8, mem: u8, weight: u8) {
        let bounds =
            [(ResourceName::Cpus, cpus, 1), (ResourceName::Mem, mem, 1024)].into_iter().filter(|bound| bound.1 < 8);
        let limit = bounds.map(|(name, count, unit)| (name, Scalar::from_units(u64::from(count) * unit))).collect();
        let change =
            RoleChange { limit: Some(limit), weight_milli: Some(u64::from(weight) * 500), ..RoleChange::default() };
        let _ = self
            .world
            .operate(OperatorCall::UpdateRole { role: role_of(ROLES[usize::from(role)]), change: Box::new(change) });
    }

    fn want(&mut self, index: usize, credit: u8, cpus: u8, avoid: usize) {
        let Some((index, avoid)) = pick(&self.schedulers, index).zip(pick(&self.agents, avoid)) else { return };
        let Some(known) = self.world.master.frameworks.get(&self.schedulers[index].id) else { return };
        let framework = Box::new(FrameworkInfo::clone(&known.info));
        let predicate = Predicate::NotEquals(format!("host{}", self.agents[avoid].0.link.0));
        let groups = vec![vec![Constraint { selector: Selector::Hostname, predicate }]];
        let minimum = [(ResourceName::Cpus, Scalar::from_units(u64::from(cpus)))].into_iter().collect();
        let mut wants = Wants::default();
        wants.credit.offers = u32::from(credit);
        wants.constraints.insert(framework.roles[0].clone(), OfferConstraints { groups, minimum });
        self.call(index, Call::UpdateFramework { framework, wants });
    }

    fn reserve(&mut self, agent: usize, framework: Option<usize>, id: u8, role: u8, (cpus, volumes): (u8, u8)) {
        let Some(index) = pick(&self.agents, agent) else { return };
        let agent = self.agents[index].0.id.clone();
        let own = (0..2).filter(|volume| volumes & (1 << volume) != 0);
        let reservation = Box::new(ReservationInfo {
            id: format!("r{id}").parse().unwrap(),
            role: role_of(ROLES[usize::from(role)]),
            resources: format!("cpus:{cpus};mem:100").parse().unwrap(),
            volumes: own.map(|volume| (format!("v{volume}").parse().unwrap(), Scalar::from_units(10))).collect(),
        });
        match framework {
            Some(framework) => self.call(framework, Call::Reserve { agent, reservation }),
            None => drop(self.world.operate(OperatorCall::Reserve { agent, reservation })),
        }
    }

    fn operate(&mut self, agent: usize, what: u8) {
        let Some(index) = pick(&self.agents, agent) else { return };
        let agent = self.agents[index].0.id.clone();
        let seconds = |count: u8| Duration::from_secs(u64::from(count));
        let now = self.world.now.wall.0;
        let call = match what {
            0 => OperatorCall::MarkAgentGone(agent),
            1..=2 => OperatorCall::DeactivateAgent(agent),
            3..=5 => OperatorCall::DrainAgent {
                agent,
                max_grace: (what > 3).then(|| seconds(what)),
                deadline: (what > 4).then(|| seconds(what)),
                mark_gone: false,
                let_jobs_finish: what == 4,
            },
            6..=8 => OperatorCall::ReactivateAgent(agent),
            9 => OperatorCall::CancelMaintenance(vec![agent]),
            _ => OperatorCall::ScheduleMaintenance {
                agents: vec![agent],
                unavailability: Unavailability { start: Wall(now + 5_000), end: Some(Wall(now + 30_000)) },
            },
        };
        let _ = self.world.operate(call);
    }

    fn call(&mut self, index: usize, call: Call) {
        let Some(index) = pick(&self.schedulers, index) else { return };
        let scheduler = self.schedulers[index].clone();
        let _ = self.world.call(&scheduler, call);
    }

    /// The agent reports a new generation and loses its link. If it has volumes, an old copy then tries to replace it.
    fn lose_link(&mut self, index: usize) {
        let Some(index) = pick(&self.agents, index) else { return };
        let handle = self.agents[index].0.clone();
        self.agents[index].1 = false;
        let has_old_volumes = self.world.master.agents.get(&handle.id).is_some_and(|agent| {
            agent.link == Some(handle.link) && agent.reservations.values().any(|one| !one.info.volumes.is_empty())
        });
        let generation = self.world.boot.generation + 2;
        self.world.say(&handle, FromAgent::Pong { number: 0, conditions: Vec::new(), generation });
        self.world.give(Input::AgentLinkClosed { link: handle.link });
        if has_old_volumes {
            self.world.boot.generation = generation - 1;
            let link = self.world.send_registration(Some(&handle.id), "cpus:1", Vec::new(), Vec::new());
            assert!(matches!(self.world.to_agents[&link][..], [ToAgent::Refused { .. }]), "an old copy is admitted");
        }
        self.world.boot.generation = generation;
    }

    fn return_agent(&mut self, index: usize, cpus: u8) {
        let Some(index) = pick(&self.agents, index) else { return };
        let id = self.agents[index].0.id.clone();
        let own = self.tasks.iter().filter(|(_, agent, ..)| *agent == index);
        let held: Vec<AgentTask> = own
            .filter(|(.., state)| !state.is_terminal())
            .map(|(key, _, resources, sequence, state)| {
                let unacknowledged: &[u64] = if *sequence == 0 { &[] } else { std::slice::from_ref(sequence) };
                let held = self.world.held(key, "cpus:1", *state, unacknowledged);
                AgentTask { info: Some(with_resources(key.task.as_str(), resources)), ..held }
            })
            .collect();
        if self.world.master.agents.get(&id).is_none_or(|agent| agent.state == AgentState::Gone) {
            return;
        }
        let agent = self.world.register(Some(&id), &format!("cpus:{cpus};mem:4096;disk:15"), held);
        self.agents[index] = (agent, true);
    }

    fn resubscribe(&mut self, index: usize) {
        let Some(index) = pick(&self.schedulers, index) else { return };
        let id = self.schedulers[index].id.clone();
        if self.world.master.is_removed_framework(&id) {
            return;
        }
        let roles: Vec<String> =
            self.world.master.frameworks.get(&id).unwrap().info.roles.iter().map(ToString::to_string).collect();
        let roles: Vec<&str> = roles.iter().map(String::as_str).collect();
        let info = FrameworkInfo { id: Some(id), ..framework("f", &roles) };
        self.schedulers[index] = self.world.subscribe(info, 1, Wants::default(), None);
    }

    fn accept(&mut self, framework: usize, count: u8, milli: u16, gang: bool, need: impl Fn(&Offer) -> Resources) {
        let Some(index) = pick(&self.schedulers, framework) else { return };
        let scheduler = self.schedulers[index].clone();
        let mut places = BTreeMap::new();
        let mut acceptances = Vec::new();
        for offer in self.world.offers(&scheduler).into_iter().take(3) {
            let mut tasks = Vec::new();
            for _ in 0..count {
                self.names += 1;
                let name = format!("t{}", self.names);
                let resources = need(&offer);
                let agent = self.agents.iter().position(|(agent, _)| agent.id == offer.agent).unwrap();
                let mut info = TaskInfo::clone(&with_resources(&name, &resources));
                let time = self.shares.then_some(Duration::from_secs(20));
                if self.names.is_multiple_of(3) {
                    info.options.keep_place = time
                } else {
                    info.max_completion_time = time
                }
                info.options.owner = ["ann", "eve"].get(self.names as usize % 4).map(ToString::to_string);
                tasks.push(Arc::new(info));
                places.insert(name, (agent, resources));
            }
            let filters = Filters { refuse: Duration::from_secs(u64::from(milli % 3)) };
            acceptances.push(Acceptance { offers: vec![offer.id], launches: vec![launch(&tasks)], filters });
        }
        self.names += 1;
        let request = RequestId::new(format!("r{}", self.names)).unwrap();
        let Ok(proto_types::scheduling::Reply::Verdicts(verdicts)) = self.world.call(
            &scheduler,
            Call::Accept(Accept { request, acceptances, all_or_nothing: gang, malformed: BTreeSet::new() }),
        ) else {
            return;
        };
        assert!(
            !gang
                || verdicts.iter().all(|verdict| verdict.result.is_ok())
                || verdicts.iter().all(|verdict| verdict.result.is_err())
        );
        for verdict in verdicts.into_iter().filter(|verdict| verdict.result.is_ok()) {
            let (agent, resources) = places.remove(verdict.task.as_str()).unwrap();
            let key = TaskKey { framework: scheduler.id.clone(), task: verdict.task };
            self.tasks.push((key, agent, resources, 0, TaskState::Staging));
        }
    }

    fn update(&mut self, task: usize, state: u8) {
        let Some(index) = pick(&self.tasks, task) else { return };
        let (key, agent, _, sequence, old) = &mut self.tasks[index];
        let states =
            [TaskState::Starting, TaskState::Running, TaskState::Finished, TaskState::Failed, TaskState::Killed];
        let state = states[usize::from(state) % states.len()];
        if !old.may_become(state) || !self.agents[*agent].1 {
            return;
        }
        *sequence += 1;
        *old = state;
        let agent = self.agents[*agent].0.clone();
        let key = key.clone();
        let sequence = *sequence;
        self.world.update(&agent, &key, state, sequence);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_whatever_happens(steps in prop::collection::vec(step(), 1..120)) {
        let config = Config { completed_tasks_max: 3, completed_frameworks_max: 2, event_ring: 8, ..Config::default() };
        let world = World::with(config);
        let mut actors = Actors { world, agents: Vec::new(), schedulers: Vec::new(), tasks: Vec::new(), names: 0, shares: false };
        for step in steps {
            actors.take(step);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn invariants_hold_with_demands(
        agents in prop::collection::vec((1_u8..8).prop_map(Step::AddAgent), 2..5),
        frameworks in prop::collection::vec((0_u8..6).prop_map(Step::AddFramework), 2..5),
        steps in prop::collection::vec(sharing_step(), 1..150),
    ) {
        let world = World::with(Config { ping_misses: 1000, ..Config::default() });
        let mut actors = Actors { world, agents: Vec::new(), schedulers: Vec::new(), tasks: Vec::new(), names: 0, shares: true };
        for step in agents.into_iter().chain(frameworks).chain(steps) {
            actors.take(step);
        }
    }

    #[test]
    fn the_allocator_agrees_with_the_reference(
        agents in prop::collection::vec((1_u8..8).prop_map(Step::AddAgent), 2..6),
        frameworks in prop::collection::vec((0_u8..6).prop_map(Step::AddFramework), 2..6),
        steps in prop::collection::vec(allocation_step(), 1..150),
    ) {
        let config = Config { offer_timeout: Duration::from_secs(12), ping_misses: 1000, ..Config::default() };
        let world = World::with(config);
        let mut actors = Actors { world, agents: Vec::new(), schedulers: Vec::new(), tasks: Vec::new(), names: 0, shares: false };
        for step in agents.into_iter().chain(frameworks).chain(steps) {
            actors.take(step);
        }
    }
}
