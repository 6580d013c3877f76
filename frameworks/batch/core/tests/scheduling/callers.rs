//! What identified users may do.

use crate::world::World;
use batch_api::JobId;
use batch_core::{Answer, Caller, Command, Refused, UnixUser};

fn ask(world: &mut World, name: &str, command: Command) -> Result<Answer, Refused> {
    let caller = Caller::Local(UnixUser { name: name.to_owned(), uid: 7, is_operator: name == "root" });
    world.ask(Command::As { caller, command: Box::new(command) })
}

fn submit(user: &str, spec: &str) -> Command {
    Command::Submit { user: user.to_owned(), spec: serde_json::from_str(spec).unwrap() }
}

#[test]
fn only_operators_run_jobs_as_root() {
    let mut world = World::new(&[]);
    let as_root = submit("ann", r#"{"slurm": {}, "run_as": "root"}"#);
    assert!(matches!(ask(&mut world, "ann", as_root.clone()), Err(Refused::Forbidden(_))));
    ask(&mut world, "root", as_root).unwrap();
    ask(&mut world, "ann", submit("anonymous", r#"{"slurm": {}}"#)).unwrap();
    let job = world.job(JobId(2));
    assert_eq!((job.user.as_str(), job.spec.run_as.as_deref()), ("ann", Some("ann")));
}

#[test]
fn teams_and_agents_without_root_work_as_over_tcp() {
    let mut world = World::new(&[]);
    ask(&mut world, "ann", submit("team", r#"{"command": ["true"]}"#)).unwrap();
    ask(&mut world, "bob", Command::Cancel { job: JobId(1), elements: None }).unwrap();
    ask(&mut world, "ann", submit("ann", r#"{"slurm": {}, "run_as": "proffer"}"#)).unwrap();
    assert_eq!(world.job(JobId(2)).spec.run_as.as_deref(), Some("proffer"));
}

#[test]
fn users_only_control_their_own_jobs() {
    let mut world = World::new(&[]);
    let job = world.submit("ann", r##"{"script": "#!/bin/sh", "slurm": {}, "run_as": "ann", "array": "1-2"}"##);
    let cancel = |job| Command::Cancel { job, elements: None };
    for command in [cancel(job), cancel(JobId(2)), Command::Hold(job), Command::Prioritise { job, priority: 1 }] {
        assert!(matches!(ask(&mut world, "bob", command), Err(Refused::Forbidden(_))));
    }
    ask(&mut world, "ann", cancel(job)).unwrap();
    world.crash_after = Some(0);
    world.submit("ann", r#"{"command": ["true"]}"#);
    assert_eq!((world.outcome(job), world.job(job).cancelled_by), ("CANCELLED", Some(7)));
}

#[test]
fn a_repeated_submission_creates_one_job_also_after_a_failover() {
    let mut world = World::new(&[]);
    let once =
        |id: &str| Command::Once { id: id.to_owned(), command: Box::new(submit("ann", r#"{"command": ["true"]}"#)) };
    for id in ["first", "first"] {
        assert_eq!(world.ask(once(id)), Ok(Answer::Submitted(JobId(1))));
    }
    world.crash();
    assert_eq!(world.ask(once("first")), Ok(Answer::Submitted(JobId(1))));
    assert_eq!(world.ask(once("second")), Ok(Answer::Submitted(JobId(2))));
}
