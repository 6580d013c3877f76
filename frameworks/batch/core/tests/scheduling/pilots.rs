//! The number and size of pilots follow the waiting jobs.

use crate::{
    usage_limits::{apply, runs, submit},
    world::World,
};
use batch_api::{
    listing::Amounts,
    pilots::{EmptyPilot, PilotPlan, PilotRequest},
};
use batch_core::{Caller, Cluster};
use serde_json::json;

const fn size(cpus: u64, mem: u64, gpus: u64) -> Amounts {
    Amounts { cpus, mem, gpus }
}

fn request() -> PilotRequest {
    PilotRequest {
        sizes: vec![size(8, 16_000, 0), size(16, 64_000, 2)],
        attributes: "site:a".to_owned(),
        unix_user: "ann".to_owned(),
        seconds: 3600,
        most: 3,
        ..PilotRequest::default()
    }
}

/// The plan for jobs with these fields. They have a time limit of ten minutes, unless they name one.
fn plan(jobs: &[&str], request: &PilotRequest) -> PilotPlan {
    let mut world = World::new(&[]);
    for fields in jobs {
        let limit = if fields.contains("time_limit") { "" } else { r#""time_limit_seconds": 600,"# };
        world.submit("ann", &format!(r#"{{"command": ["x"], {limit} {fields}}}"#));
    }
    world.view().plan_pilots(&Caller::Unknown, request, world.now).unwrap()
}

#[test]
fn pilots_are_as_large_as_the_waiting_jobs() {
    let new = |jobs: &[&str]| plan(jobs, &request()).new;
    assert_eq!(new(&[]), []);
    assert_eq!(new(&[r#""cpus": 0.5, "mem": 100"#]), [size(1, 100, 0)]);
    assert_eq!(new(&[r#""mem": 1000, "array": "1-11""#]), [size(8, 8000, 0), size(3, 3000, 0)]);
    assert_eq!(new(&[r#""mem": 1000, "array": "1-100%2""#]), [size(2, 2000, 0)]);
    assert_eq!(new(&[r#""mem": 9000, "array": "1-2""#, r#""mem": 500"#]), [size(2, 9500, 0), size(1, 9000, 0)]);
    assert_eq!(new(&[r#""gpus": 1, "mem": 100, "array": "1-3""#]), [size(2, 200, 2), size(1, 100, 1)]);
    assert_eq!(new(&[r#""exclusive": true"#]), [size(8, 16_000, 0)]);
    assert_eq!(new(&[r#""nodes": 2, "mem": 100"#]), [size(1, 100, 0); 2]);
}

#[test]
fn jobs_that_wait_for_something_else_get_no_pilot() {
    let jobs = [r#""held": true"#, r#""dependency": "afterok:1""#, r#""begin_ms": 99999999999999"#];
    assert_eq!(plan(&jobs, &request()), PilotPlan::default());
}

#[test]
fn empty_pilots_are_used_first_if_they_last_long_enough() {
    let empty = |seconds| EmptyPilot { size: size(4, 4000, 0), seconds };
    let request = PilotRequest { empty: vec![empty(599), empty(600), empty(3600)], most: 5, ..request() };
    let few = plan(&[r#""mem": 100, "array": "1-4""#], &request);
    assert_eq!((few.needed, few.new), (vec![false, true, false], vec![]));
    let more = plan(&[r#""mem": 100, "array": "1-10""#], &request);
    assert_eq!((more.needed, more.new), (vec![false, true, true], vec![size(2, 200, 0)]));
}

#[test]
fn the_limit_of_pilots_holds_and_higher_priorities_come_first() {
    let request = PilotRequest { busy: 2, ..request() };
    let jobs = [r#""mem": 100, "array": "1-10000""#, r#""cpus": 8, "mem": 7, "priority": 1"#];
    let full = plan(&jobs, &request);
    assert_eq!((full.new, full.is_short), (vec![size(8, 7, 0)], true));
    let gang = plan(&[r#""nodes": 2"#], &request);
    assert_eq!((gang.new, gang.is_short), (vec![], true), "a part of its nodes would only idle");
}

#[test]
fn unsuitable_jobs_are_explained() {
    for (fields, expected) in [
        (r#""time_limit_seconds": null"#, "it has no time limit"),
        (r#""time_limit_seconds": 3601"#, "its time limit is "),
        (r#""docker": "alpine""#, "it needs Docker"),
        (r#""run_as": "ben""#, "it runs as ben, and pilots run as ann"),
        (r#""cpus": 17"#, "3 pilots with at most 16 cpus, 64000 MiB and 2 GPUs each"),
        (r#""nodes": 4"#, "do not suit 3 pilots"),
        (r#""constraints": ["site=b"]"#, "do not suit 3 pilots"),
    ] {
        let plan = plan(&[fields, r#""mem": 1, "constraints": ["site=a"]"#], &request());
        assert_eq!((plan.new, plan.is_short), (vec![size(1, 1, 0)], false), "{fields}");
        assert!(plan.unsuitable[0].why.contains(expected), "{:?}", plan.unsuitable);
    }
}

#[test]
fn partitions_and_limits_of_the_policy_hold() {
    let mut world = World::new(&[("a", "cpus:1;mem:4096")]);
    let partitions = json!({"home": {"agents": "a", "default": true}, "site": {"default_time": "10"}});
    apply(&mut world, json!({"partitions": partitions, "users": {"ben": {"limits": {"running_jobs": 1}}}}));
    world.submit("ben", r#"{"command": ["x"]}"#);
    world.submit("ben", r#"{"command": ["x"], "partition": "site", "mem": 1}"#);
    world.submit("ann", r#"{"command": ["x"], "partition": "site", "mem": 20}"#);
    let at_home = world.submit("ann", r#"{"command": ["x"], "time_limit_seconds": 60, "mem": 300}"#);
    let request = PilotRequest { attributes: "partition:site".to_owned(), ..request() };
    let plan = world.view().plan_pilots(&Caller::Unknown, &request, world.now).unwrap();
    assert_eq!((plan.new, plan.unsuitable[0].job), (vec![size(1, 20, 0)], at_home));
}

#[test]
fn a_job_stays_off_a_pilot_on_which_it_would_fail() {
    let mut world = World::new(&[]);
    world.join_with("pilot", "cpus:8;mem:8000", "pilot_user:ann;pilot_owner:ann");
    let jobs = [
        ("ben", json!({"run_as": access::OWNER}), 0),
        ("ann", json!({"docker": "image"}), 0),
        ("ann", json!({"run_as": "ben"}), 0),
        ("ann", json!({"run_as": access::OWNER}), 1),
        ("ann", json!({"run_as": "ann"}), 1),
        ("ben", json!({}), 1),
    ];
    for (user, spec, expected) in jobs {
        let job = submit(&mut world, user, spec.clone());
        assert_eq!(runs(&world, job), expected, "{user}: {spec}");
    }
    let request = PilotRequest { attributes: "pilot_owner:ann".to_owned(), ..request() };
    let mut world = World::new(&[]);
    submit(&mut world, "ben", json!({"run_as": access::OWNER, "time_limit_seconds": 60}));
    let plan = world.view().plan_pilots(&Caller::Unknown, &request, world.now).unwrap();
    assert!(plan.new.is_empty() && plan.unsuitable[0].why.contains("belongs to ben"), "{plan:?}");
}

#[test]
fn a_job_that_may_get_a_larger_pilot_is_not_told_that_it_never_starts() {
    let jobs = [
        ("pilot_user:ann", json!({"cpus": 8, "time_limit_seconds": 60}), false),
        ("pilot_user:ann", json!({"nodes": 2, "time_limit_seconds": 60}), false),
        ("pilot_user:ann", json!({"cpus": 8}), true),
        ("pilot_user:ann", json!({"cpus": 8, "time_limit_seconds": 60, "docker": "image"}), true),
        ("pilot_user:ann;pilot:1", json!({"time_limit_seconds": 60, "constraints": ["!pilot"]}), true),
        ("rack:1", json!({"cpus": 8, "time_limit_seconds": 60}), true),
    ];
    for (attributes, spec, never_starts) in jobs {
        let mut world = World::new(&[]);
        world.join_with("small", "cpus:1;mem:8000", attributes);
        let id = submit(&mut world, "ann", spec.clone());
        let job = world.job(id);
        let view = world.view();
        let agents = world.agents().map(|(info, _)| (**info).clone()).collect();
        let cluster = Cluster { agents, limits: Vec::new() };
        let verdicts = [
            view.unsatisfiable(&job, cluster.agents.iter()),
            view.shortage(&job, cluster.agents.iter()),
            view.why_never(&cluster, &job, world.now.wall.0),
        ];
        assert!(verdicts.iter().all(|why| why.is_some() == never_starts), "{attributes} {spec}: {verdicts:?}");
    }
}
