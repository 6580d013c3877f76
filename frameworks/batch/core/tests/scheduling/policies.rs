//! Which policies are valid, which jobs they admit, and what applying one changes.

use crate::world::World;
use access::{Identity, Kind};
use batch_api::{
    JobId, Spec,
    policy::{Policy, PolicyChange},
    slurm::Memory,
};
use batch_core::{Answer, Caller, Command, Input, Refused, UnixUser, policy::AgentPartitions};
use proto_types::{AgentInfo, resources::parse_attributes};
use serde_json::{Value, json};
use std::sync::Arc;

const AGENT: &str = "cpus:2;mem:4096;ports:[31000-31009]";

fn read(policy: Value) -> Policy {
    serde_json::from_value(policy).unwrap()
}

fn change(policy: Value, version: Option<u64>, dry_run: bool) -> Command {
    Command::ApplyPolicy(Box::new(PolicyChange { version, policy: read(policy), dry_run }))
}

fn reservation(agents: &str, start: u32, end: u32) -> Value {
    let [start, end] = [start, end].map(|hour| format!("1970-01-01T{hour:02}:00:00Z"));
    json!({"start": start, "end": end, "agents": agents, "users": ["ann"]})
}

fn lab() -> World {
    let mut world = World::new(&[("n1", AGENT), ("n2", AGENT)]);
    let mut past = reservation("n1", 0, 1);
    past["end"] = json!("1970-01-01T00:00:01Z");
    let policy = json!({
        "partitions": {
            "cpu": {"agents": "n1", "default": true, "default_time": "10", "max_time": "1h", "default_mem_per_cpu": 100},
            "gpu": {"agents": "n[2-9]", "priority": 1, "allowed_accounts": ["physics"]},
            "old": {"agents": "ALL", "state": "drain"},
        },
        "accounts": {
            "arts": {"users": ["ann", "bob"]},
            "physics": {"limits": {"max_time": "2h"}},
            "optics": {"parent": "physics", "users": ["ann"]},
        },
        "users": {"ann": {"default_account": "optics"}, "bob": {"default_qos": "short"}},
        "qos": {"short": {"per_user": {"max_time": "5"}}, "urgent": {"allowed_accounts": ["optics"]}},
        "licenses": {"matlab": 2},
        "reservations": {"course": reservation("n1", 20, 21), "past": past},
    });
    world.ask(change(policy, None, false)).unwrap();
    world
}

fn submit(world: &mut World, user: &str, mut spec: Value) -> Result<Arc<Spec>, String> {
    spec["script"] = json!("#!/bin/sh");
    match world.ask(Command::Submit { user: user.to_owned(), spec: serde_json::from_value(spec).unwrap() }) {
        Ok(Answer::Submitted(id)) => Ok(Arc::clone(&world.job(id).spec)),
        other => Err(other.unwrap_err().to_string()),
    }
}

fn agent(attributes: &str) -> AgentInfo {
    AgentInfo { hostname: "n1".to_owned(), attributes: parse_attributes(attributes).unwrap(), ..AgentInfo::default() }
}

#[test]
fn a_contradiction_names_both_sides() {
    let cases = [
        (json!({"partitions": {"a": {"default": true}, "b": {"default": true}}}), "a and b are both"),
        (json!({"partitions": {"a": {"default_time": "2h", "max_time": "1h"}}}), "02:00:00 is longer"),
        (json!({"partitions": {"a": {"allowed_accounts": ["x"]}}}), "a.allowed_accounts: there is no account \"x\""),
        (json!({"partitions": {"a": {"agents": "n[3-1]"}}}), "a.agents: Invalid hostlist"),
        (json!({"partitions": {"a": {"preemption": {"signal": "KILL"}}}}), "a.preemption.signal"),
        (json!({"partitions": {"a,b": {}}}), "not a valid name"),
        (json!({"accounts": {"Lab": {}, "lab": {}}}), "Lab and lab"),
        (json!({"accounts": {"a": {"parent": "b"}, "b": {"parent": "a"}}}), "a is below b, which is below a"),
        (json!({"accounts": {"a": {}}, "users": {"u": {"default_account": "a"}}}), "accounts.a.users does not have u"),
        (json!({"qos": {"a": {"preempts": ["a"]}}}), "a preempts a"),
        (
            json!({"qos": {"a": {"preempts": ["b"]}, "b": {"preempts": ["c"]}, "c": {"preempts": ["b"]}}}),
            "b preempts c",
        ),
        (json!({"reservations": {"r": reservation("n1", 2, 2)}}), "is not after the start"),
        (
            json!({"reservations": {"r": reservation("n[1-3]", 1, 3), "s": reservation("N3.lab,n4", 2, 4)}}),
            "s overlaps with r on N3.lab from 1970-01-01T02:00:00Z to 1970-01-01T03:00:00Z",
        ),
        (
            json!({"reservations": {"r": reservation("n1", 2, 3), "s": reservation("ALL", 1, 4)}}),
            "r overlaps with s on n1",
        ),
    ];
    for (policy, wanted) in cases {
        let said = read(policy).check().unwrap_err().to_string();
        assert!(said.contains(wanted), "{said}");
    }
    let apart = json!({"r": reservation("n1,n1", 1, 2), "s": reservation("ALL", 2, 3), "t": reservation("n2", 1, 2)});
    read(json!({"reservations": apart, "qos": {"a": {"preempts": ["normal"]}}})).check().unwrap();
}

#[test]
fn a_job_gets_the_defaults_of_the_policy() {
    let mut world = lab();
    let names = |spec: &Spec| {
        let names = [spec.partition(), spec.account(), spec.qos()].map(Option::unwrap_or_default).join(" ");
        format!("{names} {:?}", spec.time_limit_seconds)
    };
    for (user, spec, wanted) in [
        ("ann", json!({}), "cpu optics normal Some(600)"),
        ("bob", json!({}), "cpu arts short Some(300)"),
        ("eve", json!({}), "cpu  normal Some(600)"),
        ("ann", json!({"partition": "GPU", "qos": "Urgent"}), "gpu optics urgent Some(7200)"),
        ("ann", json!({"partition": "cpu,old,gpu,cpu", "held": true}), "gpu,cpu optics normal Some(600)"),
    ] {
        assert_eq!(names(&submit(&mut world, user, spec).unwrap()), wanted);
    }
    let spec = submit(&mut world, "ann", json!({"cpus": 2, "mem": 0, "slurm": {"memory": "share"}})).unwrap();
    assert_eq!((spec.mem, spec.slurm.as_ref().unwrap().memory), (200.0, Memory::PerTask));
    assert!(spec.environment.iter().any(|(name, value)| name == "SLURM_MEM_PER_CPU" && value == "100"));
    assert_eq!((spec.label("partition"), &spec.partition), (Some("cpu"), &None));
}

#[test]
fn a_refusal_names_what_was_asked_and_what_is_allowed() {
    let mut world = lab();
    for (user, spec, wanted) in [
        ("ann", json!({"partition": "cpu,big"}), "no partition \"big\"; the cluster has cpu, gpu, old"),
        ("ann", json!({"slurm": {"labels": {"partition": "old"}}}), "old accepts no jobs"),
        ("bob", json!({"partition": "gpu"}), "gpu is only for physics, and the job has the account arts"),
        ("eve", json!({"partition": "gpu"}), "gpu is only for physics, and the job has no account"),
        ("ann", json!({"account": "maths"}), "no account \"maths\""),
        ("bob", json!({"account": "optics"}), "bob is not a user of the account optics; the user's accounts: arts"),
        ("bob", json!({"qos": "urgent"}), "urgent is only for optics"),
        ("ann", json!({"qos": "long"}), "no QOS \"long\""),
        ("ann", json!({"time_limit_seconds": 3601}), "01:00:01, and the partition cpu allows 01:00:00"),
        ("ann", json!({"time_limit_seconds": 7201, "partition": "gpu"}), "the account physics allows 02:00:00"),
        ("ann", json!({"licenses": {"matlab": 2, "MATLAB": 1}}), "3 of matlab, and the cluster has 2"),
        ("ann", json!({"licenses": {"ansys": 1}}), "no licence \"ansys\""),
        ("bob", json!({"reservation": "course"}), "course is for ann, and not for bob"),
        ("ann", json!({"reservation": "past"}), "past ended at"),
    ] {
        let said = submit(&mut world, user, spec).unwrap_err();
        assert!(said.contains(wanted), "{said}");
    }
    assert!(world.view().jobs.is_empty());
}

#[test]
fn without_a_policy_any_name_is_accepted_and_nothing_is_added() {
    let mut world = World::new(&[("n1", AGENT)]);
    let asked = json!({"partition": "a", "account": "b", "qos": "c", "reservation": "d", "licenses": {"e": 9}});
    let spec = submit(&mut world, "ann", asked).unwrap();
    assert_eq!((world.running().len(), spec.time_limit_seconds), (1, None));
    assert!(world.view().unused_options(&spec).unwrap().ends_with("--partition, --qos, --reservation, --licenses"));
    let plain = submit(&mut world, "ann", json!({})).unwrap();
    assert_eq!(*plain, Spec { script: plain.script.clone(), ..Spec::default() });
}

#[test]
fn jobs_stay_in_their_partition_also_under_the_next_leader() {
    let mut world = lab();
    world.crash();
    assert_eq!(world.view().policy_version, 1);
    submit(&mut world, "ann", json!({"partition": "gpu", "array": "1-3"})).unwrap();
    world.pass(2);
    assert_eq!(world.tasks.values().map(|task| task.agent.as_str()).collect::<Vec<_>>(), ["n2", "n2"]);
}

#[test]
fn agents_define_partitions_with_their_attribute() {
    let none = Policy::default();
    let agents = [agent("partition:gpu, long;partition:7"), agent("rack:a")];
    assert_eq!(none.partitions_of(&agents[0]), ["7", "gpu", "long"]);
    assert_eq!(none.partitions_of(&agents[1]), ["main"]);
    let policy = read(json!({"partitions": {"gpu": {"agents": "n2"}, "long": {}, "a": {"constraints": ["rack=a"]}}}));
    assert_eq!(policy.partitions_of(&agents[0]), ["7", "long"]);
    assert_eq!(policy.partitions_of(&agents[1]), ["a"]);

    // The agent with the attribute is busy, so it is never offered.
    let mut world = World::new(&[("n2", AGENT)]);
    world.input(Input::AgentPartitions(AgentPartitions::of(agents.iter())));
    submit(&mut world, "ann", json!({"partition": "gpu"})).unwrap();
    world.crash();
    assert!(submit(&mut world, "ann", json!({"partition": "cpu"})).unwrap_err().ends_with("has 7, gpu, long, main"));
    submit(&mut world, "ann", json!({"partition": "main"})).unwrap();
    world.pass(2);
    assert_eq!([1, 2].map(|job| world.job(JobId(job)).tally.active), [0, 1]);
}

#[test]
fn a_new_leader_remembers_that_there_are_no_partitions() {
    let mut world = World::new(&[("n2", AGENT)]);
    assert!(world.view().accepts_partition("main") && !world.view().accepts_partition("gpu"));
    world.input(Input::AgentPartitions(AgentPartitions::default()));
    submit(&mut world, "ann", json!({"partition": "gpu"})).unwrap();
    world.crash();
    assert!(world.view().accepts_partition("long"));
}

#[test]
fn an_edit_of_an_outdated_version_and_a_dry_run_change_nothing() {
    let mut world = lab();
    let other = json!({"licenses": {"a": 1}});
    assert!(matches!(world.ask(change(other.clone(), Some(0), false)), Err(Refused::Conflict(_))));
    world.ask(change(other.clone(), Some(1), true)).unwrap();
    assert_eq!(world.view().policy_version, 1);
    for _ in 0..2 {
        world.ask(change(other.clone(), Some(1), false)).unwrap();
        assert_eq!(world.view().policy_version, 2);
    }
}

#[test]
fn only_operators_change_the_policy() {
    let checked = |permissions: &str| {
        let permissions = permissions.parse().unwrap();
        Caller::Checked(Arc::new(Identity { permissions, ..Identity::new(Kind::User, "ann") }))
    };
    let local = |is_operator| Caller::Local(UnixUser { name: "ann".to_owned(), uid: 1000, is_operator });
    for (caller, may) in
        [(checked("jobs:all"), false), (checked("operate"), true), (local(false), false), (local(true), true)]
    {
        let mut world = World::new(&[]);
        let command = Box::new(change(json!({"licenses": {"a": 1}}), None, false));
        let answer = world.ask(Command::As { caller, command });
        assert_eq!((answer.is_ok(), world.view().policy_version), (may, may.into()), "{answer:?}");
    }
}

#[test]
fn the_effect_lists_the_changes_and_the_jobs_that_they_hold() {
    let mut world = World::new(&[("n1", AGENT)]);
    world.ask(change(json!({"partitions": {"a": {"agents": "ALL"}, "b": {"agents": "ALL"}}}), None, false)).unwrap();
    for (user, partition) in [("ann", "a"), ("ann", "a"), ("bob", "a"), ("bob", "b")] {
        submit(&mut world, user, json!({"partition": partition, "cpus": 2})).unwrap();
    }
    let next = read(json!({"partitions": {"a": {"agents": "n1"}}, "per_user": {"running_jobs": 1}}));
    let agents: Vec<&AgentInfo> = world.agents().map(|(info, _)| &**info).collect();
    let effect = world.view().effect_of(next, &agents, world.now.wall.0);
    let changed = r#"change partitions.a.agents from "ALL" to "n1""#;
    assert_eq!(effect.changes, [changed, "remove partitions.b", "set per_user.running_jobs to 1"]);
    assert_eq!(effect.jobs.iter().map(|job| job.id.0).collect::<Vec<_>>(), [2, 4], "{effect:?}");
}
