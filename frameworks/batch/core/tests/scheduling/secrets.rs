//! Jobs with secrets and configuration files.

use crate::world::World;
use access::{Identity, Kind};
use batch_api::{JobId, Spec};
use batch_core::{Caller, Input, SecretValues};
use std::sync::Arc;

const JOB: &str = r#"{"command": ["a"], "array": "1-2%1",
    "secret_environment": {"PW": "secret:/shop/pw@1"}, "secret_files": {"pw.txt": "secret:/shop/pw@1"}}"#;

fn values(value: &[u8]) -> SecretValues {
    SecretValues([("secret:/shop/pw@1".parse().unwrap(), Arc::from(value))].into())
}

fn supply(world: &mut World, job: JobId, values: Result<SecretValues, String>) {
    world.input(Input::Secrets { job, values });
    world.pass(10);
}

#[test]
fn each_leader_needs_the_values_and_none_stores_them() {
    let mut world = World::new(&[("n1", "cpus:4;mem:4096")]);
    let job = world.submit("ann", JOB);
    supply(&mut world, job, Err("it does not answer".to_owned()));
    assert!(world.running().is_empty());
    assert!(world.view().why(job, world.now).unwrap().ends_with("it does not answer"));

    supply(&mut world, job, Ok(values(b"hunter2\r\n")));
    let task = Arc::clone(&world.tasks.values().next().unwrap().info);
    assert_eq!(task.command.environment["PW"], "hunter2");
    let files: Vec<_> = task.command.secret_files().map(|(path, uri)| (path, uri.secret_content().unwrap())).collect();
    assert_eq!(files, [("pw.txt", b"hunter2\r\n".to_vec())]);
    assert!(world.store.values().all(|stored| !String::from_utf8_lossy(stored).contains("hunter2")));
    assert!(!format!("{:?} {:?}", world.view(), world.events).contains("hunter2"));

    world.crash();
    world.pass(2);
    world.finish_all();
    world.pass(10);
    assert_eq!((world.running().len(), world.view().without_secrets().count()), (0, 1));
    supply(&mut world, job, Ok(values(b"hunter2")));
    world.finish_all();
    world.pass(2);
    assert_eq!((world.outcome(job), world.view().without_secrets().count()), ("COMPLETED", 0));
}

#[test]
fn values_that_no_task_can_take_are_refused() {
    let spec: Spec = serde_json::from_str(JOB).unwrap();
    let why = |spec: &Spec, value: &[u8]| values(value).check(spec).unwrap_err().to_string();
    assert!(why(&spec, b"\xff").contains("secret:/shop/pw@1 is not UTF-8"));
    assert!(why(&spec, &vec![b'x'; 128 << 10]).contains("too large for a variable"));
    let value = vec![b'x'; 64 << 10];
    values(&value).check(&spec).unwrap();
    assert!(why(&Spec { tasks: Some(100), ..spec }, &value).contains("the limit for this job"));
}

#[test]
fn a_file_over_one_of_the_system_needs_the_permission_privileged() {
    let spec: Spec = serde_json::from_str(&JOB.replace("pw.txt", "/etc/passwd")).unwrap();
    let allowed = |permissions: &str| {
        let identity = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Kind::User, "ann") };
        Caller::Checked(Arc::new(identity)).require_sources(&spec).is_ok()
    };
    assert_eq!(["deploy:/shop", "deploy:/shop,privileged"].map(allowed), [false, true]);
}

#[test]
fn a_source_needs_the_permission_to_deploy_to_its_path() {
    let spec: Spec = serde_json::from_str(JOB).unwrap();
    let allowed = |permissions: &str| {
        let identity = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Kind::User, "ann") };
        Caller::Checked(Arc::new(identity)).require_sources(&spec).is_ok()
    };
    assert_eq!(["deploy:/shop", "deploy:/shop/pw", "deploy:/sho", "jobs"].map(allowed), [true, true, false, false]);
}
