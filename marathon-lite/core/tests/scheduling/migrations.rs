//! Apps and pods wait for the run-once apps that they depend on.

use crate::world::{World, path};
use marathon_lite_core::{
    app::Timestamp,
    deployment::DeploymentId,
    scheduler::{Answer, Command, Edit, Force, SecretChange},
    secrets::{Content, Kind, Name},
};
use proto_types::TaskState;
use serde_json::{Value, json};

fn world() -> World {
    World::new(&[("a1", "cpus:8;mem:8000;ports:[31000-31100]")])
}

fn migration(version: u32) -> Value {
    json!({"id": "/shop/migrate", "cmd": format!("migrate{version}"), "runOnce": true})
}

fn web(version: u32) -> Value {
    let strategy = json!({"progressDeadlineSeconds": 10});
    json!({"id": "/shop/web", "cmd": format!("web{version}"), "dependencies": ["/shop/migrate"], "upgradeStrategy": strategy})
}

fn release(version: u32) -> Edit {
    Edit::Apply(json!({"apps": [migration(version), web(version)]}))
}

/// The running migration ends, and some time passes.
fn end(world: &mut World, state: TaskState) {
    world.pass(2);
    let task = world.cluster.alive().find(|(_, task)| task.command.contains("migrate")).expect("a migration").0.clone();
    world.cluster.update(&task, state, world.now.wall);
    world.pass(5);
}

/// The commands of all tasks that were ever launched, sorted.
fn launched(world: &World) -> Vec<&str> {
    let mut commands: Vec<&str> = world.cluster.tasks.values().map(|task| task.command.trim()).collect();
    commands.sort_unstable();
    commands
}

fn failure(world: &World, id: &DeploymentId) -> String {
    world.view().ended[id].failure.clone().unwrap_or_default()
}

/// A world in which the first release runs.
fn released() -> World {
    let mut world = world();
    world.deploy(release(1));
    end(&mut world, TaskState::Finished);
    assert_eq!((world.running(), world.deployments()), (vec!["web1".to_owned()], 0));
    world
}

#[test]
fn a_dependent_waits_for_success_beyond_its_progress_deadline_and_a_leader_change() {
    let mut world = released();
    let id = world.deploy(release(2));
    world.pass(30);
    world.crash();
    world.pass(30);
    assert_eq!(world.running(), ["migrate2", "web1"]);
    let why = world.view().explain(&path("/shop/web"), Timestamp::default()).unwrap().reasons;
    assert_eq!(why, ["waiting until the run-once app /shop/migrate has succeeded"]);
    end(&mut world, TaskState::Finished);
    assert_eq!((world.running(), failure(&world, &id)), (vec!["web2".to_owned()], String::new()));
}

#[test]
fn a_failure_keeps_the_old_version_until_the_migration_has_succeeded() {
    let mut world = released();
    let id = world.deploy(release(2));
    end(&mut world, TaskState::Failed);
    assert!(failure(&world, &id).contains("the run-once app /shop/migrate has failed"), "{}", failure(&world, &id));
    world.crash();
    let again = world.deploy(release(2));
    end(&mut world, TaskState::Failed);
    assert!(failure(&world, &again).contains("proffer logs --stderr /shop/migrate"));
    assert_eq!((launched(&world), world.deployments()), (vec!["migrate1", "migrate2", "migrate2", "web1"], 0));
    world.update("/shop/web", json!({"instances": 2}));
    world.pass(5);
    assert_eq!(world.running(), ["web1", "web1"], "the old version can still be scaled");
    world.deploy(Edit::RestartApp(path("/shop/migrate")));
    world.deploy(release(2));
    end(&mut world, TaskState::Finished);
    assert_eq!(world.running(), ["web2", "web2"]);
}

#[test]
fn a_new_dependent_never_starts_after_a_failure_whenever_the_leader_dies() {
    for effects in 0..40 {
        let mut world = world();
        world.cluster.ends.push(("migrate".to_owned(), TaskState::Failed));
        world.deploy(release(1));
        world.crash_after = Some(effects);
        world.pass(20);
        assert!(!launched(&world).contains(&"web1"), "after {effects} effects");
        assert_eq!(world.deployments(), 0, "after {effects} effects");
    }
}

#[test]
fn a_pod_waits_through_its_group_for_a_migration_of_another_deployment() {
    for (state, running) in [(TaskState::Finished, vec!["pod"]), (TaskState::Failed, vec![])] {
        let mut world = world();
        world.create(migration(1));
        let group = json!({"id": "/front", "dependencies": ["/shop"]});
        world.deploy(Edit::CreateGroup { id: path("/"), body: group });
        let container =
            json!({"name": "a", "exec": {"command": {"shell": "pod"}}, "resources": {"cpus": 1, "mem": 10}});
        world.deploy(Edit::CreatePod(json!({"id": "/front/pod", "containers": [container]})));
        world.pass(10);
        assert_eq!(world.running(), ["migrate1"]);
        end(&mut world, state);
        assert_eq!(world.running(), running);
        assert_eq!(world.deployments(), usize::from(state == TaskState::Failed), "a failed deployment stays listed");
    }
}

#[test]
fn a_forced_deployment_holds_the_dependents_back_too() {
    let mut world = released();
    world.deploy(release(2));
    world.pass(5);
    world.command(Command::Edit { edit: release(3), force: Force::Always, dry_run: false }).expect("it is forced");
    world.pass(5);
    world.crash();
    end(&mut world, TaskState::Failed);
    assert_eq!((launched(&world), world.deployments()), (vec!["migrate1", "migrate2", "migrate3", "web1"], 0));
}

#[test]
fn a_migration_that_misses_its_own_deadline_releases_no_dependent() {
    let mut world = released();
    let mut huge = migration(2);
    huge["cpus"] = json!(100);
    huge["upgradeStrategy"] = json!({"progressDeadlineSeconds": 10});
    let id = world.deploy(Edit::Apply(json!({"apps": [huge, web(2)]})));
    world.pass(30);
    assert!(failure(&world, &id).contains("made no progress"));
    world.update("/shop/migrate", json!({"cpus": 1}));
    end(&mut world, TaskState::Finished);
    assert_eq!(launched(&world), ["migrate1", "migrate2", "web1"]);
}

#[test]
fn a_waiting_app_does_not_hide_the_progress_deadline_of_another() {
    let mut world = world();
    world.create(migration(1));
    let strategy = json!({"progressDeadlineSeconds": 20});
    let huge = json!({"id": "/z", "cmd": "z", "cpus": 100, "dependencies": ["/y"], "upgradeStrategy": strategy});
    let id = world.deploy(Edit::Apply(json!({"apps": [web(1), {"id": "/y", "cmd": "y"}, huge]})));
    world.pass(30);
    assert!(failure(&world, &id).starts_with("/z made no progress"), "{}", failure(&world, &id));
    assert_eq!(launched(&world), ["migrate1", "y"]);
}

#[test]
fn a_failed_migration_is_one_problem_until_the_release_is_deployed_again() {
    let problems = |world: &World| world.view().problems(Timestamp::from_millis(world.now.wall.0));
    let mut world = released();
    world.deploy(release(2));
    end(&mut world, TaskState::Failed);
    world.crash();
    world.pass(5);
    let [problem] = problems(&world).try_into().unwrap();
    assert_eq!((problem.kind.name(), &*problem.remedy), ("run_failed", "proffer app restart /shop/migrate"));
    world.deploy(Edit::RestartApp(path("/shop/migrate")));
    end(&mut world, TaskState::Finished);
    let [problem] = problems(&world).try_into().unwrap();
    assert_eq!(problem.kind.name(), "release_failed", "the web app still has its old release");
    world.deploy(release(2));
    world.pass(5);
    assert_eq!(problems(&world), []);
}

#[test]
fn a_group_version_with_a_failed_migration_is_unproven_whoever_has_made_it() {
    let mut world = released();
    let good = world.view().root.version();
    world.deploy(release(2));
    end(&mut world, TaskState::Failed);
    let undone = world.view().root.version();
    world.create(json!({"id": "/other", "cmd": "other"}));
    let of_other_team = world.view().root.version();
    world.deploy(release(3));
    end(&mut world, TaskState::Finished);
    let both = vec![path("/shop/migrate"), path("/shop/web")];
    for (version, expected) in [(good, Vec::new()), (undone, both.clone()), (of_other_team, both)] {
        let edit = Edit::RollBack { id: path("/shop"), version: Some(version) };
        let answer = world.command(Command::Edit { edit, force: Force::Never, dry_run: true });
        let Ok(Answer::Planned(plan)) = answer else { panic!("{answer:?}") };
        assert_eq!(world.view().unproven_in(&plan, version), expected);
    }
}

#[test]
fn a_finished_migration_only_runs_again_if_a_request_names_it() {
    for undoes_deployment in [true, false] {
        let mut world = released();
        let good = world.view().root.version();
        let mut huge = web(2);
        huge["cpus"] = json!(100);
        huge["upgradeStrategy"] = json!({});
        let id = world.deploy(Edit::Apply(json!({"apps": [migration(2), huge]})));
        end(&mut world, TaskState::Finished);
        let edit = Edit::RollBack { id: path("/shop"), version: Some(good) };
        let of_group = Command::Edit { edit, force: Force::Always, dry_run: false };
        world.command(if undoes_deployment { Command::EndDeployment { id, revert: true } } else { of_group }).unwrap();
        world.crash();
        world.pass(20);
        world.deploy(Edit::UpdateGroup { id: path("/shop"), body: json!({"scaleBy": 2}) });
        world.pass(20);
        assert_eq!((launched(&world), world.deployments()), (vec!["migrate1", "migrate2", "web1", "web1"], 0));
        world.deploy(Edit::RestartApp(path("/shop/migrate")));
        world.pass(5);
        assert_eq!(world.running(), ["migrate1", "web1", "web1"]);
    }
}

#[test]
fn other_labels_do_not_turn_a_migration_into_a_service() {
    let mut world = released();
    for (labels, runs_once) in [(json!({"GIT_SHA": "abc"}), true), (json!({"PROFFER_RUN_ONCE": "false"}), false)] {
        world.update("/shop/migrate", json!({"labels": labels}));
        assert_eq!(world.view().root.app(&path("/shop/migrate")).unwrap().run_once.is_some(), runs_once);
        end(&mut world, TaskState::Finished);
    }
}

#[test]
fn a_renamed_app_without_additional_instances_stops_between_the_migration_and_its_successor() {
    for (state, running) in [(TaskState::Failed, "old"), (TaskState::Finished, "new")] {
        let single = |name: &str| {
            let strategy = json!({"minimumHealthCapacity": 0, "maximumOverCapacity": 0});
            json!({"id": format!("/shop/{name}"), "cmd": name, "dependencies": ["/shop/migrate"], "upgradeStrategy": strategy})
        };
        let group = |apps: Value| Edit::UpdateGroup { id: path("/shop"), body: json!({"apps": apps}) };
        let mut world = world();
        world.deploy(group(json!([migration(1), single("old")])));
        end(&mut world, TaskState::Finished);
        let id = world.deploy(group(json!([migration(2), single("new")])));
        world.pass(5);
        assert_eq!(world.running(), ["migrate2", "old"]);
        let view = world.view();
        let plan = view.deployments[&id].steps.iter().flat_map(|step| &step.actions);
        let last: Vec<String> = plan.skip(2).map(|action| format!("{} {}", action.name(), action.id)).collect();
        assert_eq!(last, ["StopApplication /shop/old", "ScaleApplication /shop/new"]);
        world.crash();
        end(&mut world, state);
        world.pass(30);
        assert_eq!(world.running(), [running]);
        if state == TaskState::Failed {
            let why = world.view().explain(&path("/shop/old"), Timestamp::default()).unwrap().deployments;
            assert!(why[0].contains("has failed at /shop/new") && why[1].contains("removes it after"), "{why:?}");
        }
    }
}

#[test]
fn a_run_counts_as_a_migration_until_its_end_if_another_app_depends_on_it() {
    let is_migrating = |world: &World| {
        world.view().explain(&path("/shop/migrate"), Timestamp::from_millis(world.now.wall.0)).unwrap().is_migrating
    };
    for (mut world, has_dependent) in [(released(), true), (world(), false)] {
        world.deploy(Edit::Apply(json!({"apps": [migration(2)]})));
        world.pass(20);
        assert_eq!((world.deployments(), is_migrating(&world)), (0, has_dependent));
        end(&mut world, TaskState::Failed);
        assert!(!is_migrating(&world));
    }
}

fn change_value(world: &mut World, kind: Kind, change: SecretChange) {
    let name = Name::new(kind, "/shop/value").unwrap();
    world.command(Command::Secret { name, change, force: Force::IfFailing }).unwrap();
}

fn set_value(world: &mut World, kind: Kind, value: &str) {
    change_value(world, kind, SecretChange::Set(Content(value.as_bytes().into())));
}

/// The migration's program is a configuration file, and both apps have the password. The file's second value is running.
fn with_second_file() -> World {
    let mut world = world();
    set_value(&mut world, Kind::Secret, "first");
    set_value(&mut world, Kind::Config, "first");
    let mut apps = [migration(1), web(1)];
    for app in &mut apps {
        app["secrets"] = json!({"password": {"source": "secret:/shop/value"}});
        app["env"] = json!({"PASSWORD": {"secret": "password"}});
    }
    apps[0]["secrets"]["code"] = json!({"source": "config:/shop/value"});
    apps[0]["env"]["CODE"] = json!({"secret": "code"});
    world.deploy(Edit::Apply(json!({"apps": apps})));
    end(&mut world, TaskState::Finished);
    world.pass(20);
    set_value(&mut world, Kind::Config, "second");
    world
}

#[test]
fn a_password_reaches_its_app_and_does_not_repeat_a_migration_whose_file_has_failed() {
    let mut world = with_second_file();
    end(&mut world, TaskState::Failed);
    set_value(&mut world, Kind::Secret, "second");
    world.pass(30);
    assert_eq!(launched(&world), ["migrate1", "migrate1", "web1", "web1"]);
    let passwords: Vec<&str> = world.cluster.alive().map(|(_, task)| task.environment["PASSWORD"].as_str()).collect();
    assert_eq!(passwords, ["second"]);
}

#[test]
fn the_rollback_of_its_file_does_not_run_a_migration() {
    let mut world = with_second_file();
    end(&mut world, TaskState::Finished);
    change_value(&mut world, Kind::Config, SecretChange::RollBack(None));
    world.pass(30);
    assert_eq!((launched(&world), world.deployments()), (vec!["migrate1", "migrate1", "web1"], 0));
}

#[test]
fn a_rollback_does_not_count_the_failed_file_of_a_migration_as_run() {
    let mut world = with_second_file();
    end(&mut world, TaskState::Failed);
    let version = world.view().root_versions.versions_of(&path("/")).into_iter().nth(1);
    for _ in 0..2 {
        world.deploy(Edit::RollBack { id: path("/shop"), version });
        world.pass(30);
        let view = world.view();
        assert_eq!(view.root.app(&path("/shop/migrate")).unwrap().secrets["code"], "config:/shop/value@1");
    }
}
