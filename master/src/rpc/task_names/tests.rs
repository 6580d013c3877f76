//! Tests of who has which names.

use super::*;
use crate::read_model::ReadModel;
use master_core::{Change, effect::FrameworkView};
use proto_types::{
    ClusterId, Epoch, ExecutorId, FrameworkInfo, Principal, Role, TaskStatus, status::Source, task::Discovery,
    time::Wall,
};
use std::sync::Arc;

struct World(Arc<ReadModel>);

impl World {
    /// Frameworks with these owners and names. Later ones have lower ids, and no scheduler is connected.
    fn with(frameworks: &[(&str, &str)]) -> Self {
        let world = Self(ReadModel::new(ClusterId::new("c").unwrap(), Epoch(1), String::new()));
        for (number, (owner, name)) in frameworks.iter().enumerate() {
            let view = framework(owner, name, Wall(number as u64));
            world.0.publish([&Change::Framework(id(number), Arc::new(view))]);
            world.task(number, "node", TaskState::Running, None);
        }
        world
    }

    fn task(&self, framework: usize, name: &str, state: TaskState, healthy: Option<bool>) {
        let key = TaskKey { framework: id(framework), task: name.parse().unwrap() };
        let info = TaskInfo {
            id: key.task.clone(),
            name: String::new(),
            resources: "cpus:1".parse().unwrap(),
            command: Default::default(),
            container: None,
            health_check: None,
            kill_policy: Default::default(),
            max_completion_time: None,
            labels: [].into(),
            data: Vec::new(),
            discovery: Some(Discovery { name: name.to_owned(), ..Discovery::default() }),
            options: Default::default(),
        };
        let view = TaskView {
            info: Some(Arc::new(info)),
            agent: "a".parse().unwrap(),
            hostname: "a".to_owned(),
            executor: ExecutorId::built_in(),
            latest: TaskStatus { healthy, ..TaskStatus::new(key.task.clone(), state, Source::Executor, Wall(0)) },
            unacknowledged: 0,
            is_waiting: false,
            kill: None,
            role: Role::new("shop").unwrap(),
            principal: self.0.snapshot().frameworks[&key.framework].principal.clone(),
        };
        self.0.publish([&Change::Task(key, Arc::new(view))]);
    }

    fn list(&self) -> Vec<v1::DiscoveredTask> {
        let snapshot = self.0.snapshot();
        list(&snapshot, &Labels::of(&snapshot))
    }

    fn why(&self, framework: usize) -> String {
        explain(&self.0.snapshot(), &id(framework)).map(|line| line.message).unwrap_or_default()
    }
}

fn id(number: usize) -> FrameworkId {
    FrameworkId::new(format!("F{}", 99 - number)).unwrap()
}

fn framework(owner: &str, name: &str, registered: Wall) -> FrameworkView {
    let info = FrameworkInfo {
        id: None,
        name: name.to_owned(),
        user: None,
        roles: Vec::new(),
        failover_timeout: Default::default(),
        webui_url: String::new(),
        hostname: String::new(),
        labels: [].into(),
    };
    FrameworkView {
        info: Arc::new(info),
        connected: false,
        incarnation: 1,
        drain_policy: Default::default(),
        deadline: None,
        suppressed: Default::default(),
        used: Default::default(),
        offered: Default::default(),
        tasks: 0,
        ignored_offers: 0,
        principal: Principal::new(owner).unwrap(),
        first_owner: None,
        registered,
        removed: false,
        waits: Arc::default(),
        named: None,
        takeovers: Vec::new(),
        name_rank: registered.0,
    }
}

#[test]
fn a_label_belongs_to_the_owner_of_its_earliest_framework() {
    let cases = [
        ("user:amy", "My_Cache", ""),
        ("user:ben", "my-cache", "the name my-cache belongs"),
        ("user:amy", "my cache", ""),
        ("user:ben", "node.my-cache", "the name my-cache belongs"),
        ("user:amy", "spark.prod", ""),
        ("user:ben", "kafka.prod", ""),
        ("user:ben", "prod", "the name spark.prod belongs"),
        ("user:amy", "shop", "the name shop belongs"),
        ("service:marathon", "shop", ""),
        ("user:amy", "db.vip", "the cluster uses"),
        ("user:amy", "Leader", "the cluster uses"),
        ("user:amy", "?", "no letter or digit"),
    ];
    let world = World::with(&cases.map(|(owner, name, _)| (owner, name)));
    for (number, (_, name, reason)) in cases.into_iter().enumerate() {
        let why = world.why(number);
        assert!(why.contains(reason) && why.is_empty() == reason.is_empty(), "{name}: {why}");
    }
    let mut labels: Vec<String> = world.list().into_iter().map(|task| task.framework_label).collect();
    labels.sort();
    assert_eq!(labels, ["kafka.prod", "my-cache", "my-cache", "spark.prod"]);
}

#[test]
fn a_label_is_free_when_its_framework_is_removed() {
    let world = World::with(&[("user:amy", "cache"), ("user:ben", "cache")]);
    assert!(Labels::of(&world.0.snapshot()).is_taken(&id(1)));
    let removed = FrameworkView { removed: true, ..framework("user:amy", "cache", Wall(0)) };
    world.0.publish([&Change::Framework(id(0), Arc::new(removed))]);
    assert_eq!((world.list().len(), world.why(1).as_str()), (1, ""));
}

#[test]
fn an_unreachable_task_keeps_its_last_health() {
    let world = World::with(&[("user:amy", "cache")]);
    let steps = [
        (TaskState::Running, Some(false), Some((true, false))),
        (TaskState::Unreachable, None, Some((true, true))),
        (TaskState::Running, Some(true), Some((false, false))),
        (TaskState::Killing, Some(true), None),
        (TaskState::Unreachable, None, None),
    ];
    for (state, healthy, expected) in steps {
        world.task(0, "node", state, healthy);
        assert_eq!(world.list().first().map(|task| (task.unhealthy, task.unreachable)), expected, "{state}");
    }
}

#[test]
fn a_task_with_an_impossible_name_is_explained() {
    let world = World::with(&[("user:amy", "cache")]);
    world.task(0, &"n".repeat(64), TaskState::Running, None);
    assert_eq!(world.list().len(), 1);
    assert!(world.why(0).contains("the name in its Discovery is too long"));
}

#[test]
fn one_owner_cannot_crowd_out_another() {
    let world = World::with(&[("user:ben", "small"), ("user:amy", "large")]);
    let bytes = world.list()[0].encoded_len();
    for number in 1000..1020 {
        world.task(1, &number.to_string(), TaskState::Running, None);
    }
    let snapshot = world.0.snapshot();
    let listed = entries(&snapshot, &Labels::of(&snapshot), 4 * bytes);
    let labels: Vec<&str> = listed.iter().map(|(_, task)| task.framework_label.as_str()).collect();
    assert_eq!(labels, ["small", "large", "large", "large"]);
}
