//! Limits count what a job really takes, and may bound each job.

use crate::{
    usage_limits::{apply, finish, reason, refusal, runs, submit},
    world::World,
};
use batch_api::JobId;
use batch_core::Command;
use proto_types::{TaskState, status::Reason};
use serde_json::{Value, json};

const AGENT: &str = "cpus:4;mem:4000;ports:[31000-31009]";

/// Submits a job whose memory depends on its agents.
fn sbatch(world: &mut World, user: &str, memory: &str, mut spec: Value) -> JobId {
    spec["script"] = json!("#!/bin/sh");
    spec["mem"] = json!(0);
    spec["slurm"] = json!({"memory": memory});
    world.submit(user, &spec.to_string())
}

#[test]
fn a_job_that_takes_all_memory_counts_with_it_and_keeps_no_room() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT)]);
    apply(&mut world, json!({"users": {"ann": {"limits": {"mem": 2000}}}}));
    submit(&mut world, "ben", json!({"time_limit_seconds": 100}));
    let wide = sbatch(&mut world, "ann", "all", json!({"nodes": 2}));
    let exclusive = submit(&mut world, "ann", json!({"exclusive": true}));
    world.pass(5);
    let why = "the user ann is limited to 2000 MiB of memory, and the job needs 8000 MiB, so it cannot start";
    assert_eq!(reason(&world, wide), ("AssocGrpMemLimit".to_owned(), why.to_owned()));
    assert_eq!((runs(&world, exclusive), world.view().expected(wide), world.demands.len()), (0, None, 0));
    let others = [submit(&mut world, "ben", json!({"cpus": 4})), submit(&mut world, "ann", json!({}))];
    assert_eq!(others.map(|job| runs(&world, job)), [1, 1]);
}

#[test]
fn the_default_memory_counts_and_a_held_job_needs_no_offers() {
    let mut world = World::new(&[("a", AGENT)]);
    apply(&mut world, json!({"per_user": {"mem": 2500}}));
    let jobs = [0; 3].map(|_| sbatch(&mut world, "ann", "share", json!({})));
    assert_eq!((jobs.map(|job| runs(&world, job)), world.suppressed), ([1, 1, 0], true));
    world.crash();
    world.settle();
    assert!(reason(&world, jobs[2]).1.ends_with("2000 MiB in use, and the job needs 1000 MiB"));
    finish(&mut world, jobs[0]);
    assert_eq!(runs(&world, jobs[2]), 1);
}

#[test]
fn a_job_takes_the_agent_on_which_its_memory_is_within_the_limit() {
    let mut world = World::new(&[("large", "cpus:1;mem:9000;ports:[31000-31009]"), ("small", AGENT)]);
    apply(&mut world, json!({"per_user": {"max_mem": 2000}}));
    let job = sbatch(&mut world, "ann", "share", json!({}));
    assert_eq!(world.job(job).run(0).unwrap().tasks[0].host, "small");
}

#[test]
fn a_job_that_is_too_large_by_itself_is_refused() {
    let cases = [
        ("max_cpus", json!({"cpus": 2}), "AssocMaxCpuPerJobLimit: the user ann is limited to 1 cpu per job"),
        ("max_mem", json!({"tasks": 2}), "AssocMaxMemPerJob: the user ann is limited to 1 MiB of memory per job"),
        ("max_gpus", json!({"gpus": 2}), "AssocMaxGRESPerJob: the user ann is limited to 1 GPU per job"),
        ("max_nodes", json!({"nodes": 2}), "AssocMaxNodePerJobLimit: the user ann is limited to 1 agent per job"),
    ];
    for (limit, spec, expected) in cases {
        let mut world = World::new(&[("a", AGENT)]);
        apply(&mut world, json!({"per_user": {limit: 1}}));
        let said = refusal(&mut world, "ann", spec);
        assert!(said.starts_with(expected), "{said}");
        let array = submit(&mut world, "ann", json!({"array": "1-3"}));
        assert_eq!(runs(&world, array), 3);
    }
}

#[test]
fn a_job_outgrows_a_limit_neither_by_an_update_nor_by_its_placement() {
    let mut world = World::new(&[("a", AGENT), ("b", AGENT)]);
    apply(&mut world, json!({"partitions": {"p": {"agents": "ALL", "default": true, "limits": {"max_nodes": 1}}}}));
    let job = submit(&mut world, "ann", json!({"tasks": 6}));
    assert_eq!((runs(&world, job), reason(&world, job).0.as_str()), (0, "PartitionNodeLimit"));
    let update = serde_json::from_value(json!({"resources": {"nodes": 2}})).unwrap();
    assert!(world.ask(Command::Update { job, update }).is_err());
}

#[test]
fn a_retry_grows_no_further_than_the_limit() {
    let mut world = World::new(&[("a", AGENT)]);
    apply(&mut world, json!({"per_user": {"mem": 1500}}));
    world.submit("ann", r#"{"command": ["a"], "mem": 1000, "retry_mem": {"factor": 2}, "retry_delay_seconds": 0}"#);
    world.end("1.1.0", TaskState::Failed, Some(Reason::ContainerLimitationMemory));
    world.pass(2);
    assert_eq!(world.tasks["1.2.0"].info.resources.to_string(), "cpus:1;mem:1500");
}

#[test]
fn requesting_nothing_escapes_no_limit_and_no_fair_share() {
    let mut world = World::new(&[("a", AGENT)]);
    apply(&mut world, json!({"per_user": {"cpus": 2, "mem": 100}}));
    let job = submit(&mut world, "ann", json!({"cpus": 0, "array": "1-9"}));
    assert_eq!((runs(&world, job), world.view().shares(world.now)[0].running_cpus), (2, 2.0));
    let spec = serde_json::from_value(json!({"command": ["a"], "mem": 0})).unwrap();
    let refused = world.ask(Command::Submit { user: "ann".to_owned(), spec }).unwrap_err();
    assert!(refused.to_string().contains("the policy limits memory"), "{refused}");
}

#[test]
fn a_qos_can_refuse_the_jobs_that_its_limits_would_hold_for_ever() {
    let mut world = World::new(&[("a", "cpus:8;mem:8000")]);
    let qos = |denies| json!({"per_user": {"cpus": 2}, "deny_on_limit": denies});
    apply(&mut world, json!({"qos": {"strict": qos(true), "patient": qos(false)}}));
    let mut ask = |qos, cpus| {
        let spec = serde_json::from_value(json!({"script": "#!/bin/sh", "qos": qos, "cpus": cpus})).unwrap();
        world.ask(Command::Submit { user: "ann".to_owned(), spec }).map_err(|why| why.to_string())
    };
    assert!(ask("strict", 3).unwrap_err().starts_with("QOSMaxCpuPerUserLimit"));
    assert!([ask("patient", 3), ask("strict", 2), ask("strict", 2)].iter().all(Result::is_ok));
}
