//! Tests that the detector keeps reporting a missing server, even after a change of leader.

use super::problems::Monitored;
use crate::{
    Input, OperatorCall,
    problems::{Machines, ProblemDetector, ServerKey, ServerReport, TooManyServers, ZooKeeperServer, agent_host},
};
use proto_types::{
    FrameworkId,
    problem::{ProblemKind, Severity},
    server::ServerState,
    time::Wall,
};

/// A running server.
#[derive(Clone)]
struct Process {
    key: ServerKey,
    state: ServerState,
    started: Wall,
}

impl Monitored {
    /// Starts a server with this id, and lets it report to the master.
    fn start(&mut self, role: &str, address: &str, id: &str) -> Process {
        let [role, address, principal, machine] = [role, address, "service:s", "10.0.0.1"].map(str::to_owned);
        let state = ServerState { id: id.to_owned(), ..ServerState::default() };
        let process =
            Process { key: ServerKey { role, address, principal, machine }, state, started: self.world.now.wall };
        self.hear(&process).unwrap();
        process
    }

    fn hear(&mut self, process: &Process) -> Result<(), TooManyServers> {
        let report = ServerReport {
            state: process.state.clone(),
            clock: self.world.now.wall,
            behind_ms: None,
            started: Some(process.started),
        };
        self.detector.note_server(process.key.clone(), report, self.world.now)
    }

    /// Time passes, and only these servers report.
    fn run(&mut self, seconds: u64, running: &[&Process]) {
        for _ in 0..seconds {
            self.skip(1);
            for process in running {
                self.hear(process).unwrap();
            }
        }
    }

    /// The next leader starts from a snapshot of the registry.
    fn change_leader(&mut self) {
        let changes = self.detector.unstored_servers();
        self.world.operate(OperatorCall::StoreServers(changes.clone())).unwrap();
        self.detector.note_stored(changes);
        assert_eq!(self.detector.unstored_servers(), []);
        self.world.registry = self.world.master.snapshot();
        self.world.fail_over();
        self.detector = ProblemDetector::new(self.world.master.servers().clone(), self.world.now);
    }
}

impl Process {
    fn leading(&self, framework: &FrameworkId) -> Self {
        Self { state: ServerState { framework: Some(framework.clone()), ..self.state.clone() }, ..self.clone() }
    }

    fn standing_by(&self) -> Self {
        Self { state: ServerState { is_standby: true, ..self.state.clone() }, ..self.clone() }
    }
}

#[test]
fn a_dead_load_balancer_is_critical_until_it_is_removed() {
    let mut monitored = Monitored::new();
    let dead = monitored.start("haproxy-gen", "a:1", "a");
    monitored.run(9, &[]);
    assert_eq!(monitored.problems(), []);
    monitored.run(1, &[]);
    let problem = monitored.only();
    assert_eq!((problem.severity, &*problem.remedy), (Severity::Critical, "proffer server remove a:1"));
    let other = monitored.start("haproxy-gen", "b:1", "b");
    monitored.run(3600, &[&other]);
    assert_eq!(monitored.only(), problem, "neither time nor a new server hides it");
    monitored.change_leader();
    monitored.run(1, &[&other]);
    assert_eq!(monitored.only(), problem);
    monitored.detector.remove_server(&dead.key);
    monitored.change_leader();
    monitored.run(60, &[&other]);
    assert_eq!(monitored.problems(), []);
}

#[test]
fn servers_that_die_with_the_leader_are_missed_and_the_load_balancer_first() {
    let mut monitored = Monitored::new();
    for role in ["haproxy-gen", "dns", "master"] {
        monitored.start(role, &format!("{role}:1"), role);
    }
    monitored.change_leader();
    monitored.run(3, &[]);
    let dns = "The dns server at dns:1 has not reported to the new leader yet";
    assert_eq!(monitored.titles(), ["The haproxy-gen server at haproxy-gen:1 is down", dns]);
    monitored.run(7, &[]);
    let severities: Vec<_> = monitored.problems().iter().map(|problem| problem.severity).collect();
    assert_eq!(severities, [Severity::Critical, Severity::Critical, Severity::Warning]);
}

#[test]
fn a_new_leader_does_not_vouch_for_traffic_before_it_has_a_report() {
    for role in ["haproxy-gen", "dns"] {
        let mut monitored = Monitored::new();
        let server = monitored.start(role, "a:1", "a");
        monitored.change_leader();
        let title = format!("The {role} server at a:1 has not reported to the new leader yet");
        assert_eq!(monitored.only().title, title);
        monitored.run(1, &[&server]);
        assert_eq!(monitored.problems(), []);
    }
}

#[test]
fn a_server_that_returns_is_listed_once() {
    for (address, id, has_new_leader) in [("b:2", "a", false), ("b:2", "a", true), ("a:1", "reinstalled", false)] {
        let mut monitored = Monitored::new();
        monitored.start("dns", "a:1", "a");
        monitored.run(1, &[]);
        if has_new_leader {
            monitored.change_leader();
        }
        let mut returned = monitored.start("dns", address, id);
        monitored.run(20, &[&returned]);
        returned.key.principal = "service:joined".to_owned();
        monitored.run(20, &[&returned]);
        assert_eq!((monitored.problems(), monitored.detector.servers().count()), (Vec::new(), 1), "{address} {id}");
    }
}

#[test]
fn a_server_with_another_credential_cannot_take_the_place_of_a_dead_one() {
    let mut monitored = Monitored::new();
    let mut other = monitored.start("haproxy-gen", "a:1", "a");
    monitored.run(10, &[]);
    other.key.address = "b:1".to_owned();
    other.key.principal = "service:other".to_owned();
    other.started = monitored.world.now.wall;
    monitored.run(1, &[&other]);
    assert_eq!(monitored.titles(), ["The haproxy-gen server at a:1 is down"]);
}

#[test]
fn a_cloned_machine_does_not_hide_its_original() {
    let mut monitored = Monitored::new();
    let original = monitored.start("haproxy-gen", "127.0.0.1:9", "a");
    monitored.run(5, &[&original]);
    let key = ServerKey { machine: "10.0.0.2".to_owned(), ..original.key.clone() };
    let clone = Process { key, started: monitored.world.now.wall, ..original.clone() };
    monitored.run(5, &[&clone, &original]);
    monitored.run(10, &[&clone]);
    assert_eq!(monitored.only().remedy, "proffer server remove 127.0.0.1:9 --machine 10.0.0.1");
}

#[test]
fn a_leading_instance_is_critical_until_a_standby_takes_over() {
    for is_frozen in [false, true] {
        let mut monitored = Monitored::new();
        monitored.world.agent("cpus:1;mem:64");
        let scheduler = monitored.world.scheduler("f", &["*"]);
        let first = monitored.start("marathon", "a:1", "a").leading(&scheduler.id);
        let second = monitored.start("marathon", "b:1", "b");
        monitored.run(20, &[&first, &second.standing_by()]);
        assert_eq!(monitored.problems(), []);
        match is_frozen {
            true => monitored.run(10, &[&second.standing_by()]),
            false => {
                monitored.world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
                assert_eq!(monitored.problems(), [], "it may subscribe again at once");
                monitored.run(2, &[&second.standing_by()]);
            }
        }
        let down = monitored.only();
        assert_eq!((&*down.title, down.severity), ("The marathon server at a:1 is down", Severity::Critical));
        monitored.run(1, &[&second.leading(&scheduler.id)]);
        assert_eq!(monitored.only().severity, Severity::Warning);
    }
}

#[test]
fn instances_without_a_leader_are_one_critical_problem() {
    let mut monitored = Monitored::new();
    monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("f", &["*"]);
    monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
    let [first, second] = ["a:1", "b:1"].map(|address| monitored.start("batch", address, address));
    monitored.run(20, &[&first.leading(&scheduler.id), &second.standing_by()]);
    monitored.world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
    monitored.run(12, &[&first.standing_by(), &second.standing_by()]);
    let problem = monitored.only();
    assert_eq!((&*problem.title, problem.subjects.len()), ("The batch framework has no leader", 2));
}

#[test]
fn one_sender_cannot_fill_the_list_and_dead_servers_make_room() {
    let mut monitored = Monitored::new();
    let processes: Vec<_> = (0..32).map(|port| monitored.start("dns", &format!("a:{port}"), "")).collect();
    let mut new = processes[0].clone();
    new.key.address = "a:99".to_owned();
    assert_eq!([monitored.hear(&new), monitored.hear(&processes[0])], [Err(TooManyServers), Ok(())]);
    monitored.run(11, &[&processes[0]]);
    assert_eq!((monitored.hear(&new), monitored.problems().len()), (Ok(()), 30));
}

#[test]
fn proxies_on_many_agents_leave_room_for_frameworks() {
    let mut cluster = Monitored::new();
    let mut proxy = cluster.start("vip-proxy", "127.0.0.1:9093", "");
    let noted = (0..2000).take_while(|number| {
        proxy.key.machine = format!("agent{number}");
        cluster.hear(&proxy).is_ok()
    });
    assert_eq!(noted.count(), 899);
    cluster.start("marathon", "10.0.0.1:8080", "new");
}

#[test]
fn slow_reports_are_no_wrong_clock() {
    for (late_ms, behind_ms, problems) in
        [(9000, Some(0), 0), (9000, None, 0), (9000, Some(3000), 1), (90_000, None, 1)]
    {
        let mut monitored = Monitored::new();
        monitored.skip(100);
        let process = monitored.start("dns", "a:1", "a");
        let now = monitored.world.now;
        let report = ServerReport { clock: Wall(now.wall.0 - late_ms), behind_ms, ..ServerReport::default() };
        for _ in 0..5 {
            monitored.detector.note_server(process.key.clone(), report.clone(), now).unwrap();
        }
        assert_eq!(monitored.problems().len(), problems, "{late_ms} {behind_ms:?}");
    }
}

#[test]
fn a_machine_is_down_if_nothing_on_it_answers() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1");
    monitored.start("haproxy-gen", "127.0.0.1:9090", "a");
    let dns = monitored.start("dns", "127.0.0.1:53", "b");
    monitored.world.give(Input::AgentLinkClosed { link: agent.link });
    let fault = Some("timeout".to_owned());
    monitored.observations.zookeeper = vec![ZooKeeperServer { address: "10.0.0.1:2181".to_owned(), fault }];
    monitored.run(10, &[&dns]);
    let host = agent_host(&monitored.agents[&agent.id].info).unwrap().to_owned();
    assert!(monitored.detector.hosts_to_locate(&monitored.observations, monitored.world.now.wall).contains(&host));
    let machines = Machines { addresses: [(host, "10.0.0.1".to_owned())].into(), ..Machines::default() };
    monitored.observations.machines = Some(machines.clone());
    let dead = |monitored: &mut Monitored| {
        monitored.problems().into_iter().find(|problem| problem.kind == ProblemKind::MachineDown)
    };
    assert_eq!(dead(&mut monitored), None, "the DNS server answers");

    monitored.run(10, &[]);
    let machine = dead(&mut monitored).unwrap();
    let problems = monitored.problems();
    assert_eq!(machine.title, "Machine host1 (10.0.0.1) is down or cut off");
    assert!(
        problems.len() == 5 && problems.iter().all(|problem| machine.subjects.contains(&problem.subjects[0])),
        "{problems:?}"
    );

    monitored.observations.machines = Some(Machines { live: ["10.0.0.1".to_owned()].into(), ..machines });
    assert_eq!(dead(&mut monitored), None, "another agent answers there");
}
