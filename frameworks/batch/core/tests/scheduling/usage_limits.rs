//! The policy's limits and licences hold jobs, and say so.

use crate::world::World;
use batch_api::{
    JobId,
    listing::{Selection, Target},
    policy::PolicyChange,
};
use batch_core::{Caller, Cluster, Command, ProblemChecker};
use proto_types::{AgentInfo, TaskState};
use serde_json::{Value, json};
use std::sync::Arc;

pub(crate) fn apply(world: &mut World, policy: Value) {
    let change = PolicyChange { policy: serde_json::from_value(policy).unwrap(), ..PolicyChange::default() };
    world.ask(Command::ApplyPolicy(Box::new(change))).unwrap();
}

fn spec(mut fields: Value) -> Value {
    fields["command"] = json!(["x"]);
    fields["mem"] = json!(1);
    fields
}

pub(crate) fn submit(world: &mut World, user: &str, fields: Value) -> JobId {
    world.submit(user, &spec(fields).to_string())
}

/// Why a submission is refused.
pub(crate) fn refusal(world: &mut World, user: &str, fields: Value) -> String {
    let spec = serde_json::from_value(spec(fields)).unwrap();
    world.ask(Command::Submit { user: user.to_owned(), spec }).unwrap_err().to_string()
}

/// The reason and the explanation in a job's last row.
pub(crate) fn reason(world: &World, job: JobId) -> (String, String) {
    let jobs = vec![Target { number: job, elements: None }];
    let agents: Vec<&AgentInfo> = world.agents().map(|(info, _)| &**info).collect();
    let selection = Selection { jobs, details: true, ..Selection::default() };
    let row = world.view().list(&Caller::Unknown, &selection, &agents, world.now).unwrap().rows.pop().unwrap();
    (row.reason.text(), row.details.unwrap().explanation)
}

pub(crate) fn runs(world: &World, job: JobId) -> u32 {
    world.job(job).counts().active
}

/// Ends one running element of a job.
pub(crate) fn finish(world: &mut World, job: JobId) {
    let job = world.job(job);
    let (index, _) = job.elements.iter().find(|(_, element)| element.is_active()).unwrap();
    for task in job.run(*index).unwrap().tasks {
        world.end(&task.id, TaskState::Finished, None);
    }
    world.settle();
}

fn large() -> World {
    World::new(&[("a", "cpus:16;mem:4000;gpus:8")])
}

#[test]
fn each_limit_holds_a_job_until_another_ends_and_names_itself() {
    let account = |lab: Value| json!({"accounts": {"all": lab, "lab": {"parent": "all", "users": ["ann"]}}});
    let partition =
        |table: &str, limits: Value| json!({"partitions": {"p": {"agents": "ALL", "default": true, table: limits}}});
    let cases = [
        (
            json!({"per_user": {"running_jobs": 1}}),
            "AssocMaxJobsLimit",
            "the user ann is limited to 1 running job: 1 running",
        ),
        (
            json!({"per_user": {"cpus": 9}, "users": {"ann": {"limits": {"cpus": 3}}}}),
            "AssocGrpCpuLimit",
            "the user ann is limited to 3 cpus: 2 in use, and the job needs 2",
        ),
        (
            account(json!({"limits": {"running_jobs": 1}})),
            "AssocGrpJobsLimit",
            "the account all is limited to 1 running job",
        ),
        (
            account(json!({"per_user": {"gpus": 1}})),
            "AssocGrpGRES",
            "ann in the account all is limited to 1 GPU: 1 in use",
        ),
        (
            account(json!({"limits": {"mem": 1}})),
            "AssocGrpMemLimit",
            "the account all is limited to 1 MiB of memory: 1 MiB in use, and the job needs 1 MiB",
        ),
        (partition("per_user", json!({"mem": 1})), "QOSMaxMemoryPerUser", "ann in the partition p is limited to 1 MiB"),
        (partition("limits", json!({"cpus": 2})), "QOSGrpCpuLimit", "the partition p is limited to 2 cpus"),
        (partition("per_user", json!({"running_jobs": 1})), "QOSMaxJobsPerUserLimit", "ann in the partition p is"),
        (json!({"qos": {"normal": {"per_user": {"cpus": 3}}}}), "QOSMaxCpuPerUserLimit", "ann in the QOS normal is"),
        (
            json!({"licenses": {"cad": 3}}),
            "Licenses",
            "the cluster has 3 licences of cad: 2 in use, and the job needs 2",
        ),
    ];
    for (policy, code, text) in cases {
        let mut world = large();
        apply(&mut world, policy);
        let [first, second] =
            [0; 2].map(|_| submit(&mut world, "ann", json!({"cpus": 2, "gpus": 1, "licenses": {"cad": 2}})));
        for _ in 0..2 {
            let found = reason(&world, second);
            assert!(found.0 == code && found.1.starts_with(text), "{found:?} instead of {code}: {text}");
            assert_eq!((runs(&world, first), runs(&world, second)), (1, 0));
            world.crash();
            world.settle();
        }
        finish(&mut world, first);
        assert_eq!(runs(&world, second), 1, "{code}");
    }
}

#[test]
fn held_jobs_need_no_offers_and_hold_nobody_back() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    apply(&mut world, json!({"per_user": {"running_jobs": 1}}));
    submit(&mut world, "ann", json!({}));
    let offered = world.offered;
    let held = submit(&mut world, "ann", json!({"cpus": 4, "priority": 9}));
    submit(&mut world, "ann", json!({"array": "1-50"}));
    world.pass(130);
    assert_eq!((world.offered, world.suppressed), (offered, true));
    let other = submit(&mut world, "ben", json!({"cpus": 3}));
    assert_eq!((runs(&world, other), reason(&world, held).0.as_str()), (1, "AssocMaxJobsLimit"));
}

#[test]
fn a_job_loses_the_backfill_reservation_when_a_limit_holds_it() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    apply(&mut world, json!({"per_user": {"running_jobs": 1}}));
    submit(&mut world, "ben", json!({"time_limit_seconds": 100}));
    let wide = submit(&mut world, "ann", json!({"cpus": 4}));
    assert!(world.view().expected(wide).is_some());
    submit(&mut world, "ann", json!({"time_limit_seconds": 50}));
    let long = submit(&mut world, "cat", json!({}));
    world.pass(2);
    assert_eq!((world.view().expected(wide), runs(&world, long)), (None, 1));
}

#[test]
fn a_chain_of_successors_counts_once_until_its_last_element_ends() {
    let mut world = large();
    apply(&mut world, json!({"per_user": {"running_jobs": 2}, "licenses": {"cad": 5}}));
    let job = submit(&mut world, "ann", json!({"array": "1-300", "licenses": {"cad": 1}}));
    let mut most_waiting = 0;
    let mut steps = 0;
    while let Some(first) = world.running().first().map(|id| (*id).to_owned()) {
        assert!(world.running().len() <= 2, "{:?}", world.running());
        most_waiting = most_waiting.max(world.waiting().len());
        world.end(&first, TaskState::Finished, None);
        steps += 1;
        match steps {
            100 => world.crash(),
            150 => apply(&mut world, json!({"licenses": {"cad": 2}})),
            _ => {}
        }
        world.settle();
    }
    assert!(most_waiting > 10);
    assert_eq!((world.outcome(job), steps), ("COMPLETED", 300));
    let both = submit(&mut world, "ann", json!({"licenses": {"cad": 2}}));
    assert_eq!(runs(&world, both), 1, "everything was given back");
}

#[test]
fn small_jobs_pass_a_large_one_only_for_ten_minutes() {
    let mut world = large();
    apply(&mut world, json!({"per_user": {"cpus": 4}}));
    let early = submit(&mut world, "ann", json!({}));
    let wide = submit(&mut world, "ann", json!({"cpus": 4}));
    let small = submit(&mut world, "ann", json!({"array": "1-100"}));
    finish(&mut world, early);
    assert_eq!(runs(&world, small), 4);
    world.pass(600);
    finish(&mut world, small);
    assert!(reason(&world, small).1.ends_with(&format!("kept for job {wide}, which has waited long")));
    assert!(world.suppressed);
    (0..3).for_each(|_| finish(&mut world, small));
    assert_eq!((runs(&world, wide), runs(&world, small)), (1, 0));
}

#[test]
fn what_is_kept_for_a_job_is_free_again_when_it_is_cancelled() {
    let mut world = large();
    apply(&mut world, json!({"per_user": {"cpus": 4}}));
    let early = submit(&mut world, "ann", json!({"array": "1-4"}));
    let wide = submit(&mut world, "ann", json!({"cpus": 4}));
    let small = submit(&mut world, "ann", json!({}));
    world.pass(600);
    finish(&mut world, early);
    assert_eq!(runs(&world, small), 0);
    world.ask(Command::Cancel { job: wide, elements: None }).unwrap();
    assert_eq!(runs(&world, small), 1);
}

#[test]
fn a_job_that_waits_long_for_room_keeps_its_part_of_the_limits() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000"), ("b", "cpus:1;mem:4000")]);
    apply(&mut world, json!({"per_user": {"running_jobs": 1}}));
    let other = submit(&mut world, "ben", json!({"cpus": 4}));
    let wide = submit(&mut world, "ann", json!({"cpus": 4}));
    world.pass(661);
    let small = submit(&mut world, "ann", json!({}));
    assert_eq!(runs(&world, small), 0);
    finish(&mut world, other);
    assert_eq!(runs(&world, wide), 1);
    finish(&mut world, wide);
    assert_eq!(runs(&world, small), 1);
}

#[test]
fn an_exclusive_job_counts_with_its_whole_agent() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000"), ("b", "cpus:4;mem:4000")]);
    apply(&mut world, json!({"per_user": {"cpus": 6}}));
    let [first, second] = [0; 2].map(|_| submit(&mut world, "ann", json!({"exclusive": true})));
    assert_eq!(reason(&world, second).1, "the user ann is limited to 6 cpus: 4 in use, and the job needs 4");
    let offered = world.offered;
    world.pass(50);
    assert_eq!(world.offered, offered);
    finish(&mut world, first);
    assert_eq!(runs(&world, second), 1);
}

#[test]
fn too_many_waiting_elements_are_refused() {
    let mut world = World::new(&[("a", "cpus:1;mem:4000")]);
    apply(&mut world, json!({"per_user": {"waiting_jobs": 3}}));
    let job = submit(&mut world, "ann", json!({"array": "1-3"}));
    let two_more = |world: &mut World, user: &str| {
        let spec = Box::new(serde_json::from_value(spec(json!({"array": "1-2"}))).unwrap());
        world.ask(Command::Submit { user: user.to_owned(), spec }).err().map(|refused| refused.to_string())
    };
    let refusal = "AssocMaxSubmitJobLimit: the user ann is limited to 3 waiting jobs: 2 waiting, and this would add 2";
    assert_eq!(two_more(&mut world, "ann").as_deref(), Some(refusal));
    world.crash();
    world.settle();
    assert_eq!(two_more(&mut world, "ann").as_deref(), Some(refusal));
    finish(&mut world, job);
    assert_eq!([two_more(&mut world, "ann"), two_more(&mut world, "ben")], [None, None]);
}

#[test]
fn a_new_policy_counts_what_runs_and_applies_to_what_waits() {
    let mut world = World::new(&[("a", "cpus:2;mem:4000")]);
    let array = submit(&mut world, "ann", json!({"array": "1-9"}));
    apply(&mut world, json!({"per_user": {"running_jobs": 1}}));
    finish(&mut world, array);
    assert_eq!(runs(&world, array), 1);
    apply(&mut world, json!({"per_user": {"max_time": "1h"}}));
    let why = "the user ann is limited to 01:00:00 per job, and the job needs unlimited time, so it cannot start";
    assert_eq!(reason(&world, array), ("AssocMaxWallDurationPerJobLimit".to_owned(), why.to_owned()));
    finish(&mut world, array);
    let found = ProblemChecker::default().check_pending(&world.view(), &Arc::new(Cluster::default()), world.now.wall);
    assert_eq!(found.problems[0].reason, format!("The policy holds it: {why}."));
    apply(&mut world, json!({}));
    assert_eq!(runs(&world, array), 2);
}

#[test]
fn the_runs_of_an_older_schedule_get_the_defaults_of_the_policy() {
    let mut world = large();
    let schedule = submit(&mut world, "ann", json!({"schedule": "* * * * *"}));
    let partitions = json!({"p": {"agents": "ALL", "default": true}});
    let accounts = json!({"lab": {"users": ["ann"], "limits": {"max_time": "1h"}}});
    apply(&mut world, json!({"partitions": partitions, "accounts": accounts}));
    world.pass(60);
    let run = world.job(world.job(schedule).last_run.unwrap());
    assert_eq!((run.spec.partition(), run.spec.account()), (Some("p"), Some("lab")));
    assert_eq!((run.spec.time_limit_seconds, runs(&world, run.id)), (Some(3600), 1));
}

#[test]
fn a_list_of_partitions_without_names_does_not_escape_the_limit_on_waiting_jobs() {
    let mut world = large();
    apply(&mut world, json!({"per_user": {"waiting_jobs": 2}}));
    let spec = serde_json::from_value(spec(json!({"partition": ",", "array": "1-3"}))).unwrap();
    let refusal = world.ask(Command::Submit { user: "ann".to_owned(), spec }).unwrap_err();
    assert!(matches!(refusal, batch_core::Refused::Conflict(_)), "{refusal}");
}
