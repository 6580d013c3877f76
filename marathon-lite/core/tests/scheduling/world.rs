//! Marathon with all around it.

use crate::cluster::{Cluster, MasterEvent};
use access::Identity;
use durable_core::{CommitNumber, Effect, Machine, ObjectWrite};
use marathon_lite_core::{
    app::PathId,
    deployment::DeploymentId,
    events::{Event, Record},
    health::ProbeResult,
    instances::Instance,
    scheduler::{Answer, Body, Command, Config, Edit, Force, Input, Marathon, Refused, RequestId, View},
};
use proto_types::{
    FrameworkId, Now, SchedulerEvent, TaskId, TaskState,
    time::{Monotonic, Wall},
};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

/// Says what is wrong in a world.
type Watch = fn(&World) -> Result<(), String>;

pub(crate) fn path(text: &str) -> PathId {
    PathId::parse(text).expect("a path")
}

/// Marathon, the cluster that it runs on, and what it stored.
pub(crate) struct World {
    pub(crate) marathon: Marathon,
    pub(crate) cluster: Cluster,
    pub(crate) store: BTreeMap<String, Vec<u8>>,
    pub(crate) now: Now,
    pub(crate) events: Vec<Event>,
    pub(crate) records: Vec<Record>,
    pub(crate) probes: BTreeMap<(TaskId, Option<usize>), ()>,
    pub(crate) config: Config,
    committed: u64,
    effects: VecDeque<Effect<Body>>,
    answers: BTreeMap<RequestId, Result<Answer, Refused>>,
    requests: u64,
    /// Who asks; none: somebody who needs no credential.
    pub(crate) caller: Option<Identity>,
    /// After so many effects the leader dies; none: never.
    pub(crate) crash_after: Option<u64>,
    pub(crate) crashes: u64,
    /// With the leader dies a task that runs this command; none: nobody.
    pub(crate) dies_too: Option<&'static str>,
    /// So many tasks have to be left when one that runs is killed, unless a leader before had decided that.
    pub(crate) left_by_kills: usize,
    condemned: BTreeSet<TaskId>,
    /// Whether something is wrong right now; asked after each effect.
    pub(crate) watch: Option<Watch>,
}

impl World {
    /// A world with these agents.
    pub(crate) fn new(agents: &[(&str, &str)]) -> Self {
        Self::with(Config::default(), agents)
    }

    /// A world in which a release is stable at once, for tests about something else.
    pub(crate) fn with(mut config: Config, agents: &[(&str, &str)]) -> Self {
        config.launch.min_healthy_time = Duration::ZERO;
        Self::with_exact(config, agents)
    }

    pub(crate) fn with_exact(config: Config, agents: &[(&str, &str)]) -> Self {
        let now = Now { monotonic: Monotonic(Duration::from_secs(1)), wall: Wall(1_000_000) };
        let nothing: [(&str, &[u8]); 0] = [];
        let marathon = Marathon::recover(config.clone(), nothing, 1, now).expect("an empty store");
        let mut world = Self {
            marathon,
            cluster: Cluster::default(),
            store: BTreeMap::new(),
            now,
            events: Vec::new(),
            records: Vec::new(),
            probes: BTreeMap::new(),
            config,
            committed: 0,
            effects: VecDeque::new(),
            answers: BTreeMap::new(),
            requests: 0,
            caller: None,
            crash_after: None,
            crashes: 0,
            dies_too: None,
            left_by_kills: 0,
            condemned: BTreeSet::new(),
            watch: None,
        };
        for (name, resources) in agents {
            world.cluster.add_agent(name, resources);
        }
        world.subscribe();
        world.settle();
        world
    }

    /// What readers see.
    pub(crate) fn view(&self) -> View {
        self.marathon.view()
    }

    pub(crate) fn subscribe(&mut self) {
        self.cluster.subscribe();
        self.cluster.roles = self.marathon.roles();
        self.input(Input::Scheduler(SchedulerEvent::Subscribed {
            framework: FrameworkId::new("f1").expect("an id"),
            resumed: false,
        }));
    }

    /// The leader dies with everything that it had not done yet; another one begins with what is stored.
    pub(crate) fn crash(&mut self) {
        self.crash_without_master();
        self.subscribe();
    }

    pub(crate) fn crash_without_master(&mut self) {
        self.crashes += 1;
        if let Some(command) = self.dies_too.take() {
            let dying = self.cluster.alive().find(|(_, task)| task.command.trim() == command);
            if let Some(task) = dying.map(|(id, _)| id.clone()) {
                self.cluster.update(&task, TaskState::Failed, self.now.wall);
            }
        }
        self.effects.clear();
        self.probes.clear();
        self.committed = 0;
        let seed = u128::from(self.crashes) + 1;
        self.marathon = Marathon::recover(self.config.clone(), &self.store, seed, self.now).expect("what was stored");
        self.condemned = self.instances().iter().filter(|one| one.goal_stopped).map(|one| one.id.clone()).collect();
    }

    pub(crate) fn input(&mut self, input: Input) {
        let mut effects = Vec::new();
        self.marathon.handle(self.now, input, &mut effects);
        self.effects.extend(effects);
    }

    /// Does everything that is to be done now.
    pub(crate) fn settle(&mut self) {
        for _ in 0..100_000 {
            while let Some(effect) = self.next_effect() {
                if let Some(left) = &mut self.crash_after {
                    if *left == 0 {
                        self.crash_after = None;
                        self.crash();
                        break;
                    }
                    *left -= 1;
                }
                self.act(effect);
                if let Some(watch) = self.watch
                    && let Err(why) = watch(self)
                {
                    panic!("{why}");
                }
            }
            let reported = self.cluster.reported();
            if reported.is_empty() && self.effects.is_empty() {
                return;
            }
            for one in reported {
                self.input(match one {
                    MasterEvent::Offers(offers) => Input::Scheduler(SchedulerEvent::Offers(offers)),
                    MasterEvent::Update(status) => Input::Scheduler(SchedulerEvent::Update(status)),
                    MasterEvent::Notices(notices) => Input::Scheduler(SchedulerEvent::AgentNotices(notices)),
                    MasterEvent::Rejected(task, rejection) => {
                        Input::Scheduler(SchedulerEvent::Rejected { task, rejection })
                    }
                    MasterEvent::Reservation(agent, reservation, outcome) => {
                        Input::Reservation { agent, reservation, outcome }
                    }
                });
            }
        }
        panic!("it does not come to rest");
    }

    /// What is done next: all that waits for nothing, and only then another commit. So the store is as slow as it can be,
    /// and whatever should have waited for it and did not acts on the world before.
    fn next_effect(&mut self) -> Option<Effect<Body>> {
        let is_ready = |effect: &Effect<Body>| match effect {
            Effect::Commit(..) => false,
            Effect::Do { after, .. } => after.is_none_or(|CommitNumber(after)| after <= self.committed),
        };
        let ready = self.effects.iter().position(is_ready);
        self.effects.remove(ready.unwrap_or(0))
    }

    fn commit(&mut self, CommitNumber(number): CommitNumber, writes: Vec<ObjectWrite>) {
        assert_eq!(number, self.committed + 1, "commits are numbered");
        self.committed = number;
        for ObjectWrite { key, value } in writes {
            match value {
                Some(value) => self.store.insert(key, value),
                None => self.store.remove(&key),
            };
        }
    }

    fn act(&mut self, effect: Effect<Body>) {
        let action = match effect {
            Effect::Commit(number, writes) => return self.commit(number, writes),
            Effect::Do { after, action } => {
                assert!(after.is_none_or(|after| after.0 <= self.committed), "{action:?} comes before its commit");
                action
            }
        };
        let wall = self.now.wall;
        let monotonic = self.now.monotonic;
        match action {
            Body::Accept(acceptance) => {
                let tasks = acceptance.launches.iter().flat_map(|launch| &launch.tasks);
                for task in tasks {
                    // The task of a pod's container has the container's name behind the instance's id.
                    let instance = task.id.as_str().rsplit_once('.').map_or("", |(instance, _)| instance);
                    let stored = |id: &str| self.store.contains_key(&format!("instances/{id}"));
                    assert!(stored(task.id.as_str()) || stored(instance), "{} is not stored", task.id);
                }
                self.cluster.accept(&acceptance, self.now);
            }
            Body::Reserve(agent, reservation) => {
                let stored = ["homes", "kept-volumes"]
                    .iter()
                    .any(|kind| self.store.contains_key(&format!("{kind}/{}", reservation.id)));
                assert!(stored, "{} is not stored", reservation.id);
                self.cluster.claim(&agent, &reservation);
            }
            Body::ListVolumes => self.input(Input::Volumes(Some(self.cluster.volumes()))),
            Body::Unreserve(agent, reservation) => self.cluster.unreserve(&agent, &reservation),
            Body::Decline(offers, refuse) => self.cluster.decline(&offers, refuse, monotonic),
            Body::Kill(task, policy) => {
                let runs = self.cluster.tasks.get(&task).is_some_and(|task| task.state == TaskState::Running);
                let enough = self.running().len() > self.left_by_kills || self.condemned.contains(&task);
                assert!(!runs || enough, "{task} is killed, which leaves too few");
                self.cluster.kill(&task, policy, wall);
            }
            Body::Acknowledge(status) => self.cluster.acknowledge(&status),
            Body::Suppress => self.cluster.suppressed = true,
            Body::Revive => self.cluster.revive(),
            Body::SetRoles(roles) => self.cluster.roles = roles,
            Body::SetDemands(demands) => self.cluster.demands = Some(demands),
            Body::Reconcile(queries) => self.cluster.reconcile(&queries, wall),
            Body::ListFreeResources { asked, .. } => {
                if !self.cluster.hides_free_resources {
                    let mut scenario = Box::new(self.cluster.vacancies());
                    if let Some((progress, framework)) = self.cluster.progress.zip(self.view().framework) {
                        let demands = self.cluster.demands.iter().flatten();
                        scenario.demands = demands.map(|one| ((framework.clone(), one.id.clone()), progress)).collect();
                    }
                    self.input(Input::FreeResources { asked, scenario });
                }
            }
            Body::ListCpuUsage(_, apps) => {
                let is_listed =
                    |id: &TaskId| apps.iter().any(|app| id.as_str().starts_with(&app.as_str()[1..].replace('/', "_")));
                let used =
                    |(id, _): (&TaskId, _)| Some((id.clone(), self.cluster.cpu_milli.filter(|_| is_listed(id))?));
                let milli = self.cluster.alive().filter_map(used).collect();
                self.input(Input::CpuUsage(milli));
            }
            Body::StartHealthProbe(task, check, _) => drop(self.probes.insert((task, Some(check)), ())),
            Body::StartReadinessProbe(task, _) => drop(self.probes.insert((task, None), ())),
            Body::StopProbes(task) => self.probes.retain(|(probed, _), ()| *probed != task),
            Body::Reply(request, answer) => drop(self.answers.insert(request, answer)),
            Body::Publish(event) => self.events.push(event),
            Body::Record(record) => self.records.push(*record),
        }
    }

    /// Asks for something; the answer comes with the next rest.
    pub(crate) fn ask(&mut self, command: Command) -> RequestId {
        self.requests += 1;
        let request = RequestId(self.requests);
        self.input(match self.caller.clone() {
            Some(caller) => Input::CommandOf { caller: Arc::new(caller), request, command },
            None => Input::Command { request, command },
        });
        request
    }

    /// Asks for something and waits for the answer.
    pub(crate) fn command(&mut self, command: Command) -> Result<Answer, Refused> {
        let request = self.ask(command);
        self.settle();
        self.answers.remove(&request).expect("an answer")
    }

    pub(crate) fn edit(&mut self, edit: Edit) -> Result<Answer, Refused> {
        self.command(Command::Edit { edit, force: Force::Never, dry_run: false })
    }

    /// An edit that goes through.
    pub(crate) fn deploy(&mut self, edit: Edit) -> DeploymentId {
        match self.edit(edit) {
            Ok(Answer::Deployed { deployment, .. }) => deployment,
            other => panic!("not deployed: {other:?}"),
        }
    }

    pub(crate) fn create(&mut self, app: Value) -> DeploymentId {
        self.deploy(Edit::CreateApp(app))
    }

    pub(crate) fn update(&mut self, id: &str, body: Value) -> DeploymentId {
        self.deploy(Edit::UpdateApp { id: path(id), body, partial: true, create: false })
    }

    /// So many seconds pass, in steps of half a second, with offers in between.
    pub(crate) fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds * 2 {
            self.tick_after(Duration::from_millis(500));
        }
    }

    /// This time passes in one step, and then the master makes its offers.
    pub(crate) fn tick_after(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic + time;
        self.now.wall = Wall(self.now.wall.0 + time.as_millis() as u64);
        self.cluster.offer(self.now.monotonic);
        self.input(Input::Tick);
        self.settle();
    }

    /// Health checks of everything that is asked say this.
    pub(crate) fn answer_health(&mut self, result: impl Fn(&Instance) -> ProbeResult) {
        let probes: Vec<(TaskId, Option<usize>)> = self.probes.keys().cloned().collect();
        for (task, check) in probes {
            let Some(check) = check else { continue };
            let Some(instance) = self.instances().into_iter().find(|instance| instance.id == task) else { continue };
            self.input(Input::Health { instance: task, check, result: result(&instance) });
            self.settle();
        }
    }

    pub(crate) fn instances(&self) -> Vec<Arc<Instance>> {
        self.marathon
            .view()
            .instances
            .values()
            .flat_map(|of_app| of_app.values().cloned().collect::<Vec<_>>())
            .collect()
    }

    /// The commands of what runs, sorted.
    pub(crate) fn running(&self) -> Vec<String> {
        let running = self.cluster.alive().filter(|(_, task)| task.state == TaskState::Running);
        let mut commands: Vec<String> = running.map(|(_, task)| task.command.trim().to_owned()).collect();
        commands.sort();
        commands
    }

    /// How many deployments are under way.
    pub(crate) fn deployments(&self) -> usize {
        self.view().deployments.len()
    }

    /// How often an event was told.
    pub(crate) fn count(&self, kind: &str) -> usize {
        self.events.iter().filter(|event| event.kind == kind).count()
    }
}
