//! Stored secrets and configuration files, and the deployments that their changes start.

use crate::world::{World, path};
use access::{Identity, Kind as Principal};
use marathon_lite_core::{
    scheduler::{Answer, Command, Config, Edit, Force, Refused, SecretChange},
    secrets::{Content, Entry, Kind, Name},
};
use proto_types::TaskState;
use serde_json::{Value, json};

const AGENTS: [(&str, &str); 1] = [("a", "cpus:4;mem:4096;disk:1000;ports:[31000-31100]")];

fn name() -> Name {
    Name::new(Kind::Secret, "/shop/pw").unwrap()
}

fn change(world: &mut World, change: SecretChange) -> Result<Answer, Refused> {
    let answer = world.command(Command::Secret { name: name(), change, force: Force::Never });
    world.pass(3);
    answer
}

fn set(world: &mut World, value: &str) -> Result<Answer, Refused> {
    change(world, SecretChange::Set(Content(value.as_bytes().into())))
}

fn app(id: &str, source: &str) -> Value {
    json!({
        "id": id, "cmd": "serve", "cpus": 0.1, "mem": 16,
        "secrets": {"pw": {"source": source}}, "env": {"PW": {"secret": "pw"}},
    })
}

/// `/shop/web` runs with the value `one`.
fn shop(config: Config) -> World {
    let mut world = World::with(config, &AGENTS);
    set(&mut world, "one").unwrap();
    world.create(app("/shop/web", "secret:/shop/pw"));
    world.pass(3);
    world
}

/// The values that running tasks got.
fn values(world: &World) -> Vec<String> {
    let mut values: Vec<String> =
        world.cluster.alive().filter_map(|(_, task)| task.environment.get("PW").cloned()).collect();
    values.sort();
    values
}

fn current(world: &World) -> u32 {
    world.view().secrets.entry(&name()).unwrap().current
}

fn refusal(answer: Result<Answer, Refused>) -> String {
    match answer.unwrap_err() {
        Refused::Request(refusal) => refusal.to_string(),
        other => format!("{other:?}"),
    }
}

#[test]
fn a_new_value_reaches_apps_and_pods_and_a_rollback_restores_the_previous_one() {
    let mut world = shop(Config::default());
    let container = json!({"name": "c", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": "x"}}});
    world.deploy(Edit::CreatePod(json!({
        "id": "/shop/pod", "containers": [container],
        "secrets": {"pw": {"source": "secret:/shop/pw"}}, "environment": {"PW": {"secret": "pw"}},
    })));
    world.pass(3);
    assert_eq!(values(&world), ["one", "one"]);
    set(&mut world, "two\n").unwrap();
    assert_eq!(values(&world), ["two", "two"]);
    world.crash();
    change(&mut world, SecretChange::RollBack(None)).unwrap();
    assert_eq!(values(&world), ["one", "one"]);
    assert!(refusal(change(&mut world, SecretChange::RollBack(None))).contains("has no earlier version"));
    set(&mut world, "three").unwrap();
    change(&mut world, SecretChange::RollBack(None)).unwrap();
    assert_eq!(current(&world), 1, "the version that was rolled back is skipped");
    change(&mut world, SecretChange::RollBack(Some(2))).unwrap();
    assert_eq!(values(&world), ["two", "two"]);
    assert!(!format!("{:?} {:?} {:?}", world.events, world.records, world.view()).contains("three"));
}

#[test]
fn the_same_value_or_file_restarts_nothing() {
    let mut world = shop(Config::default());
    set(&mut world, "two").unwrap();
    let launched = world.cluster.ever_launched.len();
    set(&mut world, "two").unwrap();
    world.deploy(Edit::Apply(json!({"apps": [app("/shop/web", "secret:shop/pw")]})));
    world.pass(3);
    assert_eq!((current(&world), world.cluster.ever_launched.len()), (2, launched));
}

#[test]
fn an_earlier_version_of_an_app_has_its_earlier_value() {
    let mut world = shop(Config::default());
    let first = world.view().root.app(&path("/shop/web")).unwrap().version;
    set(&mut world, "two").unwrap();
    world.update("/shop/web", json!({"version": first.to_string()}));
    world.pass(3);
    assert_eq!((values(&world), current(&world)), (vec!["one".to_owned()], 2));
}

#[test]
fn rolling_back_a_stuck_deployment_restores_the_value_and_keeps_the_old_instances() {
    for is_by_deployment in [false, true] {
        let mut world = World::with(Config::default(), &AGENTS);
        set(&mut world, "one").unwrap();
        // No variable can hold this, so no instance starts with it.
        set(&mut world, "\0").unwrap();
        change(&mut world, SecretChange::RollBack(None)).unwrap();
        world.create(app("/shop/web", "secret:/shop/pw"));
        world.pass(3);
        let stuck = change(&mut world, SecretChange::RollBack(Some(2)));
        let Ok(Answer::Deployed { deployment, .. }) = stuck else { panic!("{stuck:?}") };
        assert!(matches!(set(&mut world, "three"), Err(Refused::Locked(_))));
        world.crash();
        world.pass(1);
        assert_eq!((current(&world), world.deployments()), (2, 1));
        let command = match is_by_deployment {
            true => Command::EndDeployment { id: deployment, revert: true },
            false => Command::Secret { name: name(), change: SecretChange::RollBack(None), force: Force::Never },
        };
        world.command(command).unwrap();
        world.pass(3);
        world.crash();
        assert_eq!((current(&world), world.deployments(), world.cluster.ever_launched.len()), (1, 0, 1));
        assert_eq!(values(&world), ["one"]);
    }
}

#[test]
fn missing_secrets_are_refused_by_name() {
    let mut world = shop(Config::default());
    for (source, why) in [
        ("secret:/shop/other", "the secret /shop/other does not exist"),
        ("config:/shop/pw", "the configuration file /shop/pw does not exist"),
        ("secret:/shop/pw@2", "the secret /shop/pw has no version 2"),
        ("secret:/shop/PW", "small letters"),
    ] {
        let said = refusal(world.edit(Edit::CreateApp(app("/shop/new", source))));
        assert!(said.contains("/secrets/pw/source") && said.contains(why), "{said}");
    }
}

#[test]
fn only_unused_values_are_dropped_and_no_number_returns() {
    let mut world = shop(Config { versions_kept: 3, ..Config::default() });
    for value in ["2", "3", "4", "5"] {
        set(&mut world, value).unwrap();
    }
    let stored = |world: &World| world.store.keys().filter(|key| key.starts_with("secret-values/")).count();
    assert_eq!(stored(&world), 3);
    assert!(refusal(change(&mut world, SecretChange::RollBack(Some(2)))).contains("has no version 2"));
    assert!(refusal(change(&mut world, SecretChange::Remove)).contains("is used by /shop/web"));
    world.deploy(Edit::DeleteApp(path("/shop/web")));
    world.pass(3);
    change(&mut world, SecretChange::Remove).unwrap();
    world.crash();
    assert_eq!((stored(&world), world.view().secrets.list(Kind::Secret).count()), (0, 0));
    set(&mut world, "new").unwrap();
    assert_eq!(current(&world), 6);
}

#[test]
fn the_path_decides_who_may_set_and_use_a_secret() {
    let user = |permissions: &str| {
        Some(Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Principal::User, "joe") })
    };
    let mut world = World::new(&AGENTS);
    world.caller = user("deploy:/shop");
    set(&mut world, "one").unwrap();
    world.create(app("/shop/web", "secret:/shop/pw"));
    world.pass(3);
    set(&mut world, "two").unwrap();

    world.caller = user("view,deploy:/bank");
    for one in [SecretChange::Set(Content([].into())), SecretChange::RollBack(None), SecretChange::Remove] {
        assert!(matches!(change(&mut world, one), Err(Refused::Forbidden(_))));
    }
    for source in ["secret:/shop/pw", "secret:/bank/../shop/pw@1", "secret:/shop/missing"] {
        let answer = world.edit(Edit::CreateApp(app("/bank/web", source)));
        assert!(matches!(answer, Err(Refused::Forbidden(_))), "{source}: {answer:?}");
    }

    world.caller = user("deploy:/");
    world.create(app("/bank/web", "secret:/shop/pw"));
    world.pass(3);
    world.caller = user("deploy:/shop");
    assert!(refusal(set(&mut world, "three")).contains("deploy:/bank/web"));
    assert_eq!((current(&world), values(&world)), (2, vec!["two".to_owned(); 2]));
}

#[test]
fn a_value_that_a_variable_cannot_hold_is_refused_before_anything_stops() {
    let mut world = shop(Config::default());
    let why = refusal(set(&mut world, "t\0w\0o\0"));
    assert!(why.contains("/shop/web uses the secret /shop/pw as a variable"), "{why}");
    assert_eq!((current(&world), values(&world)), (1, vec!["one".to_owned()]));
}

#[test]
fn the_rollback_of_an_app_keeps_later_values() {
    let mut world = shop(Config { versions_kept: 3, ..Config::default() });
    world.update("/shop/web", json!({"cmd": "new"}));
    world.pass(3);
    for value in ["2", "3", "4", "5"] {
        set(&mut world, value).unwrap();
    }
    world.deploy(Edit::RollBack { id: path("/shop/web"), version: None });
    world.pass(3);
    assert_eq!([world.running(), values(&world)], [["serve"], ["5"]]);
}

#[test]
fn the_rollback_after_a_failed_migration_reverts_the_value_for_all_services() {
    let mut world = shop(Config::default());
    let [mut migrate, mut api] = ["/shop/migrate", "/shop/api"].map(|id| app(id, "secret:/shop/pw"));
    migrate["cmd"] = "migrate".into();
    migrate["runOnce"] = true.into();
    api["dependencies"] = json!(["/shop/migrate"]);
    world.cluster.ends = vec![("migrate".to_owned(), TaskState::Finished)];
    world.deploy(Edit::Apply(json!({"apps": [migrate, api]})));
    world.pass(5);
    world.cluster.ends = vec![("migrate".to_owned(), TaskState::Failed)];
    set(&mut world, "wrong").unwrap();
    world.pass(5);
    world.crash();
    assert_eq!((values(&world), world.deployments()), (vec!["one".to_owned(), "wrong".to_owned()], 1));
    change(&mut world, SecretChange::RollBack(None)).unwrap();
    assert_eq!((current(&world), values(&world), world.deployments()), (1, vec!["one".to_owned(); 2], 0));
}

#[test]
fn the_value_that_worked_returns_after_forced_and_repeated_rollouts() {
    for next in ["wrong", "wrong too"] {
        let mut world = shop(Config::default());
        world.cluster.held = Some("a");
        let Ok(Answer::Deployed { deployment, .. }) = set(&mut world, "wrong") else { panic!() };
        let rollback = world.edit(Edit::RollBack { id: path("/shop/web"), version: None });
        assert!(refusal(rollback).contains("`proffer secret rollback /shop/pw 1`"));
        world.command(Command::EndDeployment { id: deployment, revert: false }).unwrap();
        let Ok(Answer::Deployed { deployment, .. }) = set(&mut world, next) else { panic!() };
        world.command(Command::EndDeployment { id: deployment, revert: true }).unwrap();
        assert_eq!((current(&world), values(&world), world.deployments()), (1, vec!["one".to_owned()], 0));
    }
}

#[test]
fn versions_stay_while_the_jobs_of_any_framework_need_them() {
    let hold = |world: &mut World, framework: &str, job: Option<u64>| {
        let holds = job.map(|job| ("secret:/shop/pw@1".to_owned(), job)).into_iter().collect();
        world.command(Command::HoldSecrets { framework: framework.to_owned(), holds }).unwrap();
    };
    for force in [false, true] {
        let mut world = World::with(Config { versions_kept: 3, ..Config::default() }, &AGENTS);
        set(&mut world, "one").unwrap();
        hold(&mut world, "batch", Some(7));
        hold(&mut world, "other", Some(8));
        hold(&mut world, "batch", None);
        world.crash();
        for value in ["2", "3", "4", "5"] {
            set(&mut world, value).unwrap();
        }
        assert!(
            refusal(change(&mut world, SecretChange::Remove)).contains("job 8 of the framework other needs version 1")
        );
        hold(&mut world, "other", force.then_some(8));
        world.command(Command::Secret { name: name(), change: SecretChange::Remove, force: force.into() }).unwrap();
    }
}

#[test]
fn the_rollback_of_a_later_deployment_keeps_a_value_that_was_rolled_out() {
    let mut world = shop(Config::default());
    set(&mut world, "two").unwrap();
    world.update("/shop/web", app("/shop/web", "secret:/shop/pw@1"));
    world.pass(3);
    world.cluster.held = Some("a");
    let answer = world.edit(Edit::Apply(json!({"apps": [app("/shop/web", "secret:/shop/pw")]})));
    let Ok(Answer::Deployed { deployment, .. }) = answer else { panic!("{answer:?}") };
    world.command(Command::EndDeployment { id: deployment, revert: true }).unwrap();
    assert_eq!((current(&world), values(&world)), (2, vec!["one".to_owned()]));
}

#[test]
fn only_the_deployments_of_its_users_groups_block_a_secret() {
    let mut world = shop(Config { deployments_max: 1, ..Config::default() });
    let stuck = |id| json!({"id": id, "cmd": "serve", "cpus": 64});
    world.create(stuck("/lab/large"));
    set(&mut world, "two").unwrap();
    assert_eq!(values(&world), ["two"]);
    world.create(stuck("/shop/large"));
    assert!(refusal(set(&mut world, "three")).contains("the group /shop may have 1"));
    assert_eq!(current(&world), 2);
}

fn publish(world: &mut World) -> Entry {
    let entry = world.view().secrets.entry(&name()).unwrap().clone();
    let change = SecretChange::Published(entry.clone().into());
    world.command(Command::Secret { name: name(), change, force: Force::Never }).unwrap();
    entry
}

#[test]
fn a_published_name_leaves_the_store_and_a_new_leader_takes_it_again() {
    let mut world = shop(Config::default());
    let entry = publish(&mut world);
    world.crash();
    assert!(world.view().secrets.entries().is_empty());
    world.update("/shop/web", json!({"instances": 2}));
    world.pass(3);
    assert_eq!(values(&world), ["one"]);
    change(&mut world, SecretChange::Take(entry, vec![(1, Content(b"one"[..].into()))])).unwrap();
    assert_eq!(values(&world), ["one", "one"]);
    assert!(!world.view().secrets.is_stored(&name()));
}

#[test]
fn a_change_stays_in_the_store_with_all_values_until_it_is_rolled_out() {
    let mut world = shop(Config::default());
    let outdated = publish(&mut world);
    let two = SecretChange::Set(Content(b"two"[..].into()));
    world.command(Command::Secret { name: name(), change: two, force: Force::Never }).unwrap();
    publish(&mut world);
    world.crash();
    world.pass(30);
    change(&mut world, SecretChange::Published(outdated.into())).unwrap();
    world.crash();
    assert!([1, 2].iter().all(|version| world.view().secrets.content(&name(), Some(*version)).is_ok()));
    publish(&mut world);
    assert!(!world.view().secrets.is_stored(&name()));
}

#[test]
fn a_crash_loop_does_not_bring_back_a_replaced_value() {
    let mut world = shop(Config::default());
    set(&mut world, "two").unwrap();
    world.pass(20);
    for _ in 0..15 {
        assert!(values(&world).iter().all(|value| value == "two"), "{:?}", values(&world));
        for one in world.instances() {
            world.cluster.update(&one.id, TaskState::Failed, world.now.wall);
        }
        world.pass(3);
    }
}
