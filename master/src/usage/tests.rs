//! Reports, sums and lists on a real read model.

use super::*;
use crate::{read_model::ReadModel, security::Visibility};
use master_core::{
    Change,
    effect::{AgentState, AgentView, TaskView},
};
use proto_types::{
    ClusterId, Epoch, ExecutorId, Principal, Role, TaskInfo, TaskKey, TaskOptions, TaskState, TaskStatus,
    agent::AdminState,
    attributes::{Attribute, AttributeValue, RESOLVER},
    status::Source,
    subject::SubjectKind,
};

struct World {
    model: Arc<ReadModel>,
    usages: Usages,
}

fn key(task: &str) -> TaskKey {
    TaskKey { framework: "f".parse().unwrap(), task: task.parse().unwrap() }
}

impl World {
    /// A cluster with the agents `a` and `b`.
    fn new() -> Self {
        let model = ReadModel::new(ClusterId::new("c").unwrap(), Epoch(1), String::new());
        let handle = Arc::new(Handle::new(None, String::new()));
        handle.lead(tokio::sync::mpsc::channel(1).0, Arc::clone(&model));
        for id in ["a", "b"] {
            let view = AgentView {
                capabilities: Default::default(),
                info: Arc::default(),
                state: AgentState::Connected,
                since: Wall(0),
                reservations: Vec::new(),
                volume_details: Default::default(),
                duty: AdminState::Active,
                conditions: Vec::new(),
                conditions_since: Wall(0),
                silent_since: None,
                unavailability: None,
                used: Default::default(),
                services: Default::default(),
                offered: Default::default(),
                tasks: 0,
                principal: Principal::new(format!("agent:{id}")).unwrap(),
            };
            model.publish([&Change::Agent(id.parse().unwrap(), Arc::new(view))]);
        }
        Self { model, usages: Usages::new(&handle) }
    }

    /// A task of the app `/web` in the role `shop/web`, with half a cpu.
    fn task(&self, task: &str, agent: &str, state: TaskState) {
        let key = key(task);
        let info = TaskInfo {
            id: key.task.clone(),
            name: String::new(),
            resources: "cpus:0.5;mem:64".parse().unwrap(),
            command: Default::default(),
            container: None,
            health_check: None,
            kill_policy: Default::default(),
            max_completion_time: None,
            labels: [].into(),
            data: Vec::new(),
            discovery: None,
            options: TaskOptions { app_id: Some("/web".to_owned()), ..TaskOptions::default() },
        };
        let view = TaskView {
            info: Some(Arc::new(info)),
            agent: agent.parse().unwrap(),
            hostname: String::new(),
            executor: ExecutorId::built_in(),
            latest: TaskStatus::new(key.task.clone(), state, Source::Executor, Wall(0)),
            unacknowledged: 0,
            is_waiting: false,
            kill: None,
            role: Role::new("shop/web").unwrap(),
            principal: Principal::anonymous(),
        };
        self.model.publish([&Change::Task(key, Arc::new(view))]);
    }

    /// Reports that the machine and each task use 0.1 cpus.
    fn report(&self, caller: &Caller, agent: &str, tasks: &[&str], ahead_ms: i64) -> Result<Duration, Status> {
        let subjects =
            tasks.iter().map(|task| Subject::task(&key(task))).chain([Subject::new(SubjectKind::Agent, agent)]);
        let used = Some(v1::Usage { cpus_milli: Some(100), ..Default::default() });
        let records =
            subjects.map(|subject| v1::UsageRecord { subject: Some(subject.into()), used, ..Default::default() });
        let now_ms = self.usages.now().wall.0.saturating_add_signed(ahead_ms);
        let report = v1::UsageReport {
            agent_id: agent.to_owned(),
            now_ms,
            records: records.collect(),
            interval_ms: 10_000,
            behind_ms: None,
            problems: Vec::new(),
        };
        self.usages.report(caller, &report)
    }

    fn give_resolver(&self, agent: &str) {
        let id: proto_types::AgentId = agent.parse().unwrap();
        let mut view = AgentView::clone(self.model.snapshot().agents.get(&id).unwrap());
        let resolver = Attribute { name: RESOLVER.to_owned(), value: AttributeValue::Text("198.18.0.0".to_owned()) };
        Arc::make_mut(&mut view.info).attributes.0.push(resolver);
        self.model.publish([&Change::Agent(id, Arc::new(view))]);
    }

    fn report_problem(&self, agent: &str, state: &str, affects_apps: bool) {
        let subject = Some(Subject::new(SubjectKind::Agent, agent).into());
        let report = v1::UsageReport {
            agent_id: agent.to_owned(),
            records: vec![v1::UsageRecord { subject, ..v1::UsageRecord::default() }],
            problems: vec![v1::AgentProblem { state: state.to_owned(), affects_apps, ..v1::AgentProblem::default() }],
            ..v1::UsageReport::default()
        };
        self.usages.report(&Caller::unchecked(), &report).unwrap();
    }

    /// Each problem of a machine, as its agent, its state and its apps.
    fn setups(&self, has_proxies: bool) -> Vec<String> {
        let setups = self.usages.setups(&self.model.snapshot(), has_proxies);
        setups.iter().map(|setup| format!("{} {} [{}]", setup.agent.id, setup.state, setup.apps.join(" "))).collect()
    }

    /// The requested and used thousandths of cpus, after this many seconds.
    fn cpus(&self, subject: Option<&Subject>, seconds: u64) -> Option<(Option<u64>, Option<u64>)> {
        let snapshot = self.model.snapshot();
        let mut now = self.usages.now();
        now.monotonic.0 += Duration::from_secs(seconds);
        self.usages.sum(&snapshot, now);
        let record = self.usages.record(&snapshot, subject, now.monotonic)?;
        Some((record.requested?.cpus_milli, record.used?.cpus_milli))
    }
}

#[test]
fn sums_contain_the_current_values_of_active_tasks() {
    let world = World::new();
    world.task("1", "a", TaskState::Running);
    world.task("2", "b", TaskState::Running);
    world.report(&Caller::unchecked(), "a", &["1"], 0).unwrap();
    world.report(&Caller::unchecked(), "b", &["2"], 0).unwrap();
    let app = Subject::new(SubjectKind::App, "/web");
    let task = Subject::task(&key("2"));
    let role = Subject::new(SubjectKind::Role, "shop");
    let framework = Subject::new(SubjectKind::Framework, "f");
    for subject in [None, Some(&app), Some(&role), Some(&framework)] {
        assert_eq!(world.cpus(subject, 0), Some((Some(1000), Some(200))), "{subject:?}");
    }
    world.task("2", "b", TaskState::Failed);
    assert_eq!((world.cpus(Some(&app), 0), world.cpus(Some(&task), 0)), (Some((Some(500), Some(100))), None));
    assert_eq!(world.usages.series(Some(&task)).points.len(), 1, "an ended task keeps its series");
    assert_eq!(world.cpus(Some(&app), 31), Some((Some(500), None)), "three reports are missing");
    assert_eq!(world.cpus(Some(&Subject::new(SubjectKind::Agent, "a")), 31), None);
}

#[test]
fn an_agent_only_reports_about_itself_and_its_own_tasks() {
    let world = World::new();
    world.task("1", "a", TaskState::Running);
    let stranger = Caller::of(&Default::default());
    assert_eq!(world.report(&stranger, "a", &["1"], 0).unwrap_err().code(), tonic::Code::PermissionDenied);
    assert_eq!(world.report(&Caller::unchecked(), "c", &["1"], 0).unwrap_err().code(), tonic::Code::FailedPrecondition);
    world.report(&Caller::unchecked(), "b", &["1", "unknown"], 0).unwrap();
    assert!(world.usages.reports().tasks.is_empty());
}

#[test]
fn a_clock_that_seems_behind_needs_two_reports() {
    let world = World::new();
    let differing = |agent, ahead_ms| {
        world.report(&Caller::unchecked(), agent, &[], ahead_ms).unwrap();
        world.usages.clock_differences().iter().any(|(id, ..)| id.as_str() == agent)
    };
    assert_eq!([differing("a", 60_000), differing("a", 0)], [true, false]);
    assert_eq!([differing("b", -9000), differing("b", -9000)], [false, false], "the reports may be slow");
    assert_eq!([differing("b", -60_000), differing("b", -60_000)], [false, true]);
}

#[test]
fn pages_contain_every_visible_task_once() {
    let world = World::new();
    let ids: Vec<String> = (0..1500).map(|number| format!("{number:0200}")).collect();
    ids.iter().for_each(|id| world.task(id, "a", TaskState::Running));
    for part in ids.chunks(500) {
        world.report(&Caller::unchecked(), "a", &part.iter().map(String::as_str).collect::<Vec<_>>(), 0).unwrap();
    }
    let selection = Selection { kind: Some(SubjectKind::Task), ..Selection::default() };
    let list =
        |caller: Caller, token| world.usages.list(&Visibility::of(caller.identity()), &selection, token).unwrap();
    let first = list(Caller::unchecked(), "");
    let second = list(Caller::unchecked(), &first.next_page_token);
    let listed = first.records.iter().chain(&second.records).map(|record| &record.subject.as_ref().unwrap().id);
    assert!(listed.eq(&ids) && second.next_page_token.is_empty());
    assert!(list(Caller::of(&Default::default()), "").records.is_empty());
}

#[test]
fn a_list_leaves_out_other_frameworks_and_apps() {
    let world = World::new();
    world.task("one", "a", TaskState::Running);
    world.report(&Caller::unchecked(), "a", &["one"], 0).unwrap();
    let count = |framework: &str, apps: &[&str]| {
        let framework = framework.parse().ok();
        let apps = apps.iter().map(|app| (*app).to_owned()).collect();
        let selection = Selection { kind: Some(SubjectKind::Task), framework, apps, ..Selection::default() };
        world.usages.list(&Visibility::of(Caller::unchecked().identity()), &selection, "").unwrap().records.len()
    };
    assert_eq!([count("e", &[]), count("f", &[]), count("g", &[])], [0, 1, 0]);
    assert_eq!([count("f", &["/db", "/web"]), count("f", &["/db"])], [1, 0]);
}

#[test]
fn a_problem_that_affects_apps_names_those_that_run_on_its_agent() {
    let world = World::new();
    world.task("1", "a", TaskState::Running);
    world.task("2", "a", TaskState::Running);
    world.task("3", "b", TaskState::Failed);
    world.report_problem("a", "has no proxy", true);
    world.report_problem("b", "has no proxy", true);
    assert_eq!(world.setups(false), ["a has no proxy [/web]", "b has no proxy []"]);
    world.report_problem("a", "has no cpu limits", false);
    assert_eq!(world.setups(false)[0], "a has no cpu limits []");
}

#[test]
fn apps_on_an_agent_without_a_network_are_a_problem_if_another_agent_has_one() {
    let world = World::new();
    world.task("1", "a", TaskState::Running);
    assert!(world.setups(false).is_empty(), "no agent has a network");
    world.give_resolver("a");
    assert!(world.setups(false).is_empty(), "no app runs on the other agent");
    world.task("2", "b", TaskState::Running);
    assert_eq!(world.setups(false), ["b runs without --network [/web]"]);
    assert!(world.setups(true).is_empty(), "the operator runs separate proxies");
    world.report_problem("b", "has no resolver", true);
    assert_eq!(world.setups(false), ["b has no resolver [/web]"], "it has the flag, and knows the cause");
}
