//! The mail that jobs cause.

use crate::world::World;
use batch_api::JobId;
use batch_core::{Command, MailLoss, MailMessage, MailResult};
use proto_types::TaskState;
use serde_json::{Value, json};
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct MailServer {
    /// The answer to every mail. None: it is delivered.
    pub(crate) failure: Option<MailResult>,
    pub(crate) attempts: usize,
    pub(crate) delivered: Vec<Arc<MailMessage>>,
    /// Why the framework has given up mail.
    pub(crate) losses: Vec<MailLoss>,
}

impl MailServer {
    pub(crate) fn receive(&mut self, message: Arc<MailMessage>) -> MailResult {
        self.attempts += 1;
        if self.failure.is_none() {
            self.delivered.push(message);
        }
        self.failure.unwrap_or(MailResult::Delivered)
    }
}

pub(crate) fn world() -> World {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    world.config.sends_mail = true;
    restart(&mut world);
    world
}

pub(crate) fn restart(world: &mut World) {
    world.crash();
    world.settle();
}

fn submit(world: &mut World, types: &str, mut spec: Value) -> JobId {
    spec["command"] = json!(["x"]);
    spec["mail"] = json!({ "types": types.split(',').collect::<Vec<_>>() });
    world.submit("ann", &spec.to_string())
}

/// The job and the event of each new mail.
pub(crate) fn sent(world: &mut World) -> Vec<String> {
    let short = |subject: &str| subject.split(',').next().unwrap().replace("Slurm Job_id=", "").replace(" Name=x", "");
    world.mail.delivered.drain(..).map(|message| short(&message.subject)).collect()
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
    let [message] = &world.mail.delivered[..] else { panic!("{:?}", world.mail.delivered) };
    assert_eq!(message.subject, "Slurm Job_id=1 Name=x Failed, Run time 00:00:05, FAILED, ExitCode 3");
    assert_eq!(message.recipients, ["ann"]);
}

#[test]
fn only_the_chosen_events_cause_mail() {
    let mut world = world();
    submit(&mut world, "FAIL", json!({}));
    let second = submit(&mut world, "END", json!({}));
    submit(&mut world, "INVALID_DEPEND", json!({ "dependency": format!("afternotok:{second}") }));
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
    assert!(world.mail.delivered.is_empty());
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
    assert!(world.mail.delivered.is_empty());
    world.submit("ann", &spec.to_string());
    let message = world.mail.delivered.remove(0);
    assert!(message.body.contains("\nName: ~!id $(id)\n") && !message.body.contains("\n~"), "{}", message.body);
    spec["mail"]["user"] = json!("|id");
    let spec = serde_json::from_value(spec).unwrap();
    let refusal = world.ask(Command::Submit { user: "ann".to_owned(), spec }).unwrap_err();
    assert!(refusal.to_string().contains("not a mail address"), "{refusal}");
}

#[test]
fn the_wait_for_a_retry_is_no_run_time() {
    let mut world = world();
    let job = submit(&mut world, "END", json!({ "retries": 1 }));
    world.ask(Command::Hold(job)).unwrap();
    fail(&mut world);
    world.pass(20);
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.pass(1);
    let subject = &world.mail.delivered[0].subject;
    assert!(subject.ends_with("Run time 00:00:00, CANCELLED"), "{subject}");
}
