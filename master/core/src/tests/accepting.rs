use super::harness::{AgentHandle, World, framework, launch, task, task_id};
use crate::LinkId;
use proto_types::{
    AgentId, AgentInfo, Epoch, ExecutorId, Filters, FrameworkInfo, KillPolicy, RejectionKind, RequestId, TaskState,
    container::{Container, Docker, EngineOption},
    link::{FromAgent, Registration, ToAgent},
    scheduling::{Accept, Acceptance, Call, Event, Refusal, TaskPosition, Wants},
    task::{Command, Directory, DirectorySource, ExecutorInfo, Launch},
    verdict::TaskVerdict,
};
use std::{collections::BTreeSet, sync::Arc, time::Duration};

fn kinds(verdicts: &[TaskVerdict]) -> Vec<Option<RejectionKind>> {
    verdicts.iter().map(|verdict| verdict.result.as_ref().err().map(|rejection| rejection.kind)).collect()
}

fn message(verdict: &TaskVerdict) -> String {
    let rejection = verdict.result.as_ref().unwrap_err();
    format!("{}: {}", rejection.field, rejection.message)
}

#[test]
fn each_task_gets_its_verdict() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4;mem:1024");
    world.allocate();
    let offers = world.offers(&scheduler);
    let tasks = [task("t1", "cpus:3"), task("t2", "cpus:2"), task("t3", "cpus:1"), task("t1", "cpus:0.1")];
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&tasks)]);
    assert_eq!(kinds(&verdicts), [None, Some(RejectionKind::Conflict), None, Some(RejectionKind::Invalid)]);
    assert_eq!(
        message(&verdicts[1]),
        "accepts[0].operations[0].launch.tasks[1].resources: needs cpus:2, has cpus:1 left, counting the offered and the free resources of agent A1-1"
    );
    let launched = world.to_agents[&agent.link].iter().filter_map(|message| match message {
        ToAgent::Launch(launch) => Some(launch.launch.tasks.len()),
        _ => None,
    });
    assert_eq!(launched.collect::<Vec<_>>(), [2]);
}

fn register_old_agent(world: &mut World) {
    let agent = AgentHandle { id: AgentId::new("A1-1").unwrap(), link: LinkId(world.number()) };
    let info = AgentInfo { hostname: "old".to_owned(), resources: "cpus:4".parse().unwrap(), ..AgentInfo::default() };
    let registration = Registration {
        id: None,
        cluster: None,
        info,
        epoch: Epoch(0),
        tasks: Vec::new(),
        executors: Vec::new(),
        task_format: 0,
        capabilities: Default::default(),
        places: Vec::new(),
        volumes: Vec::new(),
        conditions: Vec::new(),
        boot: Default::default(),
    };
    world.say(&agent, FromAgent::Register(Box::new(registration)));
}

/// An old agent would silently skip the whole launch if it cannot read one task. So the master rejects that task.
#[test]
fn agents_of_earlier_versions_get_only_tasks_that_they_can_read() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    register_old_agent(&mut world);
    world.allocate();
    let mut outside = task("outside", "cpus:1");
    let mut linked = task("linked", "cpus:1");
    let source = DirectorySource::Host("/srv".to_owned());
    let directory = Directory { source, path: "/srv".to_owned(), read_only: false };
    Arc::make_mut(&mut outside).command.directories.push(directory);
    let options = vec![EngineOption { name: "link".to_owned(), value: "db".to_owned() }];
    let docker = Docker { image: "web".to_owned(), options, ..Docker::default() };
    Arc::make_mut(&mut linked).container = Some(Container::Docker(docker));
    let tasks = [outside, linked, task("plain", "cpus:1")];
    let offers = world.offers(&scheduler);
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&tasks)]);
    assert_eq!(kinds(&verdicts), [Some(RejectionKind::Invalid), Some(RejectionKind::Invalid), None]);
    let expected = "agent A1-1 runs an earlier version of Proffer that does not support the directory /srv outside the sandbox; upgrade the agent";
    assert!(message(&verdicts[0]).ends_with(expected), "{}", message(&verdicts[0]));
    assert!(message(&verdicts[1]).contains("the option link of containers"), "{}", message(&verdicts[1]));
}

/// Launches a task, with a custom executor if `of_executor` names a user. Returns the reason if the task is rejected.
fn refusal_with_users(world: &mut World, [of_framework, of_task, of_executor]: [Option<&str>; 3]) -> Option<String> {
    let info = FrameworkInfo { user: of_framework.map(str::to_owned), ..framework("f", &["*"]) };
    let scheduler = world.subscribe(info, 1, Wants::default(), None);
    world.allocate();
    let mut task = task("t", "cpus:1");
    Arc::make_mut(&mut task).command.user = of_task.map(str::to_owned);
    let executor = of_executor.map(|user| ExecutorInfo {
        id: ExecutorId::new("mine").unwrap(),
        name: "mine".to_owned(),
        command: Command { value: "./mine".to_owned(), user: Some(user.to_owned()), ..Command::default() },
        resources: "cpus:1".parse().unwrap(),
        data: Vec::new(),
    });
    let offers = world.offers(&scheduler);
    let verdict = world.accept(&scheduler, &offers, vec![Launch { executor, ..launch(&[task]) }]).remove(0);
    verdict.result.err().map(|rejection| rejection.message)
}

#[test]
fn agents_of_earlier_versions_get_no_task_with_an_owners_unix_id() {
    let id = Some("user-ann=70000");
    let account = Some("nobody");
    let refusal = "agent old is too old to run a task under its owner's Unix id; upgrade the agent";
    for (users, expected) in [
        ([id, None, None], Some(refusal)),
        ([account, id, None], Some(refusal)),
        ([account, None, id], Some(refusal)),
        ([id, account, None], None),
        ([id, None, account], None),
        ([None, None, None], None),
    ] {
        let mut old = World::new();
        let mut current = World::new();
        register_old_agent(&mut old);
        current.agent("cpus:4");
        assert_eq!(refusal_with_users(&mut old, users).as_deref(), expected, "{users:?}");
        assert_eq!(refusal_with_users(&mut current, users), None, "{users:?}");
    }
}

#[test]
fn an_offer_can_only_be_accepted_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler);
    world.accept(&scheduler, &offers, vec![launch(&[task("t1", "cpus:1")])]);
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[task("t2", "cpus:1")])]);
    assert_eq!(kinds(&verdicts), [Some(RejectionKind::OfferGone)]);
}

#[test]
fn a_retried_request_gets_the_first_answer() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler).iter().map(|offer| offer.id.clone()).collect();
    let launches = vec![launch(&[task("t1", "cpus:1")])];
    let acceptances = vec![Acceptance { offers, launches, filters: Filters::default() }];
    let accept = Accept {
        request: RequestId::new("r").unwrap(),
        acceptances,
        all_or_nothing: false,
        malformed: BTreeSet::new(),
    };
    let first = world.accept_all(&scheduler, accept.clone());
    let appended = world.effects.len();
    assert_eq!(world.accept_all(&scheduler, accept), first);
    assert!(world.effects[appended..].iter().all(|effect| !matches!(effect.body, crate::Body::ToAgent(..))));
}

#[test]
fn a_gang_is_launched_on_all_agents_or_on_none() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agents = [world.agent("cpus:4"), world.agent("cpus:2")];
    world.allocate();
    let offers = world.offers(&scheduler);
    let gang = |name: &str, cpus: [&str; 2]| {
        let acceptances = offers.iter().zip(cpus).enumerate().map(|(rank, (offer, cpus))| Acceptance {
            offers: vec![offer.id.clone()],
            launches: vec![launch(&[task(&format!("{name}{rank}"), cpus)])],
            filters: Filters { refuse: Duration::ZERO },
        });
        Accept {
            request: RequestId::new(name).unwrap(),
            acceptances: acceptances.collect(),
            all_or_nothing: true,
            malformed: BTreeSet::new(),
        }
    };
    let verdicts = world.accept_all(&scheduler, gang("big", ["cpus:4", "cpus:4"]));
    assert_eq!(kinds(&verdicts), [Some(RejectionKind::GangAborted), Some(RejectionKind::Conflict)]);
    assert_eq!(world.offers(&scheduler).len(), 2, "a refused gang changes nothing");
    let verdicts = world.accept_all(&scheduler, gang("fits", ["cpus:4", "cpus:2"]));
    assert_eq!(kinds(&verdicts), [None, None]);
    for agent in &agents {
        assert!(world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::Launch(_))));
    }
}

#[test]
fn a_group_is_launched_completely_or_not_at_all() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler);
    let group = |tasks: &[_]| Launch { group: true, ..launch(tasks) };
    let launches = vec![
        group(&[task("a1", "cpus:3"), task("a2", "cpus:3")]),
        group(&[task("b1", "cpus:2"), task("b2", "cpus:2")]),
    ];
    let verdicts = world.accept(&scheduler, &offers, launches);
    let expected = [Some(RejectionKind::GangAborted), Some(RejectionKind::Conflict), None, None];
    assert_eq!(kinds(&verdicts), expected);
}

#[test]
fn offers_of_two_agents_must_be_accepted_separately() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.agent("cpus:4");
    world.allocate();
    let offers = world.offers(&scheduler);
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[task("t", "cpus:6")])]);
    assert_eq!(kinds(&verdicts), [Some(RejectionKind::Invalid)]);
    assert_eq!(world.offers(&scheduler).len(), 2);
}

#[test]
fn a_later_launch_need_not_know_the_reservation_of_its_executor() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    world.agent("cpus(a):4");
    for (id, resources, kind) in
        [("t1", "cpus(a):1", None), ("t2", "cpus:1", None), ("t3", "cpus:0.5", Some(RejectionKind::Conflict))]
    {
        let executor = ExecutorInfo {
            id: ExecutorId::new("e").unwrap(),
            name: "e".to_owned(),
            command: Command { value: "run".to_owned(), ..Command::default() },
            resources: resources.parse().unwrap(),
            data: Vec::new(),
        };
        world.call(&scheduler, Call::Revive(Vec::new())).unwrap();
        world.allocate();
        let launch = Launch { executor: Some(executor), ..launch(&[task(id, "cpus(a):0.5")]) };
        assert_eq!(kinds(&world.accept(&scheduler, &world.offers(&scheduler), vec![launch])), [kind]);
    }
}

#[test]
fn an_executor_keeps_its_description_and_is_charged_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let executor = |command: &str| ExecutorInfo {
        id: ExecutorId::new("e").unwrap(),
        name: "e".to_owned(),
        command: Command { value: command.to_owned(), ..Command::default() },
        resources: "cpus:1".parse().unwrap(),
        data: Vec::new(),
    };
    let with =
        |command: &str, id: &str| Launch { executor: Some(executor(command)), ..launch(&[task(id, "cpus:0.5")]) };
    world.allocate();
    let offers = world.offers(&scheduler);
    let verdicts = world.accept(&scheduler, &offers, vec![with("run", "t1"), with("run", "t2"), with("other", "t3")]);
    assert_eq!(kinds(&verdicts), [None, None, Some(RejectionKind::Invalid)]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:2"]);
    let Some((_, Event::Offers(_, details))) = world.events[&scheduler.connection].last() else { panic!("no offer") };
    assert_eq!(details[0].executors, [executor("run").id]);
    let exited = FromAgent::ExecutorExited {
        framework: scheduler.id.clone(),
        executor: ExecutorId::new("e").unwrap(),
        message: "exited with code 0".to_owned(),
    };
    let free = |world: &mut World| {
        let offers = world.offers(&scheduler);
        world.decline(&scheduler, &offers, Duration::ZERO);
        world.allocate();
        world.offered(&scheduler)
    };
    world.say(&agent, exited.clone());
    assert_eq!(free(&mut world), ["cpus:2"], "for the launch under way it is started again");
    for id in ["t1", "t2"] {
        let status = world.status(id, TaskState::Running, 1);
        world.say(&agent, FromAgent::Updates(vec![(scheduler.id.clone(), status)]));
    }
    world.say(&agent, exited);
    assert_eq!(free(&mut world), ["cpus:3"]);
}

#[test]
fn an_idle_executor_is_replaced_on_its_own_resources() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:2");
    let id = ExecutorId::new("e").unwrap();
    let launch_with = |world: &mut World, command: &str, name: &str| {
        let command = Command { value: command.to_owned(), ..Command::default() };
        let resources = "cpus:1.5".parse().unwrap();
        let executor =
            Some(ExecutorInfo { id: id.clone(), name: "e".to_owned(), command, resources, data: Vec::new() });
        world.call(&scheduler, Call::Revive(Vec::new())).unwrap();
        world.allocate();
        let launch = Launch { executor, ..launch(&[task(name, "cpus:0.25")]) };
        kinds(&world.accept(&scheduler, &world.offers(&scheduler), vec![launch]))[0]
    };
    assert_eq!(launch_with(&mut world, "old", "t1"), None);
    assert_eq!(launch_with(&mut world, "new", "t2"), Some(RejectionKind::Conflict));
    let status = world.status("t1", TaskState::Finished, 1);
    world.say(&agent, FromAgent::Updates(vec![(scheduler.id.clone(), status)]));
    assert_eq!(launch_with(&mut world, "new", "t3"), None);
    let framework = scheduler.id.clone();
    let message = "the old one".to_owned();
    world.say(&agent, FromAgent::ExecutorExited { framework, executor: id.clone(), message });
    assert_eq!(world.master.agents.get(&agent.id).unwrap().used.to_string(), "cpus:1.75");

    let shut_down = |executor| Call::ShutdownExecutor { agent: agent.id.clone(), executor };
    world.call(&scheduler, shut_down(ExecutorId::built_in())).unwrap_err();
    world.call(&scheduler, shut_down(id.clone())).unwrap();
    assert_eq!(world.to_agents[&agent.link].last(), Some(&ToAgent::ShutdownExecutor(scheduler.id.clone(), id)));
}

#[test]
fn leftover_resources_are_offered_again() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    world.run(&scheduler, "t", "cpus:1");
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:3"]);
}

#[test]
fn a_task_id_is_never_used_again() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Finished, 1);
    world.acknowledge(&scheduler, "t", 1);
    world.allocate();
    let offers = world.offers(&scheduler);
    let verdicts = world.accept(&scheduler, &offers, vec![launch(&[task("t", "cpus:1")])]);
    assert_eq!(
        message(&verdicts[0]),
        "accepts[0].operations[0].launch.tasks[0].id: task id t was used before; every task needs a new one"
    );
}

#[test]
fn a_kill_reaches_an_agent_that_comes_back() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.update(&agent, &key, TaskState::Running, 1);
    world.give(crate::Input::AgentLinkClosed { link: agent.link });
    world.call(&scheduler, Call::Kill { tasks: vec![task_id("t")], policy: KillPolicy::default() }).unwrap();
    let held = world.held(&key, "cpus:1", TaskState::Running, &[]);
    let agent = world.register(Some(&agent.id), "cpus:4", vec![held]);
    assert!(world.to_agents[&agent.link].iter().any(|message| matches!(message, ToAgent::Kill { .. })));
}

#[test]
fn a_stale_session_is_refused() {
    let mut world = World::new();
    let mut scheduler = world.scheduler("f", &["*"]);
    scheduler.session = proto_types::SessionId::new("S1-99").unwrap();
    let refused = world.call(&scheduler, Call::Revive(Vec::new()));
    assert_eq!(refused, Err(Refusal::StaleSession(scheduler.session.clone())));
}

#[test]
fn resources_of_rejected_tasks_are_offered_again_at_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4;mem:64");
    let ask = |world: &mut World, number: usize, resources: &str| {
        world.allocate();
        let offers = world.offers(&scheduler).iter().map(|offer| offer.id.clone()).collect::<Vec<_>>();
        assert_eq!(offers.len(), 1, "request {number}");
        let launches = vec![launch(&[task(&format!("t{number}"), resources)])];
        // From the third request on, the scheduler asks to be offered the unused resources again at once.
        let filters = if number < 2 { Filters::default() } else { Filters { refuse: Duration::ZERO } };
        let acceptances = vec![Acceptance { offers, launches, filters }];
        let request = RequestId::new(format!("request-{number}")).unwrap();
        let accept = Accept { request, acceptances, all_or_nothing: false, malformed: BTreeSet::new() };
        kinds(&world.accept_all(&scheduler, accept))[0]
    };
    assert_eq!(ask(&mut world, 0, "cpus:8"), Some(RejectionKind::Conflict));
    assert_eq!(ask(&mut world, 1, "cpus:1"), None);
    world.allocate();
    assert_eq!(world.offered(&scheduler), [""; 0], "what an accepted task leaves over is refused");
    world.call(&scheduler, Call::Revive(Vec::new())).unwrap();
    for number in 2..19 {
        assert_eq!(ask(&mut world, number, "mem:0.032"), Some(RejectionKind::Invalid));
    }
    world.allocate();
    assert_eq!(world.offered(&scheduler), [""; 0], "a mistake that is repeated without end makes no load without end");
}

#[test]
fn malformed_tasks_count_as_rejected_and_the_others_keep_their_indexes() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4");
    let mut ask = |name: &str, group: bool, all_or_nothing: bool| {
        world.allocate();
        let offers = world.offers(&scheduler).iter().map(|offer| offer.id.clone()).collect();
        let tasks = [task(&format!("{name}-1"), "cpus:1"), task(&format!("{name}-2"), "cpus:9")];
        let acceptance =
            Acceptance { offers, launches: vec![Launch { group, ..launch(&tasks) }], filters: Filters::default() };
        let malformed = [TaskPosition { acceptance: 0, launch: 0, task: 1 }].into();
        let request = RequestId::new(name).unwrap();
        world.accept_all(&scheduler, Accept { request, acceptances: vec![acceptance], all_or_nothing, malformed })
    };
    let aborted = Some(RejectionKind::GangAborted);
    let conflict = Some(RejectionKind::Conflict);
    assert_eq!(kinds(&ask("gang", false, true)), [aborted, conflict]);
    assert_eq!(kinds(&ask("group", true, false)), [aborted, conflict]);
    let verdicts = ask("each", false, false);
    assert_eq!(kinds(&verdicts), [None, conflict]);
    assert!(message(&verdicts[1]).starts_with("accepts[0].operations[0].launch.tasks[2].resources: "));
}

#[test]
fn invalid_task_descriptions_are_rejected() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4;mem:1024;disk:1024;gpus:2");
    let mut refused = |number: usize, resources: &str, change: fn(&mut proto_types::TaskInfo)| {
        world.allocate();
        let offers = world.offers(&scheduler);
        let mut task = task(&format!("t{number}"), resources);
        change(std::sync::Arc::make_mut(&mut task));
        message(&world.accept(&scheduler, &offers, vec![launch(&[task])])[0])
    };
    let at = "accepts[0].operations[0].launch.tasks[0]";
    let expected =
        format!("{at}.resources: mem:0.032 is less than 1 MiB; for 32 MiB, write mem:32, or 32000 as scalar_milli");
    assert_eq!(refused(1, "cpus:1;mem:0.032", |_| {}), expected);
    assert!(refused(2, "disk:0.5", |_| {}).contains("disk:0.5 is less than 1 MiB"));
    assert!(refused(3, "gpus:0.002", |_| {}).contains("gpus:0.002 is not a whole number"));
    let blank = refused(4, "cpus:1", |task| {
        task.command.shell = true;
        task.command.value = " ".to_owned();
    });
    assert!(blank.starts_with(&format!("{at}.command.value: must not be blank")), "{blank}");
    let hurried = refused(5, "cpus:1", |task| task.max_completion_time = Some(Duration::ZERO));
    assert!(hurried.starts_with(&format!("{at}.max_completion_time_ms: must be at least 1")), "{hurried}");
    let low = refused(6, "cpus:1", |task| task.set_limits("cpus:0.5".parse().unwrap()));
    assert!(low.starts_with(&format!("{at}.limits: the limit of cpus is 0.5, but the task needs 1")), "{low}");
}
