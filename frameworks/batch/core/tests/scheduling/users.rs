//! Stored jobs follow the present permissions of their users.

use crate::{
    permissions::{ask, submit, task, user},
    world::World,
};
use access::{Identity, Kind, OWNER};
use batch_api::JobId;
use batch_core::{Caller, Command, Input, UserState};
use std::sync::Arc;

const JOB: &str = r#"{"command": ["a"]}"#;

fn present(name: &str, permissions: &str) -> UserState {
    let Caller::Checked(identity) = user(name, permissions) else { unreachable!() };
    UserState::Present(identity)
}

fn say_of_ann(world: &mut World, state: UserState) {
    world.input(Input::Users([("ann".to_owned(), state)].into()));
    world.settle();
}

/// Ann's job 1 runs, her job 2 waits for it, and job 3 is her schedule.
fn with_jobs_of_ann() -> World {
    let mut world = World::new(&[("n1", "cpus:1;mem:4096")]);
    for spec in [JOB, JOB, r#"{"command": ["a"], "schedule": "* * * * *"}"#] {
        ask(&mut world, &user("ann", "jobs"), submit("anonymous", spec)).unwrap();
    }
    world.pass(2);
    world
}

#[test]
fn nothing_new_starts_for_a_user_who_is_removed_or_has_lost_the_permission() {
    for (state, why) in [(UserState::Removed, "ann was removed"), (present("ann", "view"), "lacks the permission jobs")]
    {
        let mut world = with_jobs_of_ann();
        say_of_ann(&mut world, state);
        let child = ask(&mut world, &task("f", "1.1.0"), submit("anonymous", JOB));
        world.finish_all();
        let requeue = ask(&mut world, &user("op", "operator"), Command::Requeue { job: JobId(1), elements: None });
        world.pass(120);
        assert_eq!((world.running().len(), world.view().jobs.len()), (0, 3));
        let reasons = [2, 3].map(|job| world.view().why(JobId(job), world.now).unwrap());
        for said in reasons.into_iter().chain([child, requeue].map(|answer| answer.unwrap_err().to_string())) {
            assert!(said.contains(why), "{said}");
        }
        say_of_ann(&mut world, present("ann", "jobs"));
        world.pass(60);
        assert_eq!((world.running().len(), world.view().jobs.len()), (1, 4));
    }
}

#[test]
fn a_job_with_a_file_over_one_of_the_system_waits_while_its_user_lacks_privileged() {
    let mut world = World::new(&[]);
    let spec = r#"{"command": ["a"], "secret_files": {"/etc/passwd": "secret:/shop/pw@1"}}"#;
    ask(&mut world, &user("ann", "jobs,deploy:/shop,privileged"), submit("anonymous", spec)).unwrap();
    for (permissions, is_stopped) in [("jobs,deploy:/shop", true), ("jobs,deploy:/shop,privileged", false)] {
        say_of_ann(&mut world, present("ann", permissions));
        let why = world.view().why(JobId(1), world.now).unwrap();
        assert_eq!(why.contains("lacks the permission privileged"), is_stopped, "{why}");
    }
}

#[test]
fn a_new_leader_waits_for_the_masters_answer() {
    let mut world = with_jobs_of_ann();
    world.config.awaits_users = true;
    world.crash();
    world.finish_all();
    world.pass(2);
    assert!(world.running().is_empty());
    say_of_ann(&mut world, present("ann", "jobs"));
    world.pass(2);
    assert_eq!(world.running(), ["2.1.0"]);
    assert_eq!(world.job(JobId(2)).submitter.as_deref(), Some("user:ann"));
}

#[test]
fn a_successor_gets_the_waiting_jobs_and_runs_them_as_their_own_unix_user() {
    let mut world = with_jobs_of_ann();
    say_of_ann(&mut world, present("bob", "jobs"));
    world.crash();
    let users = |job| Some(world.job(JobId(job))).map(|job| format!("{} {:?}", job.user, job.spec.run_as)).unwrap();
    assert_eq!([1, 2, 3].map(users), [r#"ann Some("unix-ann")"#, r#"bob Some("unix-bob")"#, r#"bob Some("unix-bob")"#]);
}

#[test]
fn only_operators_run_code_under_the_id_of_another_owner() {
    let with_ids = |name, permissions: &str| {
        let permissions = permissions.parse().unwrap();
        let unix_user = Some(OWNER.to_owned());
        Caller::Checked(Arc::new(Identity { permissions, unix_user, ..Identity::new(Kind::User, name) }))
    };
    let mut world = World::new(&[]);
    ask(&mut world, &with_ids("sam~2", "jobs"), submit("sam", JOB)).unwrap();
    let job = world.job(JobId(1));
    assert_eq!((job.user.as_str(), job.spec.run_as.as_deref()), ("sam~2", Some(OWNER)));
    let refusal = ask(&mut world, &with_ids("bob", "jobs,jobs:all"), submit("ann", JOB)).unwrap_err().to_string();
    assert!(refusal.contains("under the Unix id of ann"), "{refusal}");
    ask(&mut world, &with_ids("op", "operator"), submit("ann", JOB)).unwrap();
}
