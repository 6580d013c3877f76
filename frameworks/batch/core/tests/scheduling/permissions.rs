//! What the callers of a secured cluster may do.

use crate::world::World;
use access::{Identity, Kind};
use batch_api::{JobId, Progress, Update, listing::Selection, slurm::STEP_KEY};
use batch_core::{Answer, Caller, Command, DeriveKey, Refused};
use proto_types::{FrameworkId, TaskId, TaskKey};
use std::sync::Arc;

const SCRIPT: &str = r##"{"script": "#!/bin/sh", "slurm": {}, "environment": {"SLURM_X": "1", "PROFFER_TOKEN": "t"}}"##;

/// A user whose Unix user has the same name with a prefix.
pub(crate) fn user(name: &str, permissions: &str) -> Caller {
    let permissions = permissions.parse().unwrap();
    let unix_user = Some(format!("unix-{name}"));
    Caller::Checked(Arc::new(Identity { permissions, unix_user, ..Identity::new(Kind::User, name) }))
}

pub(crate) fn task(framework: &str, task: &str) -> Caller {
    let key = TaskKey { framework: FrameworkId::new(framework).unwrap(), task: TaskId::new(task).unwrap() };
    Caller::Checked(Arc::new(Identity::of_task(key)))
}

pub(crate) fn ask(world: &mut World, caller: &Caller, command: Command) -> Result<Answer, Refused> {
    world.ask(Command::As { caller: caller.clone(), command: Box::new(command) })
}

pub(crate) fn submit(user: &str, spec: &str) -> Command {
    Command::Submit { user: user.to_owned(), spec: serde_json::from_str(spec).unwrap() }
}

#[track_caller]
fn assert_lacks(world: &mut World, caller: &Caller, command: Command, permission: &str) {
    let answer = ask(world, caller, command);
    let wanted = format!("lacks the permission {permission};");
    assert!(matches!(&answer, Err(Refused::Forbidden(why)) if why.contains(&wanted)), "{answer:?}");
}

/// Job 1 of ann and job 2 of bob, which both run.
fn with_two_jobs() -> World {
    let mut world = World::new(&[("n1", "cpus:4;mem:4096;ports:[31000-31009]")]);
    for name in ["ann", "bob"] {
        ask(&mut world, &user(name, "jobs"), submit("anonymous", SCRIPT)).unwrap();
    }
    world.pass(2);
    world
}

#[test]
fn a_job_gets_its_submitters_names_and_no_token() {
    let mut world = with_two_jobs();
    let job = world.job(JobId(1));
    assert_eq!((job.user.as_str(), job.spec.run_as.as_deref()), ("ann", Some("unix-ann")));
    assert_eq!(job.spec.environment.keys().collect::<Vec<_>>(), ["SLURM_X"]);
    let task = &world.tasks.values().next().unwrap().info;
    assert_eq!((task.owner().unwrap(), task.command.user.as_deref()), ("ann", Some("unix-ann")));
    ask(&mut world, &user("op", "operator"), submit("ann", r#"{"docker": "image"}"#)).unwrap();
    let job = world.job(JobId(3));
    assert_eq!((job.user.as_str(), job.spec.run_as.as_deref()), ("ann", Some("unix-op")));
}

#[test]
fn a_submission_needs_the_permissions_for_all_that_it_asks() {
    let mut world = with_two_jobs();
    let ann = user("ann", "jobs");
    for caller in [user("ann", "view"), task("other", "1.1.0")] {
        assert_lacks(&mut world, &caller, submit("anonymous", SCRIPT), "jobs");
    }
    assert_lacks(&mut world, &ann, submit("bob", SCRIPT), "jobs:all");
    for (spec, permission) in [
        (r#"{"docker": "image", "run_as": "root"}"#, "run-as:root"),
        (r#"{"command": ["a"], "priority": 1}"#, "jobs:all"),
        (r#"{"command": ["a"], "dependency": "afterok:2"}"#, "view"),
    ] {
        assert_lacks(&mut world, &ann, submit("ann", spec), permission);
    }
    ask(&mut world, &ann, submit("ann", r#"{"command": ["a"], "dependency": "afterok:1", "priority": -1}"#)).unwrap();
}

#[test]
fn owners_and_tasks_only_change_their_own_job() {
    let mut world = with_two_jobs();
    let job = JobId(1);
    for caller in [user("bob", "developer"), task("f", "2.1.0"), task("other", "1.1.0")] {
        assert_lacks(&mut world, &caller, Command::Cancel { job, elements: None }, "jobs:all");
    }
    for caller in [user("ann", "jobs"), task("f", "1.1.0")] {
        ask(&mut world, &caller, Command::Prioritise { job, priority: -1 }).unwrap();
        assert_lacks(&mut world, &caller, Command::Prioritise { job, priority: 0 }, "jobs:all");
    }
    ask(&mut world, &task("f", "1.1.0"), Command::Requeue { job, elements: None }).unwrap();
}

#[test]
fn nobody_acts_as_a_unix_user_without_the_permission() {
    let mut world = with_two_jobs();
    let operator = user("op", "operator");
    let update = Box::new(Update { name: Some("../.profile".to_owned()), ..Update::default() });
    assert_lacks(&mut world, &operator, Command::Update { job: JobId(1), update }, "run-as:unix-ann");
    ask(&mut world, &operator, Command::Requeue { job: JobId(1), elements: None }).unwrap();
    let job = world.submit("ann", r#"{"command": ["a"]}"#);
    assert_lacks(&mut world, &user("ann", "jobs"), Command::Requeue { job, elements: None }, "run-as:root");
}

#[test]
fn each_caller_sees_its_part() {
    let world = with_two_jobs();
    let view = world.view();
    let derive: DeriveKey = Arc::new(|_| "derived".to_owned());
    // The number of rows, and of job 1: the script, the environment, the options and the key.
    let seen = |caller: Caller| {
        let rows = view.list(&caller, &Selection::default(), &[], world.now).unwrap().rows.len();
        let spec = view.detail(&caller, JobId(1), world.now).ok().map(|detail| detail.spec);
        let progress = view.progress(&caller, JobId(1), Some(&derive)).ok();
        assert_eq!(spec.is_some(), progress.is_some());
        let parts = spec.zip(progress).map(|(spec, progress)| {
            let Progress::Running { variables } = progress else { panic!("{progress:?}") };
            let has_key = variables.get(STEP_KEY).is_some_and(|key| key == "derived");
            [spec.script.is_some(), !spec.environment.is_empty(), variables.contains_key("SLURM_X"), has_key]
        });
        (rows, parts)
    };
    assert_eq!(seen(user("ann", "jobs")), (1, Some([true; 4])));
    assert_eq!(seen(task("f", "1.1.0")), (1, Some([true; 4])));
    assert_eq!(seen(user("bob", "jobs")), (1, None));
    assert_eq!(seen(task("other", "1.1.0")), (0, None));
    assert_eq!(seen(user("bob", "developer")), (2, Some([false; 4])));
    assert_eq!(seen(user("op", "operator")), (2, Some([true, true, true, false])));
    assert_eq!(seen(user("admin", "administrator")), (2, Some([true; 4])));
}

#[test]
fn a_job_submits_and_cancels_jobs_of_its_own_owner_and_unix_user() {
    let mut world = with_two_jobs();
    let parent = task("f", "1.1.0");
    ask(&mut world, &parent, submit("anonymous", r#"{"docker": "image"}"#)).unwrap();
    let child = world.job(JobId(3));
    assert_eq!((child.user.as_str(), child.spec.run_as.as_deref()), ("ann", Some("unix-ann")));
    let container = task("f", "3.1.0");
    let as_root = r#"{"command": ["a"], "run_as": "root"}"#;
    for (caller, owner, spec) in [(&parent, "bob", SCRIPT), (&parent, "ann", as_root), (&container, "ann", SCRIPT)] {
        let refusal = ask(&mut world, caller, submit(owner, spec)).unwrap_err().to_string();
        assert!(refusal.contains("can only submit jobs for ann"), "{refusal}");
    }
    let cancel = |job| Command::Cancel { job: JobId(job), elements: None };
    assert_lacks(&mut world, &parent, cancel(2), "jobs:all");
    assert_lacks(&mut world, &container, cancel(1), "jobs:all");
    ask(&mut world, &parent, cancel(3)).unwrap();
}

#[test]
fn an_operator_puts_only_plain_names_into_the_variables_of_others() {
    let mut world = with_two_jobs();
    let operator = user("op", "operator");
    let update = |text| Command::Update { job: JobId(1), update: serde_json::from_str(text).unwrap() };
    for text in [
        r#"{"labels": {"account": "../a"}}"#,
        r#"{"labels": {"partition": "a b"}}"#,
        r#"{"resources": {"licenses": {"a b": 1}}}"#,
    ] {
        assert_lacks(&mut world, &operator, update(text), "run-as:unix-ann");
    }
    ask(&mut world, &operator, update(r#"{"labels": {"account": "lab-2", "partition": "a,b"}}"#)).unwrap();
}

#[test]
fn a_job_sees_the_records_of_its_owner() {
    let view = with_two_jobs().view();
    assert_eq!(["ann", "bob"].map(|name| task("f", "1.1.0").sees_user(&view, name)), [true, false]);
    assert!(!task("other", "1.1.0").sees_user(&view, "ann"));
}

#[test]
fn a_request_can_be_refused_before_its_body_is_known() {
    let view = with_two_jobs().view();
    let ann = user("ann", "jobs");
    let viewer = user("vic", "view");
    assert!(ann.require_submission(&view).is_ok() && viewer.require_submission(&view).is_err());
    assert!(ann.require_control(&view, JobId(1)).is_ok() && ann.require_control(&view, JobId(2)).is_err());
}
