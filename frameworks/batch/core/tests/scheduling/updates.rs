//! Changes of time limits and resources, by people and by retries, and suspensions.

use crate::{preemption::apply, world::World};
use batch_api::{
    JobId,
    listing::{Selection, State},
    policy::UtcTime,
};
use batch_core::{Answer, Caller, Command, Refused, UnixUser};
use proto_types::{ResourceName, TaskState, status::Reason};
use serde_json::{Value, json};

fn cluster() -> World {
    World::new(&[("a", "cpus:4;mem:3000;gpus:2;ports:[1-9]")])
}

fn submit(world: &mut World, mut spec: Value) -> JobId {
    spec["script"] = "#!/bin/sh".into();
    spec["retry_delay_seconds"] = 1.into();
    world.submit("ann", &spec.to_string())
}

fn update_as(world: &mut World, is_operator: bool, job: JobId, settings: Value) -> Result<Answer, Refused> {
    let caller = Caller::Local(UnixUser { name: "ann".to_owned(), uid: 1000, is_operator });
    let command = Box::new(Command::Update { job, update: serde_json::from_value(settings).unwrap() });
    world.ask(Command::As { caller, command })
}

fn update(world: &mut World, job: JobId, settings: Value) -> Result<Answer, Refused> {
    update_as(world, true, job, settings)
}

/// Checks that a job runs out of time after so many more seconds, and no sooner.
#[track_caller]
fn assert_times_out_in(world: &mut World, job: JobId, seconds: u64) {
    world.pass(seconds - 1);
    assert_eq!(world.outcome(job), "");
    world.pass(1);
    assert_eq!(world.outcome(job), "TIMEOUT");
}

#[test]
fn a_running_job_gets_more_time_although_the_message_is_lost() {
    let mut world = cluster();
    let job = submit(&mut world, json!({"time_limit_seconds": 60}));
    update(&mut world, job, json!({"time_limit_seconds": 100})).unwrap();
    update(&mut world, job, json!({"add_seconds": 20})).unwrap();
    world.crash();
    world.settle();
    world.controls.clear();
    assert_times_out_in(&mut world, job, 120);
}

#[test]
fn owners_may_shorten_a_running_job_but_neither_extend_nor_suspend_it() {
    let mut world = cluster();
    let job = submit(&mut world, json!({"time_limit_seconds": 60}));
    for settings in [json!({"add_seconds": 1}), json!({"time_limit_seconds": 0}), json!({"suspended": true})] {
        assert!(matches!(update_as(&mut world, false, job, settings), Err(Refused::Forbidden(_))));
    }
    assert!(matches!(update(&mut world, job, json!({"add_seconds": -60})), Err(Refused::Conflict(_))));
    update_as(&mut world, false, job, json!({"add_seconds": -50})).unwrap();
    assert_times_out_in(&mut world, job, 10);
}

#[test]
fn the_time_limit_waits_while_a_job_is_suspended() {
    let mut world = cluster();
    let job = submit(&mut world, json!({"time_limit_seconds": 60}));
    assert_eq!(update(&mut world, job, json!({"suspended": false})).unwrap_err().to_string(), "Job is not suspended");
    world.pass(20);
    update(&mut world, job, json!({"suspended": true})).unwrap();
    world.crash();
    world.pass(100);
    assert_eq!(world.job(job).elements[&0].state(), "SUSPENDED");
    update(&mut world, job, json!({"suspended": false})).unwrap();
    assert_times_out_in(&mut world, job, 40);
}

#[test]
fn single_elements_can_be_suspended() {
    let mut world = cluster();
    let job = submit(&mut world, json!({"array": "0-2", "slurm": {}}));
    update(&mut world, job, json!({"suspended": true, "elements": "0"})).unwrap();
    let number = JobId(world.job(job).number(1));
    update(&mut world, number, json!({"suspended": true})).unwrap();
    let states: Vec<&str> = world.job(job).elements.values().map(|element| element.state()).collect();
    assert_eq!(states, ["SUSPENDED", "SUSPENDED", "RUNNING"]);
}

#[test]
fn a_waiting_job_starts_with_its_new_resources() {
    let mut world = cluster();
    let job = submit(&mut world, json!({"cpus": 9, "mem": 0, "slurm": {"memory": "share"}}));
    let resources = json!({"tasks": 2, "cpus": 4, "mem_per_node": 700, "gpus_per_node": 1});
    update_as(&mut world, false, job, json!({"resources": resources})).unwrap();
    let started = world.job(job);
    let rank = &started.elements[&0].ranks[0];
    assert_eq!([rank.slots, rank.cpus, rank.mem, rank.gpus], [2, 4, 700, 1]);
    let variables = ["SLURM_NTASKS", "SLURM_CPUS_PER_TASK", "SLURM_MEM_PER_NODE"];
    assert_eq!(variables.map(|name| started.spec.environment[name].as_str()), ["2", "2", "700"]);
}

#[test]
fn a_waiting_job_moves_only_where_the_policy_admits_it() {
    let mut world = cluster();
    let partitions = json!({"down": {"agents": "ALL", "state": "down"}, "short": {"agents": "ALL", "max_time": "60s"}});
    apply(&mut world, json!({"partitions": partitions}));
    let job = submit(&mut world, json!({"partition": "down", "time_limit_seconds": 100}));
    for partition in ["unknown", "short"] {
        assert!(update(&mut world, job, json!({"labels": {"partition": partition}})).is_err(), "{partition}");
    }
    update(&mut world, job, json!({"labels": {"partition": "short"}, "time_limit_seconds": 60})).unwrap();
    assert_eq!(world.running(), ["1.1.0"]);
    let refusal = update(&mut world, job, json!({"labels": {"partition": "down"}})).unwrap_err();
    assert_eq!(refusal.to_string(), "Job is no longer pending execution");
}

/// The MiB of each attempt of a job that always runs out of memory.
fn memory_of_attempts(spec: Value) -> Vec<u64> {
    let mut world = cluster();
    let job = submit(&mut world, spec);
    let mut amounts = Vec::new();
    while let Some(task) = world.running().first().map(ToString::to_string) {
        amounts.push(world.tasks[task.as_str()].info.resources.scalar(&ResourceName::Mem).milli() / 1000);
        world.end(&task, TaskState::Failed, Some(Reason::ContainerLimitationMemory));
        world.settle();
        world.crash();
        world.pass(20);
    }
    assert_eq!(world.outcome(job), "OUT_OF_MEMORY");
    amounts
}

#[test]
fn memory_grows_up_to_the_retries_the_limit_or_the_largest_agent() {
    let twice = json!({"factor": 2});
    assert_eq!(memory_of_attempts(json!({"mem": 100, "retry_mem": twice})), [100, 200, 400, 800]);
    assert_eq!(memory_of_attempts(json!({"mem": 100, "retry_mem": twice, "retries": 1})), [100, 200]);
    assert_eq!(memory_of_attempts(json!({"mem": 100, "retry_mem": {"factor": 2, "max": 300}})), [100, 200, 300]);
    let of_slurm = |memory: Value| json!({"mem": 0, "tasks": 2, "slurm": {"memory": memory}, "retry_mem": twice});
    assert_eq!(memory_of_attempts(of_slurm(json!({"per_node": 1000}))), [1000, 2000, 3000]);
    assert_eq!(memory_of_attempts(of_slurm("share".into())), [1500, 3000]);
}

#[test]
fn time_grows_up_to_the_policys_maximum_and_only_for_the_element_that_needs_it() {
    let mut world = cluster();
    apply(&mut world, json!({"per_user": {"max_time": "30s"}}));
    let job = submit(&mut world, json!({"array": "0-1%1", "time_limit_seconds": 10, "retry_time": {"factor": 2}}));
    world.pass(11);
    world.end("1_1.1.0", TaskState::Failed, None);
    world.pass(100);
    let limit = |(id, task): (&proto_types::TaskId, &crate::world::Task)| {
        format!("{id} {}", task.info.max_completion_time.unwrap().as_secs())
    };
    let limits: Vec<String> = world.tasks.iter().map(limit).collect();
    assert_eq!(limits, ["1_0.1.0 10", "1_0.2.0 20", "1_0.3.0 30", "1_1.1.0 10"]);
    assert_eq!((world.job(job).tally.timed_out, world.job(job).tally.failed), (1, 1));
}

#[test]
fn memory_grows_to_a_large_agent_that_has_been_idle_unless_a_reservation_excludes_it() {
    for (reservation, running) in [("", vec!["1.2.0"]), ("course", vec![])] {
        let mut world = World::new(&[("a", "cpus:1;mem:1000;ports:[1-9]"), ("b", "cpus:4;mem:8000;ports:[1-9]")]);
        if !reservation.is_empty() {
            let [start, end] = [0, 900_000].map(|after| UtcTime(world.now.wall.0 + after).to_string());
            let course = json!({"start": start, "end": end, "agents": "a", "users": ["ann"]});
            apply(&mut world, json!({"reservations": {"course": course}}));
        }
        let job = submit(&mut world, json!({"mem": 1000, "retry_mem": {"factor": 2}, "reservation": reservation}));
        assert_eq!(world.tasks["1.1.0"].agent, "a");
        world.pass(200);
        world.end("1.1.0", TaskState::Failed, Some(Reason::ContainerLimitationMemory));
        world.pass(20);
        assert_eq!(world.job(job).is_over(), running.is_empty());
        assert_eq!(world.running(), running);
    }
}

/// Two elements of five run in the partition `old`, for the account `art`.
fn started_array() -> (World, JobId) {
    let mut world = World::new(&[("a", "cpus:2;mem:3000"), ("b", "cpus:2;mem:3000")]);
    let partitions = json!({"old": {"agents": "a", "default": true}, "new": {"agents": "b", "max_time": "00:10:00"}});
    let account = json!({"users": ["ann"], "limits": {"running_jobs": 2}});
    apply(&mut world, json!({"partitions": partitions, "accounts": {"art": account, "zoo": account}}));
    let job = submit(&mut world, json!({"array": "1-5", "time_limit_seconds": 60}));
    (world, job)
}

fn running_in(world: &World, partition: &str) -> usize {
    let labels = [("partition".to_owned(), [partition.to_owned()].into())].into();
    let selection = Selection { labels, states: Some(vec![State::Running]), ..Selection::default() };
    world.view().list(&Caller::Unknown, &selection, &[], world.now).unwrap().rows.len()
}

#[test]
fn the_waiting_elements_of_an_array_move_and_the_started_ones_keep_their_account() {
    let (mut world, job) = started_array();
    update_as(&mut world, false, job, json!({"labels": {"partition": "new", "account": "zoo"}})).unwrap();
    world.crash();
    world.pass(10);
    assert_eq!([running_in(&world, "old"), running_in(&world, "new")], [2, 2]);
    (0..2).for_each(|_| world.finish_all());
    let rows = world.view().share_rows(&Caller::Unknown, world.now);
    let used =
        rows.iter().filter(|row| row.user.is_empty()).map(|row| (row.used_cpu_seconds.round(), row.running_cpus));
    assert_eq!((world.outcome(job), Vec::from_iter(used)), ("COMPLETED", vec![(20.0, 0.0); 2]));
}

#[test]
fn an_owner_extends_only_the_waiting_elements_and_within_the_maximum() {
    let (mut world, job) = started_array();
    let too_long = json!({"time_limit_seconds": 601, "labels": {"partition": "new"}});
    assert!(update_as(&mut world, false, job, too_long).unwrap_err().to_string().contains("allows 00:10:00"));
    update_as(&mut world, false, job, json!({"time_limit_seconds": 100})).unwrap();
    let timeouts = |world: &World| world.job(job).elements.values().filter(|one| one.state() == "TIMEOUT").count();
    world.pass(60);
    assert_eq!(timeouts(&world), 2);
    update_as(&mut world, false, job, json!({"time_limit_seconds": 150})).unwrap();
    update(&mut world, job, json!({"time_limit_seconds": 200})).unwrap();
    world.pass(199);
    assert_eq!(timeouts(&world), 2);
    world.pass(1);
    assert_eq!(timeouts(&world), 4);
}

#[test]
fn a_retry_prefers_another_agent() {
    let mut world = World::new(&[("a", "cpus:1;mem:3000"), ("b", "cpus:2;mem:3000")]);
    submit(&mut world, json!({"retries": 2}));
    for agent in ["a", "b", "a"] {
        let task = world.running()[0].to_owned();
        assert!(world.tasks.iter().any(|(id, one)| id.as_str() == task && one.agent == agent), "{task} on {agent}");
        world.end(&task, TaskState::Failed, None);
        world.pass(5);
    }
}

#[test]
fn running_elements_do_not_get_the_time_limit_of_their_array_s_new_partition() {
    let (mut world, job) = started_array();
    update(&mut world, job, json!({"time_limit_seconds": 0})).unwrap();
    update_as(&mut world, false, job, json!({"labels": {"partition": "new"}})).unwrap();
    let job = world.job(job);
    assert_eq!((job.spec.time_limit_seconds, job.elements[&1].time_limit_seconds(&job.spec)), (Some(600), None));
}
