//! Several frameworks on a full cluster. Their schedulers launch equal tasks wherever these fit, and hold no offers.

/// Makes three tests of each scenario. Its tasks of 4 s then take seconds, ten minutes and two hours.
macro_rules! at_three_scales {
    ($($scenario:ident),* $(,)?) => {$(
        mod $scenario {
            at_three_scales!(@ $scenario: seconds 1, minutes 150, hours 1800);
        }
    )*};
    (@ $scenario:ident: $($name:ident $scale:literal),*) => {$(
        #[test]
        fn $name() {
            crate::tests::sharing::SCALE.set($scale);
            super::$scenario();
        }
    )*};
}

mod bounds;
mod dominant_shares;
mod explaining;
mod keeping;
mod long_tasks;
mod owners;
mod progress;
mod taking_back;
mod undeclared;

use super::harness::{AgentHandle, Scheduler, World, framework, launch, role, task};
use crate::{
    Config, OperatorCall, RoleChange,
    config::TICK,
    problems::{Observations, ProblemDetector},
};
use proto_types::{
    FrameworkInfo, Resource, Resources, TaskInfo, TaskKey, TaskState,
    demand::{Demand, SetDemands},
    link::KeptPlace,
    problem::{Problem, ProblemKind},
    scheduling::{Call, Event, Subject, Wants},
    time::Monotonic,
};
use std::{cell::Cell, collections::BTreeMap, sync::Arc, time::Duration};

const AGENT: &str = "cpus:4;mem:8192;ports:[1-9]";
const FOREVER: u64 = 1_000_000;
/// Afterwards, and with long tasks, the invariants are only checked now and then.
const CHECKED_TICKS: u32 = 80;

thread_local! {
    static SCALE: Cell<u32> = const { Cell::new(1) };
}

/// A time of schedulers and of the master.
const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

/// A time of tasks.
fn scaled(seconds: u64) -> Duration {
    secs(seconds) * SCALE.get()
}

struct Workload {
    scheduler: Scheduler,
    demand: Demand,
    /// Equal demands for other owners. The tasks go to all owners in turn.
    further: Vec<Demand>,
    length: Duration,
    is_old: bool,
    is_service: bool,
    on_every_agent: bool,
    /// Whether it ends tasks on request, and whether it only says so.
    releases: bool,
    ignores_requests: bool,
    is_frozen: bool,
    declines_all: bool,
    started: usize,
    killed: usize,
}

struct Running {
    name: &'static str,
    key: TaskKey,
    agent: usize,
    end: Monotonic,
}

struct Cluster {
    world: World,
    agents: Vec<AgentHandle>,
    workloads: BTreeMap<&'static str, Workload>,
    tasks: Vec<Running>,
    ticks: u32,
}

impl Cluster {
    fn new(agents: usize) -> Self {
        Self::of(&vec![AGENT; agents])
    }

    fn of(agents: &[&str]) -> Self {
        let mut world = World::with(Config { ping_interval: scaled(FOREVER), ..Config::default() });
        let agents = agents.iter().map(|resources| world.agent(resources)).collect();
        Self { world, agents, workloads: BTreeMap::new(), tasks: Vec::new(), ticks: 0 }
    }

    /// A framework in the role of its name.
    fn add(&mut self, name: &'static str, count: usize, size: &str, seconds: u64) -> &mut Workload {
        self.workloads.entry(name).or_insert(Workload {
            scheduler: self.world.scheduler(name, &[name]),
            demand: Demand::new("work", &size.parse().unwrap(), count),
            further: Vec::new(),
            length: scaled(seconds),
            is_old: false,
            is_service: false,
            on_every_agent: false,
            releases: false,
            ignores_requests: false,
            is_frozen: false,
            declines_all: false,
            started: 0,
            killed: 0,
        })
    }

    fn get(&mut self, name: &str) -> &mut Workload {
        self.workloads.get_mut(name).unwrap()
    }

    fn running(&self, name: &str) -> usize {
        self.tasks.iter().filter(|task| task.name == name).count()
    }

    fn kept(&self) -> String {
        self.world
            .master
            .agents
            .iter()
            .flat_map(|(_, agent)| agent.kept.iter().cloned())
            .collect::<Resources>()
            .to_string()
    }

    fn why(&mut self, name: &str) -> String {
        self.world.explain(&self.workloads[name].scheduler, Subject::Framework)
    }

    fn room_held(&self) -> Option<Problem> {
        self.problem(ProblemKind::RoomHeld)
    }

    fn problem(&self, kind: ProblemKind) -> Option<Problem> {
        let mut detector = ProblemDetector::default();
        let now = self.world.now;
        for (id, framework) in self.world.master.frameworks.iter() {
            detector.note_framework(
                id,
                None,
                Some(&Arc::new(framework.view(crate::Config::default().store_budget))),
                now,
            );
        }
        detector.problems(&Observations::default(), now).into_iter().find(|problem| problem.kind == kind)
    }

    fn set_role(&mut self, name: &str, change: RoleChange) {
        self.world.operate(OperatorCall::UpdateRole { role: role(name), change: Box::new(change) }).unwrap();
    }

    fn guarantee(&mut self, name: &str, amounts: &str) {
        let guarantee = Some(amounts.parse::<Resources>().unwrap().quantities());
        self.set_role(name, RoleChange { guarantee, ..RoleChange::default() });
    }

    fn reclaimable(&mut self, name: &str, seconds: u64) {
        self.set_role(name, RoleChange { reclaimable: Some(Some(secs(seconds))), ..RoleChange::default() });
    }

    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds * 4 {
            self.tick();
        }
    }

    fn run_scaled(&mut self, seconds: u64) {
        for _ in 0..seconds * 4 {
            self.scaled_tick();
        }
    }

    /// With long tasks, the clock skips all but two ticks. The timers that expire meanwhile fire before tasks end.
    fn scaled_tick(&mut self) {
        if let Some(skipped) = SCALE.get().checked_sub(2).map(|ticks| TICK * ticks) {
            self.world.now.monotonic = self.world.now.monotonic + skipped;
            self.world.now.wall.0 += skipped.as_millis() as u64;
            self.world.advance(TICK);
            self.answer_offers();
        }
        self.tick();
    }

    /// How long it takes until so many tasks of the framework run.
    fn until_running(&mut self, name: &str, tasks: usize) -> Duration {
        let start = self.world.now.monotonic;
        while self.running(name) < tasks {
            assert!(self.world.now.monotonic < start + scaled(600), "{}", self.why(name));
            if self.world.now.monotonic < start + secs(25) { self.tick() } else { self.scaled_tick() }
        }
        self.world.now.monotonic.since(start)
    }

    fn tick(&mut self) {
        self.ticks += 1;
        self.world.checks_each_input = SCALE.get() == 1 && self.ticks <= CHECKED_TICKS;
        if self.ticks.is_multiple_of(8) {
            assert_eq!(self.world.master.check(), []);
        }
        self.world.advance(TICK);
        while let Some(index) = self.tasks.iter().position(|task| self.is_over(task)) {
            self.end(index);
        }
        self.answer_offers();
    }

    fn answer_offers(&mut self) {
        self.world.effects.clear();
        let awake: Vec<_> =
            self.workloads.iter().filter(|(_, workload)| !workload.is_frozen).map(|(name, _)| *name).collect();
        loop {
            self.world.allocate();
            if awake.iter().filter(|name| self.answer(name)).count() == 0 {
                break;
            }
        }
        for name in awake {
            self.declare(name);
        }
    }

    fn is_killed(&self, task: &Running) -> bool {
        self.world.master.agents.get(&self.agents[task.agent].id).unwrap().kills.contains_key(&task.key)
    }

    fn is_over(&self, task: &Running) -> bool {
        let workload = &self.workloads[task.name];
        let is_release = |(_, event): &&(u64, Event)| matches!(event, Event::Release(_));
        let names_task = |(_, event): &(u64, Event)| {
            let Event::Release(requests) = event else { return false };
            requests.iter().any(|request| request.task == task.key.task)
        };
        let is_released = self.world.master.planner.is_asked_to_end(&task.key)
            && workload.releases
            && !workload.ignores_requests
            && self.world.events[&workload.scheduler.connection].iter().rfind(is_release).is_some_and(names_task);
        task.end <= self.world.now.monotonic || self.is_killed(task) || is_released
    }

    fn end(&mut self, index: usize) {
        let task = self.tasks.remove(index);
        let is_killed = self.is_killed(&task);
        self.get(task.name).killed += usize::from(is_killed);
        self.world.update(
            &self.agents[task.agent],
            &task.key,
            if is_killed { TaskState::Killed } else { TaskState::Finished },
            1,
        );
        if !self.workloads[task.name].is_frozen {
            self.world.acknowledge(&self.workloads[task.name].scheduler, task.key.task.as_str(), 1);
        }
    }

    fn declare(&mut self, name: &str) {
        let workload = &self.workloads[name];
        if !workload.is_old {
            let demands = std::iter::once(&workload.demand).chain(&workload.further).cloned().collect();
            let call = SetDemands { version: 0, demands, releases_tasks: workload.releases };
            self.world.call(&workload.scheduler, Call::SetDemands(call)).unwrap();
        }
    }

    /// Returns whether there were offers.
    fn answer(&mut self, name: &'static str) -> bool {
        let workload = self.workloads.get_mut(name).unwrap();
        let offers = self.world.master.offers.iter().filter(|offer| offer.framework == workload.scheduler.id);
        let offers: Vec<_> = offers.map(|offer| (**offer).clone()).collect();
        let size = workload.demand.resources.clone();
        let fits =
            |offer: &proto_types::Offer| crate::demands::placement::tasks_in(&size, &offer.resources.quantities());
        let waits = workload.declines_all
            || workload.demand.delayed
            || (workload.demand.all_at_once && offers.iter().map(fits).sum::<u32>() < workload.demand.count);
        for offer in &offers {
            let agent = self.agents.iter().position(|agent| agent.id == offer.agent).unwrap();
            let count = if waits || !workload.demand.admits(&offer.agent, &offer.agent_info) {
                0
            } else {
                fits(offer).min(workload.demand.count)
            };
            let tasks: Vec<_> = (0..count).map(|_| workload.next_task()).collect();
            if tasks.is_empty() {
                self.world.decline(&workload.scheduler, std::slice::from_ref(offer), secs(5));
                continue;
            }
            for verdict in self.world.accept(&workload.scheduler, std::slice::from_ref(offer), vec![launch(&tasks)]) {
                assert_eq!(verdict.result, Ok(()));
                // Tasks that end together would free large pieces by themselves.
                let end = self.world.now.monotonic
                    + (workload.length - TICK * SCALE.get() * (self.world.number() % 7) as u32);
                self.tasks.push(Running {
                    name,
                    key: TaskKey { framework: offer.framework.clone(), task: verdict.task },
                    agent,
                    end,
                });
            }
        }
        !offers.is_empty()
    }

    fn resubscribe(&mut self, name: &str) {
        let info = FrameworkInfo { id: Some(self.get(name).scheduler.id.clone()), ..framework(name, &[name]) };
        self.get(name).scheduler = self.world.subscribe(info, 1, Wants::default(), None);
        self.get(name).is_frozen = false;
    }

    /// A new leader, to which the agents return without tasks. Each reports these places.
    fn fail_over(&mut self, places: Vec<KeptPlace>) {
        self.world.fail_over();
        self.tasks.clear();
        for workload in self.workloads.values_mut() {
            workload.is_frozen = true;
        }
        self.world.places = places;
        for agent in &mut self.agents {
            *agent = self.world.register(Some(&agent.id), AGENT, Vec::new());
        }
    }

    /// A new leader, to which the agents return with their tasks.
    fn fail_over_with_tasks(&mut self) {
        self.world.fail_over();
        for workload in self.workloads.values_mut() {
            workload.is_frozen = true;
        }
        for (index, agent) in self.agents.iter_mut().enumerate() {
            let held = |task: &Running| {
                let workload = &self.workloads[task.name];
                let mut held =
                    self.world.held(&task.key, &workload.demand.resources.to_string(), TaskState::Staging, &[]);
                held.role = role(task.name);
                held.latest.sequence = 0;
                held
            };
            let tasks = self.tasks.iter().filter(|task| task.agent == index).map(held).collect();
            *agent = self.world.register(Some(&agent.id), AGENT, tasks);
        }
    }
}

impl Workload {
    fn next_task(&mut self) -> Arc<TaskInfo> {
        self.started += 1;
        self.demand.count -= 1;
        let mut info = TaskInfo::clone(&task(&format!("t{}", self.started), "cpus:1"));
        info.resources =
            self.demand.resources.iter().map(|(name, amount)| Resource::scalar(name.clone(), *amount)).collect();
        info.max_completion_time = self.demand.time_limit;
        info.options.keep_place = self.is_service.then_some(secs(60));
        let turn = self.further.get(self.started % (self.further.len() + 1)).unwrap_or(&self.demand);
        info.options.owner.clone_from(&turn.owner);
        info.options.app_id = self.on_every_agent.then(|| "/app".into());
        info.options.on_every_agent = self.on_every_agent;
        Arc::new(info)
    }
}
