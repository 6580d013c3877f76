//! Large jobs.

use crate::world::World;
use batch_core::Command;
use proto_types::weight::Weigh;
use serde_json::json;

#[test]
fn a_job_that_can_never_be_launched_is_rejected_with_the_limit() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000")]);
    let large = "x".repeat(200_000);
    let half = "x".repeat(100_000);
    let cases = [
        (json!({"command": ["a"], "environment": {"DATA": large}}), "DATA has 200005 bytes, and the limit is 131071"),
        (json!({"command": ["a", large]}), "an argument has 200000 bytes"),
        (json!({"command": ["a", half, half], "directory": "/"}), "the command line has"),
        (json!({"command": ["a"], "name": large}), "JOB_NAME has"),
        (json!({"command": vec![&half; 6]}), "the limit is 524288"),
        (json!({"script": "#!/bin/sh", "nodes": 40, "environment": {"A": half}}), "the limit is 3145728"),
    ];
    for (spec, text) in cases {
        let submit = Command::Submit { user: "ann".to_owned(), spec: serde_json::from_value(spec).unwrap() };
        let refusal = world.ask(submit).unwrap_err().to_string();
        assert!(refusal.contains(text), "{refusal}");
    }
    world.submit("ann", &json!({"command": ["a", half, half]}).to_string());
    assert_eq!(world.running(), ["1.1.0"]);
}

#[test]
fn elements_with_long_scripts_fill_an_agent_without_a_pause() {
    let mut world = World::new(&[("a", "cpus:100;mem:4000")]);
    let script = format!("#!/bin/sh\n{}", "#".repeat(110_000));
    world.submit("ann", &json!({"script": script, "mem": 1, "array": "1-200"}).to_string());
    assert_eq!(world.running().len(), 100);
}

#[test]
fn a_long_script_is_stored_once_and_is_in_no_task() {
    let mut world = World::new(&[("a", "cpus:4;mem:4000;ports:[1-9]")]);
    let script = format!("#!/bin/sh\n{}", "#".repeat((4 << 20) - 10));
    let job = world.submit("ann", &json!({"script": script, "array": "1-3", "held": true, "slurm": {}}).to_string());
    world.crash();
    world.ask(Command::Release(job)).unwrap();
    assert_eq!(world.running().len(), 3);
    assert!(world.job(job).spec.script.as_deref() == Some(script.as_str()));
    let large = world.store.iter().filter(|(_, value)| value.len() > 10_000).map(|(key, _)| key);
    assert_eq!(large.collect::<Vec<_>>(), ["scripts/1"]);
    assert!(world.tasks.values().all(|task| task.info.weight() < 10_000));
    for (spec, text) in [
        (json!({"script": format!("{script}#")}), "longer than 4 MiB"),
        (json!({"script": script, "docker": "a"}), "the limit in a container"),
    ] {
        let submit = Command::Submit { user: "ann".to_owned(), spec: serde_json::from_value(spec).unwrap() };
        assert!(world.ask(submit).unwrap_err().to_string().contains(text), "{text}");
    }
    world.finish_all();
    world.now.wall.0 += 8 * 86_400_000;
    world.pass(61);
    assert!(!world.store.contains_key("scripts/1"), "it is forgotten with its job");
}
