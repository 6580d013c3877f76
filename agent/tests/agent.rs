//! The agent over real gRPC, with a master and executors that say what the test wants.

mod world;

use agent::{Options, journal::Journal};
use agent_core::Fact;
use agent_executor::{framed, host::procfs::Stat};
use harness::wait::until_true;
use nix::{
    mount::{MntFlags, MsFlags, mount, umount2},
    sched::{CloneFlags, unshare},
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_proto::v1::{
    AgentAcknowledge, AgentAcknowledgement, AgentKill, FileAction, FileRequest, OpenData, Ping, Pong, Refused,
    RefusedReason, TaskState, agent_data::Data, agent_message, executor_event::Event, master_message::Message,
};
use proffer_server::shutdown::CancellationToken;
use std::{assert_matches, fs, path::Path};
use world::{
    Executor, KillExecutorsOnDrop, Master, get, launch, launch_custom, launch_fetched, launch_sized, options, pids,
    within,
};

#[harness::test(multi_thread)]
async fn a_task_goes_to_its_executor_and_its_updates_come_back() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    assert_eq!(get(&running, "/health").await.0, 503);
    let (mut link, register) = master.admit(3).await;
    assert_eq!((&*register.agent_id, register.epoch), ("", 0));
    let info = register.agent.unwrap();
    assert_eq!((&*info.hostname, info.address), ("host-1", running.address.to_string()));

    link.send(3, launch(&["a", "b"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    let Ok(Event::Subscribed(subscribed)) = executor.receive().await else { panic!("it is not welcome") };
    assert_eq!((&*subscribed.agent_id, subscribed.kill_grace_ms), ("agent-1", 5000));
    let Ok(Event::Launch(launched)) = executor.receive().await else { panic!("it gets no tasks") };
    let sandbox = directory.path().canonicalize().unwrap().join("sandboxes/f/a");
    assert_eq!(launched.tasks[0].sandbox, sandbox.to_str().unwrap());
    assert!(!launched.tasks[0].adopt);

    executor.report(1, "a", TaskState::TaskRunning).await;
    assert_eq!(link.updates().await, ["a#1 TASK_RUNNING"]);
    let Ok(Event::Acknowledged(safe)) = executor.receive().await else { panic!("the update is not safe") };
    assert_eq!((&*safe.acknowledgements[0].task_id, safe.acknowledgements[0].number), ("a", 1));

    let task_ids = vec!["a".to_owned()];
    link.send(
        3,
        Message::Kill(AgentKill { framework_id: "f".to_owned(), task_ids, grace_ms: Some(7), ..AgentKill::default() }),
    )
    .await;
    let Ok(Event::Kill(killed)) = executor.receive().await else { panic!("the kill is lost") };
    assert_eq!((killed.task_ids, killed.grace_ms), (vec!["a".to_owned()], Some(7)));

    let (code, state) = get(&running, "/api/v1/state").await;
    let state: serde_json::Value = serde_json::from_str(&state).unwrap();
    assert_eq!((code, &state["used"], &state["tasks"][0]["state"]), (200, &"cpus:2".into(), &"RUNNING".into()));
    assert_eq!(get(&running, "/health").await.0, 200);
    let (_, metrics) = get(&running, "/metrics").await;
    assert!(metrics.contains("proffer_agent_tasks{state=\"RUNNING\"} 1"), "{metrics}");
    assert_eq!(get(&running, "/nothing").await.0, 404);
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn tasks_outlive_the_agent() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    executor.report(1, "a", TaskState::TaskRunning).await;
    link.updates().await;
    running.stop().await;
    link.ends().await;
    let before = pids(&directory.path().join("run"));

    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, register) = master.admit(1).await;
    assert_eq!((&*register.agent_id, &*register.cluster_id, register.epoch), ("agent-1", "cluster-1", 1));
    assert_eq!(register.tasks[0].task_id, "a");
    assert_eq!(register.tasks[0].unacknowledged[0].sequence, 1);
    let mut executor = Executor::attach(&environment, &["a"]).await;
    assert!(matches!(executor.receive().await, Ok(Event::Subscribed(_))));
    executor.report(2, "a", TaskState::TaskFinished).await;
    assert_eq!(link.updates().await, ["a#2 TASK_FINISHED"]);
    assert_eq!(pids(&directory.path().join("run")), before);
    let acknowledgement = AgentAcknowledgement { framework_id: "f".to_owned(), task_id: "a".to_owned(), sequence: 2 };
    link.send(1, Message::Acknowledge(AgentAcknowledge { acknowledgements: vec![acknowledgement] })).await;
    link.send(1, Message::Ping(Ping { number: 9 })).await;
    assert_matches!(link.receive().await, agent_message::Message::Pong(Pong { number: 9, disk_full: false, .. }));
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_new_leader_learns_how_tasks_ended_whose_sandboxes_are_kept() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    link.send(1, launch(&["a", "b"])).await;
    fs::create_dir_all(directory.path().join("sandboxes/f/a")).unwrap();
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    for (number, task) in [(1, "a"), (2, "b")] {
        executor.report(number, task, TaskState::TaskFailed).await;
        assert_eq!(link.updates().await, [format!("{task}#1 TASK_FAILED")]);
        let acknowledgement =
            AgentAcknowledgement { framework_id: "f".to_owned(), task_id: task.to_owned(), sequence: 1 };
        link.send(1, Message::Acknowledge(AgentAcknowledge { acknowledgements: vec![acknowledgement] })).await;
    }
    link.send(1, Message::Ping(Ping { number: 9 })).await;
    assert_matches!(link.receive().await, agent_message::Message::Pong(Pong { number: 9, disk_full: false, .. }));
    running.stop().await;

    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, register) = master.admit_asking(2, 10).await;
    assert!(register.tasks.is_empty(), "for the agent they are done with");
    let agent_message::Message::Past(past) = link.receive().await else { panic!("nothing is told") };
    let past: Vec<_> = past
        .tasks
        .into_iter()
        .map(|task| (task.latest.as_ref().unwrap().task_id.clone(), task.name, task.latest.unwrap().state()))
        .collect();
    assert!(past.contains(&("a".to_owned(), "a".to_owned(), TaskState::TaskFailed)), "{past:?}");
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_dead_executor_is_replaced_and_its_tasks_are_adopted() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    drop(executor);
    kill(Pid::from_raw(pids(&directory.path().join("run"))[0]), Signal::SIGKILL).unwrap();
    let token = &environment["PROFFER_EXECUTOR_TOKEN"];
    let renewed = Executor::environment(directory.path(), Some(token)).await;
    let mut stale = Executor::attach(&environment, &["a"]).await;
    assert_eq!(stale.receive().await.unwrap_err().code(), tonic::Code::FailedPrecondition);
    let mut executor = Executor::attach(&renewed, &[]).await;
    executor.receive().await.unwrap();
    let Ok(Event::Launch(launched)) = executor.receive().await else { panic!("it gets no tasks") };
    assert!(launched.tasks[0].adopt);
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn an_executor_learns_what_is_wrong_with_its_message() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    executor.report(1, "", TaskState::TaskRunning).await;
    let status = executor.receive().await.unwrap_err();
    assert_eq!(status.code(), tonic::Code::InvalidArgument);
    assert!(status.message().contains("task_id"), "{status}");
    let mut executor = Executor::attach(&environment, &["a"]).await;
    assert!(matches!(executor.receive().await, Ok(Event::Subscribed(_))), "it may come back");
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn the_leader_is_found_through_a_standby_and_found_again() {
    let directory = harness::directory("files").unwrap();
    let mut leader = Master::start().await;
    let standby = Master::standby(&leader.address).await;
    let running = agent::start(options(directory.path(), &[&standby.address])).await.unwrap();
    let (link, _) = leader.admit(5).await;
    drop(link);
    let (mut link, register) = leader.admit(5).await;
    assert_eq!((&*register.agent_id, register.epoch), ("agent-1", 5));
    // What an old leader still has in its buffers is not obeyed.
    link.send(4, launch(&["a"])).await;
    link.ends().await;
    let (_, register) = leader.link().await;
    assert!(register.tasks.is_empty());
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn files_go_over_a_stream_of_their_own() {
    let directory = harness::directory("files").unwrap();
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    let sandbox = directory.path().join("sandboxes/f/a");
    fs::create_dir_all(&sandbox).unwrap();
    fs::write(sandbox.join("stdout"), vec![b'x'; 100_000]).unwrap();
    let open = |token: &str, path: &str, action: FileAction| {
        Message::OpenData(OpenData {
            token: token.to_owned(),
            session: false,
            request: Some(FileRequest {
                framework_id: "f".to_owned(),
                task_id: "a".to_owned(),
                path: path.to_owned(),
                action: action.into(),
                offset: 0,
                length: 0,
                agent_id: String::new(),
                whole_output: false,
            }),
        })
    };
    link.send(1, open("one", "", FileAction::List)).await;
    assert!(matches!(master.data().await, Data::Header(header) if header.token == "one"));
    let listed = master.data().await;
    assert!(matches!(&listed, Data::Chunk(chunk) if chunk.entries[0].path == "stdout"), "{listed:?}");
    assert_eq!(master.data().await, Data::Complete(true));
    link.send(1, open("two", "stdout", FileAction::Follow)).await;
    assert!(matches!(master.data().await, Data::Header(header) if header.token == "two"));
    let mut read = 0;
    while read < 100_000 {
        let Data::Chunk(chunk) = master.data().await else { panic!("the file cannot be read") };
        read += chunk.bytes.len();
        assert_eq!(chunk.offset as usize, read);
    }
    assert_eq!(master.data().await, Data::Complete(true));
    link.send(1, open("three", "nothing", FileAction::Read)).await;
    assert!(matches!(master.data().await, Data::Header(header) if header.token == "three"));
    assert!(matches!(master.data().await, Data::Error(error) if error.not_found));
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn everything_ends_with_an_agent_that_is_told_so() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let mut options = options(directory.path(), &[&master.address]);
    options.stop_tasks = true;
    let running = agent::start(options).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    let pid = Pid::from_raw(pids(&directory.path().join("run"))[0]);
    let stopping = tokio::spawn(running.stop());
    assert!(matches!(executor.receive().await, Ok(Event::Kill(kill)) if kill.task_ids == ["a"]));
    executor.report(1, "a", TaskState::TaskKilled).await;
    assert_eq!(link.updates().await, ["a#1 TASK_KILLED"]);
    assert!(matches!(executor.receive().await, Ok(Event::Acknowledged(_))));
    assert!(matches!(executor.receive().await, Ok(Event::Shutdown(_))));
    kill(pid, Signal::SIGTERM).unwrap();
    drop(executor);
    within("the agent's end", stopping).await.unwrap();
    assert!(kill(pid, None).is_err(), "the executor is gone");
}

#[harness::test(multi_thread)]
async fn an_agent_that_is_gone_ends_its_tasks_and_itself_until_it_is_to_join_anew() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let options = options(directory.path(), &[&master.address]);
    let running = tokio::spawn(agent::run(options.clone(), CancellationToken::new()));
    let (link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let mut executor = Executor::attach(&environment, &[]).await;
    executor.receive().await.unwrap();
    executor.receive().await.unwrap();
    executor.report(1, "a", TaskState::TaskRunning).await;
    let message = "agent agent-1 was marked gone by an operator".to_owned();
    link.send(1, Message::Refused(Refused { reason: RefusedReason::Gone.into(), message: message.clone() })).await;
    loop {
        match executor.receive().await.unwrap() {
            Event::Kill(kill) => break assert_eq!(kill.task_ids, ["a"]),
            Event::Acknowledged(_) => {}
            other => panic!("{other:?}"),
        }
    }
    // It works on for its task, whose next update it takes.
    executor.report(2, "a", TaskState::TaskKilling).await;
    loop {
        match executor.receive().await.unwrap() {
            Event::Acknowledged(taken) if taken.acknowledgements.iter().any(|upto| upto.number >= 2) => break,
            // It may be asked more than once.
            Event::Acknowledged(_) | Event::Kill(_) => {}
            other => panic!("{other:?}"),
        }
    }
    assert!(!running.is_finished(), "its task still runs");
    let pid = Pid::from_raw(pids(&directory.path().join("run"))[0]);
    executor.report(3, "a", TaskState::TaskKilled).await;
    let error = within("the end of the agent", running).await.unwrap().unwrap_err();
    assert!(error.is_final() && error.to_string().starts_with(&message), "{error}");
    for what in ["--join-anew", directory.path().canonicalize().unwrap().to_str().unwrap()] {
        assert!(error.to_string().contains(what), "{error}");
    }
    assert!(kill(pid, None).is_err(), "the executor is gone");

    let again = within("the end", agent::run(options.clone(), CancellationToken::new())).await;
    assert!(again.unwrap_err().is_final());
    assert!(!master.has_link(), "nobody asks the master anew");
    let running = agent::start(Options { join_anew: true, ..options.clone() }).await.unwrap();
    let (mut link, register) = master.admit(1).await;
    assert_eq!((&*register.agent_id, &*register.cluster_id, register.tasks.len()), ("", "cluster-1", 0));
    link.send(1, Message::Ping(Ping { number: 9 })).await;
    assert_matches!(link.receive().await, agent_message::Message::Pong(Pong { number: 9, disk_full: false, .. }));
    running.stop().await;
    // It is another agent now.
    let running = agent::start(options).await.unwrap();
    assert_eq!(master.admit(1).await.1.agent_id, "agent-1");
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn what_cannot_be_used_is_named() {
    let directory = harness::directory("files").unwrap();
    let running = agent::start(options(directory.path(), &["127.0.0.1:1"])).await.unwrap();
    let failure = async |change: &dyn Fn(&mut agent::Options)| {
        let other = harness::directory("files").unwrap();
        let mut options = options(other.path(), &["127.0.0.1:1"]);
        change(&mut options);
        let error = agent::start(options).await.err().expect("this cannot start");
        assert!(error.is_misuse(), "{error}");
        proffer_client::exit::chain(&error)
    };
    let path = directory.path();
    assert!(failure(&|options| options.dir = path.to_owned()).await.starts_with("another agent runs in"));
    assert!(failure(&|options| options.dir = "/dev/null/agent".into()).await.contains("/dev/null/agent"));
    assert!(failure(&|options| options.resources = Some("cpus:x".to_owned())).await.starts_with("--resources: "));
    assert!(failure(&|options| options.attributes = "rack".to_owned()).await.starts_with("--attributes: "));
    let taken = running.address;
    assert!(failure(&|options| options.listen = taken).await.contains("taken"));
    assert!(failure(&|options| options.gc_disk_headroom = 2.0).await.starts_with("--gc-disk-headroom: "));
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_custom_executor_has_the_memory_of_itself_and_its_tasks() {
    harness::require!(Cgroups);
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let options = Options { isolation: agent::Isolation::Cgroups, ..options(directory.path(), &[&master.address]) };
    let running = agent::start(options).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    let line =
        "dd if=/dev/zero of=/dev/null bs=50M count=1 && echo fits && exec dd if=/dev/zero of=/dev/null bs=99M count=1";
    link.send(1, launch_sized(line, "cpus:0.1;mem:32", &["a"])).await;
    let agent_message::Message::Updates(updates) = link.receive().await else { panic!("no updates") };
    let status = updates.updates[0].status.clone().unwrap();
    assert_eq!(status.reason(), proffer_proto::v1::Reason::ContainerLimitationMemory, "{}", status.message);
    assert!(status.message.ends_with("it used more than its 64 MiB of memory"), "{}", status.message);
    assert_eq!(fs::read_to_string(directory.path().join("executors/f/mine/stdout")).unwrap(), "fits\n");
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn the_limits_of_a_custom_executor_follow_its_tasks() {
    harness::require!(Cgroups);
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    let line = "cat /proc/self/cgroup; tail /dev/zero; exec sleep 1000";
    let read =
        |name: &str| fs::read_to_string(directory.path().join("executors/f/mine").join(name)).unwrap_or_default();
    link.send(1, launch_sized(line, "cpus:0.1;mem:16", &["a"])).await;
    until_true("the kill is noted", || read("stderr").contains("oom-kill")).await;
    let groups = read("stdout");
    let path = groups.lines().filter(|line| line.contains("/proffer/executor-")).find_map(|line| line.split_once(":/"));
    let cgroup = proffer_os::memory::tree().join(path.unwrap().1);
    let has_limit = |mib: u64| {
        let limit = fs::read_to_string(cgroup.join("memory.max"));
        limit.or_else(|_| fs::read_to_string(cgroup.join("memory.limit_in_bytes"))).unwrap()
            == format!("{}\n", mib << 20)
    };
    assert!(has_limit(32));
    link.send(1, launch_sized(line, "cpus:0.1;mem:16", &["b"])).await;
    until_true("the limit rises", || has_limit(48)).await;
    link.send(
        1,
        Message::Kill(AgentKill {
            framework_id: "f".to_owned(),
            task_ids: vec!["b".to_owned()],
            ..AgentKill::default()
        }),
    )
    .await;
    until_true("the limit falls", || has_limit(32)).await;
    let pid = pids(&directory.path().join("run"))[0];
    kill(Pid::from_raw(pid), Signal::SIGKILL).unwrap();
    until_true("the cgroup is removed", || !cgroup.exists()).await;
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_custom_executor_runs_in_its_sandbox_and_its_end_is_reported() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    link.send(1, launch_custom("echo it is $PROFFER_EXECUTOR_ID in $PWD; exit 3", &["a"])).await;
    let agent_message::Message::Updates(updates) = link.receive().await else { panic!("no updates") };
    let status = updates.updates[0].status.clone().unwrap();
    assert_eq!((status.state(), &*status.message), (TaskState::TaskFailed, "the executor ended: exited with 3"));
    let agent_message::Message::ExecutorExited(exited) = link.receive().await else { panic!("its end is not told") };
    assert_eq!((&*exited.executor_id, &*exited.message), ("mine", "exited with 3"));
    let sandbox = directory.path().canonicalize().unwrap().join("executors/f/mine");
    let output = fs::read_to_string(sandbox.join("stdout")).unwrap();
    assert_eq!(output, format!("it is mine in {}\n", sandbox.display()));
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_task_shows_the_output_of_the_custom_executor_that_had_it() {
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    for task in ["a", "b"] {
        let line = format!("echo one; echo {task} >/dev/stdout; /dev/null");
        link.send(1, launch_custom(&line, &[task])).await;
        let agent_message::Message::Updates(updates) = link.receive().await else { panic!("no updates") };
        let message = updates.updates[0].status.clone().unwrap().message;
        assert!(message.contains("/dev/null\" as the user "), "{message}");
        assert!(matches!(link.receive().await, agent_message::Message::ExecutorExited(_)));
    }
    for task in ["a", "b"] {
        let request = FileRequest {
            framework_id: "f".to_owned(),
            task_id: task.to_owned(),
            path: "stdout".to_owned(),
            action: FileAction::Follow.into(),
            whole_output: true,
            ..FileRequest::default()
        };
        link.send(1, Message::OpenData(OpenData { token: task.to_owned(), session: false, request: Some(request) }))
            .await;
        assert!(matches!(master.data().await, Data::Header(_)));
        let read = master.data().await;
        assert!(matches!(&read, Data::Chunk(chunk) if chunk.bytes == format!("one\n{task}\n")), "{read:?}");
        assert_eq!(master.data().await, Data::Complete(true));
    }
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn an_executor_that_cannot_be_started_fails_its_tasks() {
    let directory = harness::directory("files").unwrap();
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    fs::write(directory.path().join("executors/f"), "a file where a directory should be").unwrap();
    link.send(1, launch_custom("true", &["a"])).await;
    let agent_message::Message::Updates(updates) = link.receive().await else { panic!("no updates") };
    let status = updates.updates[0].status.clone().unwrap();
    assert_eq!(status.state(), TaskState::TaskFailed);
    assert!(status.message.starts_with("the executor ended: it cannot be started: "), "{}", status.message);
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn the_built_in_executor_is_served_in_plain_frames_too() {
    use proffer_proto::v1::{ExecutorCall, ExecutorEvent, ExecutorSubscribe, executor_call::Call};
    let directory = harness::directory("files").unwrap();
    let _cleanup = KillExecutorsOnDrop::of(directory.path());
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(directory.path(), None).await;
    let subscribe = async |token: &str| {
        let socket = framed::socket_beside(Path::new(&environment["PROFFER_AGENT_SOCKET"]));
        let stream = tokio::net::UnixStream::connect(socket).await.unwrap();
        let (reader, writer) = proffer_client::unix_stream::split(stream).unwrap();
        let framework_id = "f".to_owned();
        let executor_id = "built-in".to_owned();
        let token = token.to_owned();
        let subscribe = ExecutorSubscribe { framework_id, executor_id, token, ..ExecutorSubscribe::default() };
        let call = futures::stream::iter([Ok(ExecutorCall { call: Some(Call::Subscribe(subscribe)) })]);
        tokio::spawn(framed::send(writer, futures::StreamExt::chain(call, futures::stream::pending())));
        let mut events = framed::Receiver::new(reader, 1 << 20);
        within("an answer", events.message::<ExecutorEvent>()).await
    };
    assert_eq!(subscribe("earlier").await.unwrap_err().code(), tonic::Code::FailedPrecondition);
    let answer = subscribe(&environment["PROFFER_EXECUTOR_TOKEN"]).await.unwrap().unwrap();
    assert!(matches!(answer.event, Some(Event::Subscribed(_))));
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_deep_work_directory_gets_a_short_socket() {
    let directory = harness::directory("files").unwrap();
    let deep = directory.path().join("x".repeat(100));
    let _cleanup = KillExecutorsOnDrop::of(&deep);
    let mut master = Master::start().await;
    let running = agent::start(options(&deep, &[&master.address])).await.unwrap();
    let (link, _) = master.admit(1).await;
    link.send(1, launch(&["a"])).await;
    let environment = Executor::environment(&deep, None).await;
    assert!(environment["PROFFER_AGENT_SOCKET"].starts_with("/tmp/proffer-"));
    let mut executor = Executor::attach(&environment, &[]).await;
    assert!(matches!(executor.receive().await, Ok(Event::Subscribed(_))));
    running.stop().await;
    assert!(!fs::exists(&environment["PROFFER_AGENT_SOCKET"]).unwrap(), "nothing is left outside of its directory");
}

#[harness::test(multi_thread)]
async fn executors_of_other_users_reach_an_agent_that_was_started_again() {
    use std::os::unix::fs::PermissionsExt;
    let directory = harness::directory("files").unwrap();
    for path in [directory.path().join("agent"), directory.path().join("x".repeat(100))] {
        let mut before = None;
        for _ in 0..2 {
            let _cleanup = KillExecutorsOnDrop::of(&path);
            let mut master = Master::start().await;
            let running = agent::start(options(&path, &[&master.address])).await.unwrap();
            let (link, _) = master.admit(1).await;
            link.send(1, launch(&["a"])).await;
            let environment = Executor::environment(&path, before.as_deref()).await;
            let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
            let socket = Path::new(&environment["PROFFER_AGENT_SOCKET"]);
            let open = if nix::unistd::geteuid().is_root() { 0o666 } else { 0o600 };
            assert_eq!((mode(socket), mode(socket.parent().unwrap())), (open, 0o711));
            before = environment.get("PROFFER_EXECUTOR_TOKEN").cloned();
            running.stop().await;
        }
    }
}

#[harness::test(multi_thread)]
async fn what_a_custom_executor_leaves_behind_ends_with_it() {
    let directory = harness::directory("files").unwrap();
    let left = directory.path().join("left");
    let away = directory.path().join("away");
    let mut master = Master::start().await;
    let running = agent::start(options(directory.path(), &[&master.address])).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    // One stays in its group, another leaves it.
    let stays = format!("sleep 1000 & echo $! > {}", left.display());
    let leaves = format!("setsid sh -c 'echo $$ > {}; exec sleep 1000' &", away.display());
    let line = format!("{stays}; {leaves} while ! test -s {}; do sleep 0.01; done; exit 3", away.display());
    link.send(1, launch_custom(&line, &["a"])).await;
    assert_eq!(link.updates().await, ["a#1 TASK_FAILED"]);
    for noted in [left, away] {
        let pid = fs::read_to_string(&noted).unwrap().trim().parse().unwrap();
        let what = format!("the process that {} names has ended", noted.display());
        until_true(&what, || Stat::of(pid).is_none_or(|stat| stat.ended)).await;
    }
    running.stop().await;
}

#[harness::test(multi_thread)]
async fn a_custom_executor_that_is_killed_while_it_is_fetched_does_not_start() {
    let directory = harness::directory("files").unwrap();
    let started = directory.path().join("started");
    let (silent, address) = proffer_server::listen::tcp(([127, 0, 0, 1], 0).into(), false).await.unwrap();
    let mut master = Master::start().await;
    let mut options = options(directory.path(), &[&master.address]);
    options.executor_registration_timeout = std::time::Duration::ZERO;
    let running = agent::start(options).await.unwrap();
    let (mut link, _) = master.admit(1).await;
    let line = format!("touch {}", started.display());
    link.send(1, launch_fetched(&line, &format!("http://{address}/never"), &["a"])).await;
    assert_eq!(link.updates().await, ["a#1 TASK_FAILED"]);
    let agent_message::Message::ExecutorExited(exited) = link.receive().await else { panic!("its end is not told") };
    assert_eq!(exited.message, "it cannot be started: it was stopped before it started");
    drop(silent);
    let run: Vec<_> = fs::read_dir(directory.path().join("run/f/mine")).unwrap().collect();
    assert!(run.is_empty() && !started.exists(), "{run:?}");
    running.stop().await;
}

/// A small disk that only this thread and those that it starts see.
struct Disk<'a>(&'a Path);

impl<'a> Disk<'a> {
    fn mount(path: &'a Path) -> Self {
        let nothing = None::<&str>;
        unshare(CloneFlags::CLONE_NEWNS).unwrap();
        mount(nothing, "/", nothing, MsFlags::MS_PRIVATE | MsFlags::MS_REC, nothing).unwrap();
        mount(Some("tmpfs"), path, Some("tmpfs"), MsFlags::empty(), Some("size=4m")).unwrap();
        Self(path)
    }
}

impl Drop for Disk<'_> {
    fn drop(&mut self) {
        let _ = umount2(self.0, MntFlags::MNT_DETACH);
    }
}

#[harness::test]
fn an_agent_whose_disk_was_full_when_its_machine_started_makes_room_and_begins() {
    harness::require!(Mounts);
    let directory = harness::directory("files").unwrap();
    let disk = Disk::mount(directory.path());
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let options = options(disk.0, &["127.0.0.1:1"]);
        agent::start(options.clone()).await.unwrap().stop().await;
        // What was written before the machine was started anew.
        let journal = disk.0.join("journal");
        fs::remove_dir_all(&journal).unwrap();
        let (mut written, _) = Journal::open(&journal, "another boot").unwrap();
        let identified = Fact::Identified { agent: "agent-1".parse().unwrap(), cluster: "cluster-1".parse().unwrap() };
        written.add(&identified).unwrap();
        written.flush().unwrap();
        drop(written);
        fs::remove_file(journal.join("room")).unwrap();
        let sandbox = disk.0.join("sandboxes/f/glutton");
        fs::create_dir_all(&sandbox).unwrap();
        let filled = fs::write(sandbox.join("big"), vec![b'x'; 8 << 20]);
        assert_eq!(filled.unwrap_err().kind(), std::io::ErrorKind::StorageFull);

        let running = agent::start(options).await.unwrap();
        until_true("the journal has a new file", || journal.join("0000000000000002.log").exists()).await;
        assert!(!sandbox.exists(), "it made the room");
        running.stop().await;
    });
}

/// The options of an agent that is to join through a master that never answers.
fn joining(directory: &Path, silent: &tokio::net::TcpListener) -> Options {
    let mut options = options(directory, &[&silent.local_addr().unwrap().to_string()]);
    let fingerprints = vec!["a".repeat(32)];
    let secret = "b".repeat(48);
    options.membership.join = Some(access::token::Token { kind: access::Kind::Agent, fingerprints, secret });
    options
}

#[harness::test(multi_thread)]
async fn an_agent_that_waits_for_its_first_certificate_can_be_stopped() {
    let directory = harness::directory("files").unwrap();
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let stop = CancellationToken::new();
    let agent = tokio::spawn(agent::run(joining(directory.path(), &silent), stop.clone()));
    let _connection = within("its request", silent.accept()).await.unwrap();
    stop.cancel();
    within("its end", agent).await.unwrap().unwrap();
}

#[harness::test(multi_thread)]
async fn an_agent_with_executors_starts_before_it_has_a_certificate() {
    let directory = harness::directory("files").unwrap();
    fs::create_dir_all(directory.path().join("run/f/built-in")).unwrap();
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    within("its start", agent::start(joining(directory.path(), &silent))).await.unwrap().stop().await;
}
