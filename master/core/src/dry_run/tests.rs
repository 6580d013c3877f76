//! Tests of dry runs.

use super::*;
use crate::effect::AgentState;
use proto_types::{
    AgentInfo, Principal, ReservationInfo, Scalar, TaskInfo, TaskStatus,
    agent::AdminState,
    resources::{Limits, Quantities},
    status::Source,
    time::Wall,
};

#[derive(Default)]
struct World {
    agents: OrdMap<AgentId, Arc<AgentView>>,
    tasks: OrdMap<TaskKey, Arc<TaskView>>,
    roles: OrdMap<Role, Arc<RoleView>>,
}

fn id(name: &str) -> AgentId {
    name.parse().unwrap()
}

fn key(task: &str) -> TaskKey {
    TaskKey { framework: "f".parse().unwrap(), task: task.parse().unwrap() }
}

fn resources(text: &str) -> Resources {
    text.parse().unwrap()
}

impl World {
    fn new(agents: &[(&str, &str)]) -> Self {
        let mut world = Self::default();
        for (name, total) in agents {
            world.add_agent(name, total);
        }
        world
    }

    fn add_agent(&mut self, name: &str, total: &str) {
        let info = AgentInfo { hostname: name.to_owned(), resources: resources(total), ..AgentInfo::default() };
        let view = AgentView {
            capabilities: Default::default(),
            info: Arc::new(info),
            state: AgentState::Connected,
            since: Wall(0),
            reservations: Vec::new(),
            volume_details: Default::default(),
            duty: AdminState::Active,
            conditions: Vec::new(),
            conditions_since: Wall(0),
            silent_since: None,
            unavailability: None,
            used: Resources::default(),
            services: Default::default(),
            offered: resources(total),
            tasks: 0,
            principal: Principal::anonymous(),
        };
        self.agents.insert(id(name), Arc::new(view));
    }

    fn agent(&mut self, name: &str) -> &mut AgentView {
        Arc::make_mut(self.agents.get_mut(&id(name)).unwrap())
    }

    fn run(&mut self, task: &str, agent: &str, role: &str, used: Resources) {
        self.agent(agent).used.add(&used);
        let info = TaskInfo {
            id: key(task).task,
            name: String::new(),
            resources: used,
            command: Default::default(),
            container: None,
            health_check: None,
            kill_policy: Default::default(),
            max_completion_time: None,
            labels: BTreeMap::new(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        };
        let view = TaskView {
            info: Some(Arc::new(info)),
            agent: id(agent),
            hostname: agent.to_owned(),
            executor: "e".parse().unwrap(),
            latest: TaskStatus::new(key(task).task, TaskState::Running, Source::Executor, Wall(0)),
            unacknowledged: 0,
            is_waiting: false,
            kill: None,
            role: Role::new(role).unwrap(),
            principal: Principal::anonymous(),
        };
        self.tasks.insert(key(task), Arc::new(view));
    }

    fn bound(&mut self, role: &str, limit: &str, guarantee: &str) {
        let view = RoleView {
            reclaimable: None,
            weight_milli: 1000,
            limit: resources(limit).quantities().iter().cloned().collect::<Limits>(),
            guarantee: resources(guarantee).quantities(),
            reserved: Quantities::default(),
            allocated: Quantities::default(),
            share_milli: 0,
            frameworks: imbl::OrdSet::new(),
        };
        self.roles.insert(Role::new(role).unwrap(), Arc::new(view));
    }

    fn cluster(&self) -> Cluster<'_> {
        Cluster { agents: &self.agents, tasks: &self.tasks, roles: &self.roles }
    }

    /// Describes where the tasks would move if the agent `old` were removed, with one line for each task.
    fn moves(&self, proposals: Vec<(TaskKey, Proposal)>) -> Vec<String> {
        let line = |planned: Move| match planned.to {
            Ok(agent) => format!("{} -> {agent}", planned.task.task),
            Err(reason) => format!("{}: {reason}", planned.task.task),
        };
        without(self.cluster(), &[id("old")].into(), proposals).into_iter().map(line).collect()
    }
}

#[test]
fn large_tasks_go_first_and_room_counts_once() {
    let mut world = World::new(&[("old", "cpus:9;ports:[1-9]"), ("a", "cpus:3;ports:[20-21]"), ("b", "cpus:2")]);
    world.run("stays", "b", "*", resources("cpus:1"));
    world.run("t1", "old", "*", resources("cpus:1"));
    world.run("t2", "old", "*", resources("cpus:2.5;ports:[1-2]"));
    world.run("t3", "old", "*", resources("cpus:1"));
    world.run("t4", "old", "*", resources("cpus:0.1;ports:[3-3]"));
    let expected = [
        "t3: needs cpus:1, but no other agent has more than cpus:0.5 free",
        "t4: needs ports:1, but no other agent has more than ports:0 free",
        "t1 -> b",
        "t2 -> a",
    ];
    assert_eq!(world.moves(Vec::new()), expected);
}

#[test]
fn only_active_agents_and_usable_resources_count() {
    let total = "cpus:1;disk:1";
    let mut world = World::new(&[("old", total), ("a", total), ("b", total)]);
    world.run("t", "old", "web/shop", resources(total));
    world.agent("a").duty = AdminState::Deactivated;
    world.agent("b").state = AgentState::Unreachable;
    assert_eq!(world.moves(Vec::new()), ["t: no other agent is active"]);
    world.add_agent("c", total);
    world.agent("c").conditions = vec![proto_types::AgentCondition::new(proto_types::ConditionKind::DiskFull, "", "")];
    world.add_agent("d", "cpus(db):1;disk:1");
    world.add_agent("no-disk", "cpus:1");
    assert_eq!(world.moves(Vec::new()), ["t: needs cpus:1;disk:1, but no other agent has all of that free"]);
    world.add_agent("e", "cpus(web):1;disk:1");
    assert_eq!(world.moves(Vec::new()), ["t -> e"]);
}

#[test]
fn a_volume_holds_its_task_and_its_reservation() {
    let reservation = ReservationInfo {
        id: "r".parse().unwrap(),
        role: Role::new("db").unwrap(),
        resources: resources("cpus:1"),
        volumes: [("v".parse().unwrap(), Scalar::from_units(5))].into(),
    };
    let mut world = World::new(&[("old", "cpus:2;disk:5"), ("a", "cpus:1;disk:5")]);
    world.run("data", "old", "db", reservation.makes());
    world.run("plain", "old", "db", resources("cpus:1"));
    world.agent("a").reservations.push(Arc::new(reservation));
    let unplaceable = "plain: needs cpus:1, but no other agent has more than cpus:0 free";
    assert_eq!(world.moves(Vec::new()), ["data: its persistent volume v is on old", unplaceable]);
}

#[test]
fn a_replacement_inherits_its_share_of_a_limit_and_respects_guarantees() {
    let mut world = World::new(&[("old", "cpus:4"), ("a", "cpus:4")]);
    world.run("stays", "a", "web/shop", resources("cpus:1"));
    world.run("t", "old", "web/shop", resources("cpus:2"));
    world.bound("web", "cpus:3", "");
    assert_eq!(world.moves(Vec::new()), ["t -> a"]);
    let refused = |left| [format!("t: needs cpus:2, but limits and guarantees leave role web/shop only cpus:{left}")];
    world.bound("web", "cpus:2", "");
    assert_eq!(world.moves(Vec::new()), refused("1"));
    assert_eq!(world.moves(vec![(key("t"), Proposal::Replace(id("a"), resources("cpus:2")))]), refused("1"));
    world.bound("web", "", "");
    world.bound("db", "", "cpus:1.5");
    assert_eq!(world.moves(Vec::new()), refused("1.5"));
}

#[test]
fn proposals_take_room_before_estimates() {
    let mut world = World::new(&[("old", "cpus:9"), ("a", "cpus:2"), ("b", "cpus:1")]);
    for task in ["estimated", "proposed", "stopping", "unique"] {
        world.run(task, "old", "*", resources("cpus:2"));
    }
    world.run("partner", "b", "*", resources("cpus:1"));
    world.run("small", "old", "*", resources("cpus:1"));
    let proposals = vec![
        (key("proposed"), Proposal::Replace(id("a"), resources("cpus:2"))),
        (key("proposed"), Proposal::Unplaceable("said twice".to_owned())),
        (key("stopping"), Proposal::Unneeded),
        (key("partner"), Proposal::Unneeded),
        (key("unique"), Proposal::Unplaceable("its constraint".to_owned())),
        (key("unknown"), Proposal::Replace(id("b"), resources("cpus:1"))),
    ];
    let unplaceable = "estimated: needs cpus:2, but no other agent has more than cpus:1 free";
    assert_eq!(world.moves(proposals), [unplaceable, "unique: its constraint", "proposed -> a", "small -> b"]);
}

#[test]
fn half_of_a_large_cluster_fills_the_other_half() {
    let mut world = World::default();
    world.bound("web", "cpus:100000", "");
    for agent in 0..1000 {
        let name = format!("a{agent}");
        world.add_agent(&name, "cpus:19;mem:1000000");
        for task in agent * 10..(agent + 1) * 10 {
            world.run(&format!("t{task}"), &name, "web", resources(&format!("cpus:1;mem:{}", task + 1)));
        }
    }
    let leaving = (0..500).map(|agent| id(&format!("a{agent}"))).collect();
    let moves = without(world.cluster(), &leaving, Vec::new());
    assert_eq!((moves.len(), moves.iter().filter(|planned| planned.to.is_ok()).count()), (5000, 500 * 9));
}
