//! Tests which problems the detector reports when it follows the changes of a real master.

use super::harness::{World, framework};
use crate::{
    Body, Change, Input, OperatorCall,
    effect::{AgentView, FrameworkView},
    problems::{Clock, Election, Observations, ProblemDetector, ServerKey, ServerReport, ZooKeeperServer},
};
use proto_types::{
    AgentId, Epoch, FrameworkId, FrameworkInfo, TaskState,
    link::FromAgent,
    problem::{Problem, Severity},
    scheduling::Wants,
    server::ServerState,
    subject::Subject,
    time::Wall,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// A world, and a problem detector that follows it.
pub(super) struct Monitored {
    pub(super) world: World,
    pub(super) detector: ProblemDetector,
    pub(super) observations: Observations,
    pub(super) agents: BTreeMap<AgentId, Arc<AgentView>>,
    frameworks: BTreeMap<FrameworkId, Arc<FrameworkView>>,
}

impl Monitored {
    pub(super) fn new() -> Self {
        let (detector, observations, agents, frameworks) = Default::default();
        Self { world: World::new(), detector, observations, agents, frameworks }
    }

    pub(super) fn problems(&mut self) -> Vec<Problem> {
        let now = self.world.now;
        for effect in std::mem::take(&mut self.world.effects) {
            match effect.body {
                Body::Changed(Change::Agent(id, view)) => {
                    let old = self.agents.insert(id.clone(), Arc::clone(&view));
                    self.detector.note_agent(&id, old.as_deref(), Some(&view), now);
                }
                Body::Changed(Change::Framework(id, view)) => {
                    let old = self.frameworks.insert(id.clone(), Arc::clone(&view));
                    self.detector.note_framework(&id, old.as_deref(), Some(&view), now);
                }
                Body::Changed(Change::Task(key, view)) => self.detector.note_task(&key, Some(&view), now),
                _ => {}
            }
        }
        self.detector.problems(&self.observations, now)
    }

    pub(super) fn titles(&mut self) -> Vec<String> {
        self.problems().into_iter().map(|problem| problem.title).collect()
    }

    pub(super) fn only(&mut self) -> Problem {
        let [problem] = self.problems().try_into().expect("exactly one problem");
        problem
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        self.problems();
        self.world.advance(Duration::from_secs(seconds));
    }

    /// Advances only the detector's clock, because the core's agents would miss their pings.
    pub(super) fn skip(&mut self, seconds: u64) {
        self.problems();
        self.world.now.monotonic = self.world.now.monotonic + Duration::from_secs(seconds);
        self.world.now.wall.0 += seconds * 1000;
    }

    fn announce(&mut self, ahead_ms: u64) {
        let [role, address, principal, machine] = ["marathon", "a:1", "service:m", "10.0.0.1"].map(str::to_owned);
        let report = ServerReport {
            state: ServerState::default(),
            clock: Wall(self.world.now.wall.0 + ahead_ms),
            behind_ms: None,
            started: None,
        };
        self.detector.note_server(ServerKey { role, address, principal, machine }, report, self.world.now).unwrap();
    }
}

#[test]
fn an_agent_is_a_problem_from_its_disconnection_until_it_is_gone() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("f", &["*"]);
    monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
    monitored.world.give(Input::AgentLinkClosed { link: agent.link });
    let closed = monitored.world.now.wall;
    monitored.wait(9);
    assert_eq!(monitored.problems(), [], "it may be restarting");
    monitored.wait(1);
    let early = monitored.only();
    assert_eq!((early.since, early.severity, &*early.remedy), (closed, Severity::Critical, "proffer agent gone host1"));
    assert!(early.reason.contains("1 task ran there"), "{early:?}");
    monitored.wait(60);
    assert_eq!(monitored.only(), early, "the master has marked it as unreachable meanwhile");
    monitored.world.operate(OperatorCall::MarkAgentGone(agent.id)).unwrap();
    assert_eq!(monitored.problems(), []);
}

#[test]
fn many_agents_are_one_problem_and_drained_agents_are_none() {
    let mut monitored = Monitored::new();
    let agents: Vec<_> = (0..7).map(|_| monitored.world.agent("cpus:1")).collect();
    monitored.world.operate(drain(&agents[0].id, None)).unwrap();
    for agent in &agents {
        monitored.world.give(Input::AgentLinkClosed { link: agent.link });
    }
    monitored.wait(10);
    let problem = monitored.only();
    assert_eq!((&*problem.title, problem.subjects.len()), ("6 agents are unreachable", 6));
    assert!(problem.reason.contains("and 1 more have 0 tasks"), "{problem:?}");
}

#[test]
fn a_command_names_an_agent_by_id_if_its_hostname_is_ambiguous() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1");
    monitored.world.say(
        &agent,
        FromAgent::Pong {
            number: 0,
            conditions: vec![proto_types::AgentCondition::new(proto_types::ConditionKind::DiskFull, "", "")],
            generation: 0,
        },
    );
    let full = monitored.only();
    assert_eq!((&*full.title, full.remedy.contains(" host1 ")), ("Agent host1 has a full disk", true));
    let twin = AgentView { conditions: Vec::new(), ..AgentView::clone(&monitored.agents[&agent.id]) };
    monitored.detector.note_agent(&"twin".parse().unwrap(), None, Some(&Arc::new(twin)), monitored.world.now);
    monitored.skip(5);
    let later = monitored.only();
    assert_eq!((later.since, later.remedy.contains(agent.id.as_str())), (full.since, true));
    monitored.world.say(&agent, FromAgent::Pong { number: 0, conditions: Vec::new(), generation: 0 });
    assert_eq!(monitored.problems(), []);
}

fn drain(agent: &AgentId, deadline: Option<Duration>) -> OperatorCall {
    OperatorCall::DrainAgent {
        agent: agent.clone(),
        max_grace: None,
        deadline,
        mark_gone: false,
        let_jobs_finish: false,
    }
}

#[test]
fn a_drain_that_waits_for_jobs_is_only_overdue_after_its_deadline() {
    for (deadline, problems) in [(None, 0), (Some(Duration::from_secs(60)), 1)] {
        let mut monitored = Monitored::new();
        let agent = monitored.world.agent("cpus:1;mem:64");
        let scheduler = monitored.world.scheduler("f", &["*"]);
        let key = monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
        monitored.world.update(&agent, &key, TaskState::Running, 1);
        monitored.world.acknowledge(&scheduler, "t", 1);
        let call = OperatorCall::DrainAgent {
            agent: agent.id,
            max_grace: None,
            deadline,
            mark_gone: false,
            let_jobs_finish: true,
        };
        monitored.world.operate(call).unwrap();
        monitored.skip(1000);
        assert_eq!(monitored.problems().len(), problems);
    }
}

#[test]
fn a_drain_is_overdue_after_its_deadline_or_a_quarter_of_an_hour() {
    for (deadline, due, remedy) in [(Some(60), 60, "proffer why host1"), (None, 900, "--deadline 1m")] {
        let mut monitored = Monitored::new();
        let agent = monitored.world.agent("cpus:1;mem:64");
        let scheduler = monitored.world.scheduler("f", &["*"]);
        let key = monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
        monitored.world.update(&agent, &key, TaskState::Running, 1);
        monitored.world.acknowledge(&scheduler, "t", 1);
        monitored.world.operate(drain(&agent.id, deadline.map(Duration::from_secs))).unwrap();
        monitored.skip(due);
        let since = monitored.world.now.wall;
        assert_eq!(monitored.problems(), []);
        monitored.skip(10);
        let problem = monitored.only();
        assert!(problem.since == since && problem.remedy.ends_with(remedy), "{problem:?}");
    }
}

#[test]
fn only_a_lasting_framework_with_tasks_misses_its_scheduler() {
    for (timeout, has_task, problems) in [(3600, true, 1), (3600, false, 0), (15, true, 0)] {
        let mut monitored = Monitored::new();
        monitored.world.agent("cpus:1;mem:64");
        let info = FrameworkInfo { failover_timeout: Duration::from_secs(timeout), ..framework("f", &["*"]) };
        let scheduler = monitored.world.subscribe(info, 0, Wants::default(), None);
        if has_task {
            monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
        }
        monitored.world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
        assert_eq!(monitored.problems(), []);
        monitored.skip(10);
        assert_eq!(monitored.problems().len(), problems, "{timeout} s, {has_task}");
    }
}

#[test]
fn a_clock_is_wrong_if_two_reports_in_a_row_say_so() {
    let mut monitored = Monitored::new();
    monitored.announce(0);
    monitored.announce(29_990);
    assert_eq!(monitored.problems(), []);
    monitored.announce(29_980);
    assert!(monitored.only().reason.starts_with("It is 30 s ahead of"));
    let subject = Subject::agent(&"A".parse().unwrap(), "h");
    monitored.observations.clocks = vec![Clock { subject, host: "h".to_owned(), ahead_ms: -90_000, since: Wall(1) }; 3];
    assert!(monitored.only().reason.contains("up to 90 s"));
}

#[test]
fn three_leader_changes_are_a_problem_for_ten_minutes() {
    let mut monitored = Monitored::new();
    for epoch in 1..=5 {
        assert_eq!(monitored.problems().len(), usize::from(epoch > 4));
        monitored.skip(60);
        let election = Election { time: monitored.world.now.wall, epoch: Epoch(epoch), leader: "m:1".to_owned() };
        monitored.observations.elections.push(election);
    }
    let first = monitored.only();
    monitored.skip(420);
    let later = monitored.only();
    assert!(first.reason.contains("4 times") && later.reason.contains("3 times") && first.since == later.since);
    monitored.skip(60);
    assert_eq!(monitored.problems(), []);
}

#[test]
fn storage_problems_keep_the_time_at_which_they_were_noticed() {
    let mut monitored = Monitored::new();
    let server = |address: &str, fault| ZooKeeperServer { address: address.to_owned(), fault };
    monitored.observations.zookeeper = vec![server("a:1", None), server("[::1]:2", Some("refused".to_owned()))];
    monitored.observations.history_error = Some("no space".to_owned());
    let first = monitored.problems();
    assert_eq!((first.len(), &*first[0].remedy), (2, "echo srvr | nc ::1 2"));
    monitored.skip(5);
    assert_eq!(monitored.problems(), first);
}

#[test]
fn a_frozen_agent_with_tasks_is_critical_within_15_seconds_until_it_answers() {
    let mut monitored = Monitored::new();
    let agent = monitored.world.agent("cpus:1;mem:64");
    let scheduler = monitored.world.scheduler("web", &["*"]);
    let key = monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
    monitored.world.update(&agent, &key, TaskState::Running, 1);
    monitored.world.acknowledge(&scheduler, "t", 1);
    monitored.wait(9);
    assert_eq!(monitored.problems(), []);
    monitored.wait(5);
    let problem = monitored.only();
    assert!(problem.severity == Severity::Critical && problem.title.ends_with("is unreachable"), "{problem:?}");
    monitored.world.advance_alive(Duration::from_secs(5), &[&agent]);
    assert_eq!(monitored.problems(), []);
}

#[test]
fn a_starting_task_is_stuck_unless_it_awaits_its_owner() {
    for awaits_owner in [false, true] {
        let mut monitored = Monitored::new();
        let agent = monitored.world.agent("cpus:1;mem:64");
        let scheduler = monitored.world.scheduler("web", &["*"]);
        let key = monitored.world.run(&scheduler, "t", "cpus:1;mem:64");
        let mut status = monitored.world.status("t", TaskState::Starting, 1);
        if awaits_owner {
            status.set_awaits_owner();
        }
        monitored.world.say(&agent, FromAgent::Updates(vec![(key.framework, status)]));
        monitored.world.acknowledge(&scheduler, "t", 1);
        monitored.skip(301);
        let expected: &[&str] = if awaits_owner { &[] } else { &["Task t of web does not start"] };
        assert_eq!(monitored.titles(), expected);
    }
}
