//! The decisions of the simple frameworks: what they launch, decline and kill.

mod sharing;
mod tasks;

pub(crate) use sharing::FILLER_MILLI_CPUS;
pub use tasks::{custom_executor, task_info};

use crate::{
    kernel::{rng::SeededRng, time::Time},
    schedulers::{FrameworkHost, SchedulerHost},
};
use framework_core::UserCall;
use proto_types::{
    AgentId, Filters, KillPolicy, Offer, OfferId, RequestId, Resource, ResourceName, Resources, Role, Scalar, TaskId,
    TaskInfo, TaskState,
    constraints::OfferConstraints,
    resources::Quantities,
    scheduling::{Accept, Acceptance, Call, Wants},
    task::{ExecutorInfo, Launch},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tasks::{BRIEF, ENDLESS, MIXED, SHORT, Shape, port_resource};

/// So many offers are answered at once at most: the rest waits for the next time.
const OFFERS_AT_ONCE: usize = 200;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Behaviour {
    /// Launches on everything, up to so many tasks.
    Greedy {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Wants many cpus on one agent, and declines the rest for long.
    Picky,
    /// Wants nothing, and declines for different times.
    Declining,
    /// Runs short tasks in bursts, and suppresses offers between them.
    Batch {
        /// So many tasks in a burst.
        burst: usize,
    },
    /// Gathers offers of several agents and launches all or nothing.
    Gang {
        /// On so many agents.
        size: usize,
    },
    /// Launches tasks that run for ever and kills them.
    Killing {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Holds what it is offered until it is taken back.
    Hoarding,
    /// Brings an executor of its own.
    Bringing {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Launches groups of tasks.
    Grouping {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Launches very short tasks with successors, and kills some of them.
    Succeeding {
        /// So many tasks at once, with those that wait.
        tasks: usize,
    },
    /// Asks for more than it is offered, uses offers twice and task ids again.
    Careless {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Launches some tasks and after a while tears itself down.
    Quitting { after: Duration },
    /// Fills every offer with short tasks and sets no demands, like a scheduler of an earlier release.
    Filling,
    /// Demands everything, keeps changing its demands, and launches nothing.
    Demanding,
    /// Runs the core of marathon-lite.
    Marathon,
    /// Runs the core of the batch framework.
    Jobs,
    /// Runs the core of the Docker front.
    Containers,
    /// Runs a work queue under a lasting name, with a standby and with its state in the master.
    Named {
        /// So many tasks at once.
        tasks: usize,
    },
    /// Does only what a script says.
    Scripted(Wants),
}

impl Behaviour {
    /// What it says when it subscribes.
    #[must_use]
    pub fn wants(&self, role: &Role) -> Wants {
        match self {
            Self::Scripted(wants) => wants.clone(),
            Self::Picky => {
                let minimum = Quantities::from_iter([(ResourceName::Cpus, Scalar::from_units(3))]);
                let constraints = OfferConstraints { groups: Vec::new(), minimum };
                Wants { constraints: BTreeMap::from([(role.clone(), constraints)]), ..Wants::default() }
            }
            _ => Wants::default(),
        }
    }

    /// Whether a real core with stored state makes its decisions.
    #[must_use]
    pub fn is_durable(&self) -> bool {
        matches!(self, Self::Marathon | Self::Jobs | Self::Containers)
    }

    /// Whether it subscribes by a lasting name.
    #[must_use]
    pub fn is_named(&self) -> bool {
        matches!(self, Self::Named { .. })
    }

    /// Whether it does things without being told anything.
    #[must_use]
    pub fn acts_by_itself(&self) -> bool {
        !matches!(self, Self::Scripted(_) | Self::Declining | Self::Filling)
    }

    /// What a framework's scheduler asks for now, through its session and past it.
    /// Once the faults are over, it launches nothing new.
    pub(crate) fn decide(
        framework: &mut FrameworkHost,
        scheduler: &mut SchedulerHost,
        now: Time,
        faults_over: bool,
        rng: &mut SeededRng,
    ) -> (Vec<UserCall>, Vec<Call>) {
        let behaviour = framework.behaviour.clone();
        let mut decision = Decision { framework, scheduler, now, rng, calls: Vec::new(), raw: Vec::new() };
        match behaviour {
            Self::Scripted(_) | Self::Marathon | Self::Jobs | Self::Containers | Self::Named { .. } => {}
            Self::Hoarding if faults_over => {}
            Self::Hoarding => decision.use_what_is_old(),
            Self::Declining => decision.decline_all(Duration::ZERO, Duration::from_secs(8)),
            _ if faults_over => decision.decline_all(Duration::from_secs(1), Duration::from_secs(5)),
            Self::Greedy { tasks } => decision.launch_single(tasks, MIXED, None),
            Self::Filling => decision.fill_offers(),
            Self::Demanding => decision.demand_everything(),
            Self::Careless { tasks } => decision.be_careless(tasks),
            Self::Bringing { tasks } => decision.launch_single(tasks, MIXED, Some(custom_executor())),
            Self::Grouping { tasks } => decision.launch_groups(tasks),
            Self::Succeeding { tasks } => decision.launch_chains(tasks),
            Self::Picky => decision.launch_single(6, Shape { milli_cpus: (2000, 3000), ..MIXED }, None),
            Self::Batch { burst } => decision.run_bursts(burst),
            Self::Gang { size } => decision.launch_gang(size),
            Self::Killing { tasks } => {
                decision.launch_single(tasks, ENDLESS, None);
                decision.kill_some();
            }
            Self::Quitting { after } => {
                decision.launch_single(4, ENDLESS, None);
                if now.elapsed() > after && decision.framework.active > 0 {
                    decision.calls.push(UserCall::Teardown);
                }
            }
        }
        (decision.calls, decision.raw)
    }
}

/// One decision of a scheduler, with the calls that it makes.
struct Decision<'a> {
    framework: &'a mut FrameworkHost,
    scheduler: &'a mut SchedulerHost,
    now: Time,
    rng: &'a mut SeededRng,
    calls: Vec<UserCall>,
    raw: Vec<Call>,
}

impl Decision<'_> {
    fn offers(&self) -> Vec<Offer> {
        self.scheduler.offers.values().take(OFFERS_AT_ONCE).map(|(offer, _)| offer.clone()).collect()
    }

    fn decline_all(&mut self, low: Duration, high: Duration) {
        for offer in self.offers() {
            self.decline(vec![offer.id], low, high);
        }
    }

    fn decline(&mut self, offers: Vec<OfferId>, low: Duration, high: Duration) {
        let refuse = self.rng.between(low, high);
        self.calls.push(UserCall::Decline { offers, filters: Filters { refuse } });
    }

    fn launch_single(&mut self, tasks: usize, shape: Shape, executor: Option<ExecutorInfo>) {
        for offer in self.offers() {
            let room = tasks.saturating_sub(self.framework.active);
            let wanted = room.min(1 + self.rng.index(4));
            let mut left = offer.resources.clone();
            if let Some(executor) = &executor
                && left.subtract(&executor.resources).is_err()
            {
                self.decline(vec![offer.id], Duration::from_secs(1), Duration::from_secs(10));
                continue;
            }
            let chosen: Vec<Arc<TaskInfo>> =
                (0..wanted).filter_map(|_| self.task(shape, &mut left, &offer.agent)).collect();
            if chosen.is_empty() {
                self.decline(vec![offer.id], Duration::from_secs(1), Duration::from_secs(10));
                continue;
            }
            let launch = Launch { executor: executor.clone(), tasks: chosen, group: false };
            self.accept(vec![(offer.id, vec![launch])], false);
        }
    }

    fn accept(&mut self, parts: Vec<(OfferId, Vec<Launch>)>, all_or_nothing: bool) {
        let refuse = self.rng.between(Duration::ZERO, Duration::from_secs(5));
        let acceptances = parts
            .into_iter()
            .map(|(offer, launches)| Acceptance { offers: vec![offer], launches, filters: Filters { refuse } })
            .collect();
        self.calls.push(UserCall::Accept { acceptances, all_or_nothing });
    }

    /// A new task that fits into `left`, which it takes from it.
    fn task(&mut self, shape: Shape, left: &mut Resources, agent: &AgentId) -> Option<Arc<TaskInfo>> {
        let between = |rng: &mut SeededRng, (low, high): (u64, u64)| low + rng.below(high - low + 1);
        let cpus = Scalar::from_milli(between(self.rng, shape.milli_cpus) / 50 * 50);
        let mem = Scalar::from_units(between(self.rng, shape.mem));
        let mut resources = Resources::from_iter([
            Resource::scalar(ResourceName::Cpus, cpus),
            Resource::scalar(ResourceName::Mem, mem),
        ]);
        if shape.port
            && self.rng.once_in(3)
            && let Some((port, _)) = left.ports().iter().next()
        {
            resources.add(&port_resource(port));
        }
        let reserved = left.minus(&left.unreserved());
        if !reserved.is_empty() && self.rng.once_in(3) {
            resources.add(&reserved);
        }
        left.subtract(&resources).ok()?;
        let command = self.command(shape);
        // What runs for ever may have load balancers.
        let drained = shape.length.is_none() && self.rng.once_in(3);
        let drain = drained.then(|| Duration::from_secs(self.rng.below(10)));
        let id = self.framework.new_task(self.now, agent);
        let kill_policy = KillPolicy { drain, grace: None };
        Some(Arc::new(TaskInfo { kill_policy, ..task_info(id, resources, command) }))
    }

    fn command(&mut self, shape: Shape) -> String {
        let Some((low, high)) = shape.length else { return "run for ever".to_owned() };
        let length = self.rng.between(low, high).as_millis();
        format!("run {length} {}", i32::from(self.rng.once_in(8)))
    }

    /// Uses what it has held for longer than any offer lasts.
    fn use_what_is_old(&mut self) {
        let old = |(_, since): &&(Offer, Time)| self.now - *since > Duration::from_secs(40);
        let offers: Vec<Offer> = self.scheduler.offers.values().filter(old).map(|(offer, _)| offer.clone()).collect();
        for offer in offers {
            let mut left = offer.resources.clone();
            if let Some(task) = self.task(SHORT, &mut left, &offer.agent) {
                self.accept(vec![(offer.id, vec![Launch { executor: None, tasks: vec![task], group: false }])], false);
            }
        }
    }

    fn launch_groups(&mut self, tasks: usize) {
        for offer in self.offers() {
            let mut left = offer.resources.clone();
            let room = tasks.saturating_sub(self.framework.active);
            let size = 2 + self.rng.index(2);
            let shape = Shape { port: false, ..MIXED };
            let group: Vec<_> = if room < size {
                Vec::new()
            } else {
                (0..size).filter_map(|_| self.task(shape, &mut left, &offer.agent)).collect()
            };
            if group.is_empty() {
                self.decline(vec![offer.id], Duration::from_secs(1), Duration::from_secs(10));
            } else {
                self.accept(vec![(offer.id, vec![Launch { executor: None, tasks: group, group: true }])], false);
            }
        }
    }

    fn launch_chains(&mut self, tasks: usize) {
        for offer in self.offers() {
            let mut left = offer.resources.clone();
            let has_room = self.framework.active < tasks;
            let Some(first) = has_room.then(|| self.task(BRIEF, &mut left, &offer.agent)).flatten() else {
                self.decline(vec![offer.id], Duration::from_secs(1), Duration::from_secs(10));
                continue;
            };
            let mut chain = vec![Arc::clone(&first)];
            for _ in 0..=self.rng.index(6) {
                let id = self.framework.new_task(self.now, &offer.agent);
                let mut successor = task_info(id, first.resources.clone(), self.command(BRIEF));
                successor.follow(&first.id);
                chain.push(Arc::new(successor));
            }
            let doomed: Vec<TaskId> =
                chain.iter().filter(|_| self.rng.once_in(8)).map(|task| task.id.clone()).collect();
            self.accept(vec![(offer.id, vec![Launch { executor: None, tasks: chain, group: false }])], false);
            self.kill(doomed, None);
        }
    }

    fn run_bursts(&mut self, burst: usize) {
        let idle = self.framework.active == 0;
        if self.scheduler.suppressed {
            if self.rng.once_in(3) {
                self.calls.push(UserCall::Revive(Vec::new()));
            }
            return self.decline_all(Duration::ZERO, Duration::from_secs(1));
        }
        if idle && self.framework.next_task > 0 && self.rng.once_in(2) {
            self.calls.push(UserCall::Suppress(Vec::new()));
            return self.decline_all(Duration::ZERO, Duration::from_secs(1));
        }
        self.launch_single(burst, SHORT, None);
    }

    fn launch_gang(&mut self, size: usize) {
        let offers = self.offers();
        let patient = self.scheduler.offers.values().any(|(_, since)| self.now - *since < Duration::from_secs(10));
        if self.framework.active > 3 * size {
            return self.decline_all(Duration::from_secs(2), Duration::from_secs(10));
        }
        let mut agents: BTreeSet<AgentId> = BTreeSet::new();
        let members: Vec<Offer> =
            offers.into_iter().filter(|offer| agents.insert(offer.agent.clone())).take(size).collect();
        if members.len() < size {
            if !patient {
                self.decline_all(Duration::from_secs(1), Duration::from_secs(3));
            }
            return;
        }
        let mut parts = Vec::new();
        let Some(last) = members.last().map(|offer| offer.agent.clone()) else { return };
        for offer in members {
            let mut left = offer.resources.clone();
            if let Some(task) = self.task(Shape { port: false, ..MIXED }, &mut left, &offer.agent) {
                parts.push((offer.id, vec![Launch { executor: None, tasks: vec![task], group: false }]));
            }
        }
        // Now and then one member asks for too much: then none of them may run.
        if self.rng.once_in(4)
            && let Some((_, launches)) = parts.last_mut()
        {
            let id = self.framework.new_task(self.now, &last);
            let resources = Resources::from_iter([Resource::scalar(ResourceName::Cpus, Scalar::from_units(10_000))]);
            launches[0].tasks.push(Arc::new(task_info(id, resources, "run 1000 0".to_owned())));
        }
        if !parts.is_empty() {
            self.accept(parts, true);
        }
    }

    /// What a scheduler without the SDK might do: it uses an offer that it has used.
    fn use_again(&mut self, offer: OfferId) {
        self.framework.next_task += 1;
        let number = self.framework.next_task;
        let (Ok(id), Ok(request)) =
            (TaskId::new(format!("{}.again.{number}", self.framework.name)), RequestId::new(format!("again-{number}")))
        else {
            return;
        };
        let resources = Resources::from_iter([Resource::scalar(ResourceName::Cpus, Scalar::from_milli(100))]);
        let task = Arc::new(task_info(id, resources, "run 10000 0".to_owned()));
        let launches = vec![Launch { executor: None, tasks: vec![task], group: false }];
        let acceptances = vec![Acceptance { offers: vec![offer], launches, filters: Filters::default() }];
        self.raw.push(Call::Accept(Accept { request, acceptances, all_or_nothing: false, malformed: BTreeSet::new() }));
    }

    fn kill_some(&mut self) {
        let running = |known: &crate::schedulers::Known| known.state == Some(TaskState::Running) && !known.killed;
        let tasks: Vec<TaskId> =
            self.framework.tasks.iter().filter(|(_, known)| running(known)).map(|(id, _)| id.clone()).collect();
        let mut doomed: Vec<TaskId> = tasks.into_iter().filter(|_| self.rng.once_in(6)).collect();
        if self.rng.once_in(10)
            && let Ok(unknown) = TaskId::new("there-is-no-such-task")
        {
            doomed.push(unknown);
        }
        if !doomed.is_empty() {
            let grace = self.rng.once_in(2).then(|| Duration::from_secs(1));
            self.kill(doomed, grace);
        }
    }

    fn kill(&mut self, doomed: Vec<TaskId>, grace: Option<Duration>) {
        for task in &doomed {
            if let Some(known) = self.framework.tasks.get_mut(task) {
                known.killed = true;
            }
        }
        if !doomed.is_empty() {
            self.calls.push(UserCall::Kill { tasks: doomed, policy: KillPolicy { drain: None, grace } });
        }
    }

    fn be_careless(&mut self, tasks: usize) {
        for offer in self.offers() {
            let mut left = offer.resources.clone();
            let room = tasks.saturating_sub(self.framework.active);
            let Some(task) = (room > 0).then(|| self.task(MIXED, &mut left, &offer.agent)).flatten() else {
                self.decline(vec![offer.id], Duration::from_secs(1), Duration::from_secs(10));
                continue;
            };
            let mut launched = vec![task];
            if self.rng.once_in(4) {
                // Far more than was offered.
                let id = self.framework.new_task(self.now, &offer.agent);
                let resources = Resources::from_iter([Resource::scalar(ResourceName::Cpus, Scalar::from_units(500))]);
                launched.push(Arc::new(task_info(id, resources, "run 1000 0".to_owned())));
            }
            if self.rng.once_in(4) {
                // A little more than was offered.
                let id = self.framework.new_task(self.now, &offer.agent);
                let mut resources = left;
                resources.add_resource(Resource::scalar(ResourceName::Cpus, Scalar::from_milli(500)));
                launched.push(Arc::new(task_info(id, resources, "run 60000 0".to_owned())));
            }
            let launch = Launch { executor: None, tasks: launched, group: false };
            self.accept(vec![(offer.id.clone(), vec![launch])], false);
            if self.rng.once_in(3) {
                self.use_again(offer.id);
            }
        }
    }
}
