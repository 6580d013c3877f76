//! The mail that jobs cause.

use crate::world::World;
use batch_api::JobId;
use batch_core::Command;
use proto_types::TaskState;
use serde_json::{Value, json};

fn world() -> World {
    World::new(&[("a", "cpus:4;mem:4096")])
}

fn submit(world: &mut World, types: &str, mut spec: Value) -> JobId {
    spec["command"] = json!(["x"]);
    spec["mail"] = json!({ "types": types.split(',').collect::<Vec<_>>() });
    world.submit("ann", &spec.to_string())
}

/// The job and the event of each new mail.
fn sent(world: &mut World) -> Vec<String> {
    let short = |subject: &str| subject.split(',').next().unwrap().replace("Slurm Job_id=", "").replace(" Name=x", "");
    world.mail.drain(..).map(|message| short(&message.subject)).collect()
}

fn fail(world: &mut World) {
    let task = world.running()[0].to_owned();
    world.end(&task, TaskState::Failed, None);
    world.settle();
}

#[test]
fn each_event_causes_one_mail_also_across_leaders() {
    let mut world = world();
    let job = submit(&mut world, "BEGIN,END,FAIL,REQUEUE", json!({}));
    world.crash();
    world.pass(61);
    world.ask(Command::Requeue { job, elements: None }).unwrap();
    assert_eq!(sent(&mut world), ["1 Began", "1 Requeued", "1 Began"]);
    world.pass(5);
    fail(&mut world);
    world.crash();
    world.pass(1);
    let [message] = &world.mail[..] else { panic!("{:?}", world.mail) };
    assert_eq!(message.subject, "Slurm Job_id=1 Name=x Failed, Run time 00:00:05, FAILED, ExitCode 3");
    assert_eq!(message.recipients, ["ann"]);
}

#[test]
fn only_the_chosen_events_cause_mail() {
    let mut world = world();
    submit(&mut world, "FAIL", json!({}));
    let second = submit(&mut world, "END", json!({}));
    submit(&mut world, "INVALID_DEPEND", json!({ "dependency": format!("afternotok:{second}") }));
    let note = world.view().unused_options(&world.job(second).spec);
    assert!(note.is_some_and(|note| note.ends_with("--mail-type")), "this world has no mail program");
    world.finish_all();
    assert_eq!(sent(&mut world), ["2 Ended", "3 Invalid dependency"]);
}

#[test]
fn an_array_is_one_job_unless_it_asks_for_more() {
    let mut world = world();
    submit(&mut world, "BEGIN,END", json!({ "array": "1-2" }));
    fail(&mut world);
    world.finish_all();
    assert_eq!(sent(&mut world), ["1_* Began", "1_* Failed"]);
    submit(&mut world, "BEGIN,FAIL,ARRAY_TASKS", json!({ "array": "1-2" }));
    fail(&mut world);
    world.finish_all();
    assert_eq!(sent(&mut world), ["2_1 Began", "2_2 Began", "2_1 Failed"]);
}

#[test]
fn a_job_is_warned_before_its_time_limit() {
    let mut world = world();
    submit(&mut world, "TIME_LIMIT_50,TIME_LIMIT_90,TIME_LIMIT", json!({ "time_limit_seconds": 100 }));
    world.pass(49);
    assert!(world.mail.is_empty());
    world.pass(10);
    assert_eq!(sent(&mut world), ["1 Reached 50% of time limit"]);
    world.crash();
    world.pass(45);
    assert_eq!(sent(&mut world), ["1 Reached 90% of time limit", "1 Failed"]);
}

#[test]
fn a_name_begins_no_line_and_an_owner_is_no_option() {
    let mut world = world();
    let mut spec = json!({ "command": ["x"], "name": "~!id $(id)", "mail": { "types": ["BEGIN"] } });
    world.submit("-oX", &spec.to_string());
    assert!(world.mail.is_empty());
    world.submit("ann", &spec.to_string());
    let message = world.mail.remove(0);
    assert!(message.body.contains("\nName: ~!id $(id)\n") && !message.body.contains("\n~"), "{}", message.body);
    spec["mail"]["user"] = json!("|id");
    let spec = serde_json::from_value(spec).unwrap();
    let refusal = world.ask(Command::Submit { user: "ann".to_owned(), spec }).unwrap_err();
    assert!(refusal.to_string().contains("not a mail address"), "{refusal}");
}
