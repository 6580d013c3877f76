//! What commands say and refuse when older code would meet newer data, and how releases of 0.5 are read.

use crate::{
    cluster::Task,
    releases::{SIZE, force, reboot, serve, start, tasks},
    reservations,
    world::{World, path},
};
use marathon_lite_core::{
    app::Timestamp,
    run_spec::RunSpec,
    scheduler::{Answer, Command, Edit, Force, Refused, SecretChange},
    secrets::{Content, Kind, Name},
};
use proto_types::{
    TaskId, TaskState,
    problem::{Problem, ProblemKind},
};
use serde_json::{Value, json};

fn world(fields: &Value) -> World {
    start(reservations::world(&[("a1", SIZE)]), fields)
}

fn with_volume() -> Value {
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 5}}]);
    json!({"instances": 1, "container": {"type": "MESOS", "volumes": volumes}})
}

fn with_fixed_port(check: &Value) -> Value {
    json!({"instances": 1, "requirePorts": true, "portDefinitions": [{"port": 31_000}], "healthChecks": [check]})
}

/// Carries a command out, and returns the notes of its deployment.
fn notes_of(world: &mut World, command: Command) -> String {
    let answer = world.command(command);
    let Ok(Answer::Deployed { deployment, .. }) = answer else { panic!("{answer:?}") };
    let view = world.view();
    let outline = match view.deployments.get(&deployment) {
        Some(running) => running.outline(),
        None => view.ended[&deployment].outline.clone().unwrap(),
    };
    serve(world, 8);
    outline.notes.iter().map(|note| note.text.as_str()).collect::<Vec<_>>().join("\n")
}

const fn forced(edit: Edit) -> Command {
    Command::Edit { edit, force: Force::Always, dry_run: false }
}

fn state(world: &World) -> &'static str {
    let view = world.view();
    view.releases_of(&RunSpec::find(&view.root, &path("/web")).unwrap()).unwrap().state_name()
}

#[test]
fn a_release_that_keeps_its_app_down_fails_after_two_minutes_or_its_own_grace_period() {
    let default = json!({"protocol": "TCP", "intervalSeconds": 5, "timeoutSeconds": 1, "maxConsecutiveFailures": 0});
    let mut slow = default.clone();
    slow["gracePeriodSeconds"] = 400.into();
    for (check, limit) in [(default, 120), (slow, 400)] {
        let mut world = world(&with_fixed_port(&check));
        force(&mut world, json!({"cmd": "hang"}));
        serve(&mut world, 40);
        let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
        assert_eq!(problems.len(), 1, "{problems:?}");
        serve(&mut world, limit - 50);
        assert_eq!((world.running(), state(&world)), (vec!["hang".to_owned()], "trial"));
        serve(&mut world, 25);
        assert_eq!((world.running(), state(&world)), (vec!["good".to_owned()], "failed"));
    }
}

fn summary(world: &World) -> String {
    world.view().explain(&path("/web"), Timestamp::from_millis(world.now.wall.0)).unwrap().summary
}

fn problem(world: &World) -> Problem {
    world.view().problems(Timestamp::from_millis(world.now.wall.0)).remove(0)
}

/// Lets every instance that `is_broken` chooses crash, until the release has failed.
fn crash_until_given_up(world: &mut World, is_broken: impl Fn(&Task) -> bool) {
    for _ in 0..60 {
        let broken = world.cluster.alive().filter(|(_, task)| is_broken(task));
        let broken: Vec<TaskId> = broken.map(|(id, _)| id.clone()).collect();
        for id in &broken {
            world.cluster.update(id, TaskState::Failed, world.now.wall);
        }
        serve(world, 1);
        if state(world) == "failed" && !world.cluster.alive().any(|(_, task)| is_broken(task)) {
            return serve(world, 5);
        }
    }
    panic!("the release has not failed: {}", summary(world));
}

#[test]
fn the_crash_loop_of_a_release_ends_when_the_working_one_has_taken_its_place() {
    let mut world = world(&json!({}));
    force(&mut world, json!({"cmd": "late"}));
    crash_until_given_up(&mut world, |task| task.command.starts_with("late"));
    assert_eq!(world.running(), ["good"; 4]);
    let summary = summary(&world);
    assert!(summary.starts_with("4 of 4 instances are in service: its release has failed"), "{summary}");
    assert_eq!(problem(&world).kind, ProblemKind::ReleaseFailed);
}

#[test]
fn a_group_rollback_skips_a_volume_that_was_taken_over_and_an_app_rollback_warns() {
    let mut world = world(&with_volume());
    let version = Some(world.view().root.version());
    force(&mut world, json!({"cmd": "newer"}));
    let notes = notes_of(&mut world, forced(Edit::RollBack { id: path("/"), version }));
    assert!(notes.contains("/web is not rolled back") && notes.contains("proffer app rollback /web"), "{notes}");
    assert_eq!(world.running(), ["newer"]);
    let notes = notes_of(&mut world, forced(Edit::RollBack { id: path("/web"), version: None }));
    assert!(notes.contains("/web returns to an earlier release"), "{notes}");
    assert_eq!(world.running(), ["good"]);
}

#[test]
fn a_version_of_another_app_that_contains_a_failing_release_is_unproven() {
    let mut world = world(&json!({}));
    force(&mut world, json!({"cmd": "crash"}));
    let version = world.view().root.version();
    world.create(json!({"id": "/other", "cmd": "other", "instances": 0}));
    let edit = Edit::RollBack { id: path("/"), version: Some(version) };
    let answer = world.command(Command::Edit { edit, force: Force::Never, dry_run: true });
    let Ok(Answer::Planned(plan)) = answer else { panic!("{answer:?}") };
    assert_eq!(world.view().unproven_in(&plan, version), [path("/web")]);
}

#[test]
fn a_first_release_that_is_suspended_during_its_trial_is_the_working_one() {
    let mut world = start(World::with_exact(reservations::config(), &[("a1", SIZE)]), &json!({}));
    assert_eq!(state(&world), "trial");
    for change in [json!({"instances": 0}), json!({"cmd": "crash"}), json!({"instances": 1})] {
        force(&mut world, change);
    }
    serve(&mut world, 30);
    assert_eq!(world.running(), ["good"]);
}

fn set(value: &str) -> SecretChange {
    SecretChange::Set(Content(value.as_bytes().into()))
}

fn change_secret(change: SecretChange) -> Command {
    Command::Secret { name: Name::new(Kind::Secret, "/password").unwrap(), change, force: Force::IfFailing }
}

fn with_secret(fields: &Value) -> World {
    let mut world = reservations::world(&[("a1", SIZE)]);
    world.command(change_secret(set("first"))).unwrap();
    let mut fields = fields.clone();
    fields["secrets"] = json!({"p": {"source": "secret:/password"}});
    fields["env"] = json!({"P": {"secret": "p"}});
    start(world, &fields)
}

#[test]
fn a_new_secret_does_not_count_as_newer_data() {
    let mut world = with_secret(&with_volume());
    world.create(json!({
        "id": "/user", "cmd": "user", "healthChecks": [{"protocol": "TCP"}],
        "secrets": {"p": {"source": "secret:/password"}}, "env": {"P": {"secret": "p"}},
    }));
    serve(&mut world, 8);
    world.cluster.ends.push(("user".to_owned(), TaskState::Failed));
    notes_of(&mut world, change_secret(set("second")));
    let id = world.view().deployments.keys().next().unwrap().clone();
    assert_eq!(notes_of(&mut world, Command::EndDeployment { id, revert: true }), "");
    let database = world.cluster.alive().find(|(_, task)| !task.volumes.is_empty()).unwrap().1;
    assert_eq!(database.environment["P"], "first");
}

#[test]
fn a_secret_names_the_failed_release_that_it_leaves_out() {
    let mut world = with_secret(&json!({}));
    force(&mut world, json!({"cmd": "crash"}));
    let notes = notes_of(&mut world, change_secret(set("second")));
    assert!(notes.starts_with("/web gets the secret /password with its working definition"), "{notes}");
    let values: Vec<&str> = world.cluster.alive().map(|(_, task)| task.environment["P"].as_str()).collect();
    assert_eq!((tasks(&world, "good").len(), values), (4, vec!["second"; 4]));
}

fn change_config(change: SecretChange) -> Command {
    Command::Secret { name: Name::new(Kind::Config, "/web.conf").unwrap(), change, force: Force::IfFailing }
}

/// The latest release of `/web` has succeeded, and only brings version 2 of a configuration file.
fn with_new_config(earlier_commands: &[&str]) -> World {
    let mut world = reservations::world(&[("a1", SIZE)]);
    world.command(change_config(set("first"))).unwrap();
    let fields = json!({"secrets": {"c": {"source": "config:/web.conf"}}, "env": {"C": {"secret": "c"}}});
    let mut world = start(world, &fields);
    for cmd in earlier_commands {
        force(&mut world, json!({"cmd": cmd}));
    }
    notes_of(&mut world, change_config(set("second")));
    world
}

const CONFIG_ROLLBACK: &str = "proffer config rollback /web.conf 1";

fn roll_back() -> Command {
    forced(Edit::RollBack { id: path("/web"), version: None })
}

#[test]
fn a_release_that_has_failed_with_a_new_config_names_the_rollback_of_the_config() {
    let mut world = with_new_config(&[]);
    crash_until_given_up(&mut world, |task| task.environment["C"] == "second");
    let summary = summary(&world);
    assert!(summary.contains(CONFIG_ROLLBACK) && !summary.contains("app rollback"), "{summary}");
    assert_eq!(problem(&world).remedy, CONFIG_ROLLBACK);
    let refusal = format!("{:?}", world.command(roll_back()).unwrap_err());
    assert!(refusal.contains(CONFIG_ROLLBACK), "{refusal}");
    notes_of(&mut world, change_config(SecretChange::RollBack(Some(1))));
    assert_eq!(world.view().problems(Timestamp::from_millis(world.now.wall.0)), []);
}

#[test]
fn the_rollback_of_an_app_says_that_it_does_not_undo_a_new_config() {
    let refusal = format!("{:?}", with_new_config(&[]).command(roll_back()).unwrap_err());
    assert!(refusal.contains(CONFIG_ROLLBACK), "{refusal}");
    let notes = notes_of(&mut with_new_config(&["newer"]), roll_back());
    assert!(notes.contains(CONFIG_ROLLBACK), "{notes}");
}

fn release(version: u32, runs: u32) -> Edit {
    let migration = json!({"id": "/migrate", "cmd": format!("migrate {version}"), "runOnce": true, "instances": runs});
    let web = json!({"id": "/web", "cmd": format!("web {version}"), "dependencies": ["/migrate"]});
    Edit::Apply(json!({"apps": [migration, web]}))
}

#[test]
fn a_release_whose_migration_has_no_instance_is_refused() {
    let mut world = reservations::world(&[("a1", SIZE)]);
    let Err(Refused::Request(refusal)) = world.edit(release(1, 0)) else { panic!("it is not refused") };
    assert!(format!("{refusal:?}").contains("/web depends on the run-once app /migrate, which has 0 instances"));
}

#[test]
fn a_forced_change_says_that_it_stops_a_running_migration() {
    let mut world = reservations::world(&[("a1", SIZE)]);
    world.deploy(release(1, 1));
    world.pass(3);
    let notes = notes_of(&mut world, forced(release(2, 1)));
    assert!(notes.starts_with("the run-once app /migrate is stopped while it runs"), "{notes}");
}

#[test]
fn the_rollback_of_a_secret_does_not_deploy_a_failed_release() {
    let mut world = with_secret(&json!({}));
    force(&mut world, json!({"cmd": "crash"}));
    let uses_second = json!({"cmd": "crash 2", "secrets": {"p": {"source": "secret:/password"}}});
    world.cluster.ends.push(("good".to_owned(), TaskState::Failed));
    notes_of(&mut world, change_secret(set("second")));
    world.cluster.ends.pop();
    force(&mut world, uses_second);
    notes_of(&mut world, change_secret(SecretChange::RollBack(None)));
    assert_eq!(world.view().root.app(&path("/web")).unwrap().cmd.as_deref(), Some("good"));
}

fn named(id: &str, cmd: &str) -> Value {
    json!({"id": id, "cmd": cmd, "labels": {"HAPROXY_0_VHOST": "shop.test"}, "healthChecks": [{"protocol": "TCP"}]})
}

#[test]
fn asking_for_an_app_that_is_about_to_be_removed_conflicts_and_keeps_it_with_force() {
    let mut world = reservations::world(&[("a1", SIZE)]);
    let group = |app: Value| Edit::Apply(json!({"groups": [{"id": "/shop", "apps": [app]}]}));
    world.deploy(group(named("/shop/old", "good")));
    serve(&mut world, 5);
    world.deploy(group(named("/shop/new", "hang")));
    let keep = Edit::Apply(json!({"apps": [named("/shop/old", "good")]}));
    assert!(matches!(world.edit(keep.clone()), Err(Refused::Locked(_))));
    world.command(forced(keep)).unwrap();
    for _ in 0..20 {
        world.pass(1);
        world.answer_health(|_| marathon_lite_core::health::ProbeResult::Passed);
    }
    assert_eq!((world.running(), world.deployments()), (vec!["good".to_owned(), "hang".to_owned()], 0));
}

#[test]
fn a_change_after_a_failed_migration_lets_the_releases_behind_another_one_go_on() {
    let stacks = |version: u32| {
        let stack = |team: &str| {
            let migration = format!("/{team}/migrate");
            [
                json!({"id": migration, "cmd": format!("migrate {team} {version}"), "runOnce": true}),
                json!({"id": format!("/{team}/web"), "cmd": format!("{team} {version}"), "dependencies": [migration]}),
            ]
        };
        Edit::Apply(json!({"apps": ([stack("a"), stack("b")].concat())}))
    };
    let end = |world: &mut World, team: &str, state| {
        world.pass(3);
        let migration = tasks(world, &format!("migrate {team}")).remove(0);
        world.cluster.update(&migration, state, world.now.wall);
        world.pass(5);
    };
    let mut world = reservations::world(&[("a1", SIZE)]);
    world.deploy(stacks(1));
    end(&mut world, "a", TaskState::Finished);
    end(&mut world, "b", TaskState::Finished);
    world.deploy(stacks(2));
    end(&mut world, "a", TaskState::Failed);
    world.update("/a/web", json!({"instances": 2}));
    end(&mut world, "b", TaskState::Finished);
    assert_eq!(world.running(), ["a 1", "a 1", "b 2"]);
}

#[test]
fn the_removal_of_a_migration_does_not_start_the_release_that_waits_for_it() {
    let mut world = reservations::world(&[("a1", SIZE)]);
    world.deploy(release(1, 1));
    world.pass(3);
    notes_of(&mut world, forced(Edit::DeleteApp(path("/migrate"))));
    assert_eq!((tasks(&world, "web"), state(&world)), (Vec::new(), "failed"));
    let notes = notes_of(&mut world, forced(Edit::RestartApp(path("/web"))));
    assert!(notes.starts_with("/web starts without the migration that it waited for"), "{notes}");
}

/// A leader of 0.5 writes only the fields that it knows, and a new leader reads that.
fn pass_through_version_0_5(world: &mut World) {
    let known = ["lastGood", "accepted", "failure", "stable", "previous", "untouchedVolumes"];
    for (_, bytes) in world.store.iter_mut().filter(|(key, _)| key.starts_with("releases/")) {
        let mut record: serde_json::Map<String, Value> = serde_json::from_slice(bytes).unwrap();
        record.retain(|field, _| known.contains(&field.as_str()));
        assert_eq!(record.len(), known.len());
        *bytes = serde_json::to_vec(&record).unwrap();
    }
    world.crash();
}

#[test]
fn records_of_0_5_keep_their_state_also_in_the_middle_of_a_deployment() {
    for (cmd, expected, replacement) in [("hang", "trial", "good"), ("newer", "watched", "newer")] {
        let mut world = world(&json!({}));
        force(&mut world, json!({"cmd": cmd}));
        pass_through_version_0_5(&mut world);
        assert_eq!(state(&world), expected);
        reboot(&mut world);
        assert_eq!(tasks(&world, replacement).len(), 4, "{cmd}");
    }
}

#[test]
fn records_of_0_5_keep_older_code_from_a_volume_on_which_a_release_has_started() {
    for (cmd, running) in [("unstartable", &["good"][..]), ("crash", &[])] {
        let mut world = world(&with_volume());
        force(&mut world, json!({"cmd": cmd}));
        pass_through_version_0_5(&mut world);
        serve(&mut world, 60);
        assert_eq!(world.running(), running, "{cmd}");
    }
}

#[test]
fn a_release_that_waited_under_0_5_still_waits_for_its_migration() {
    let mut world = reservations::world(&[("a1", SIZE)]);
    for version in [1, 2] {
        world.deploy(release(version, 1));
        world.pass(3);
        pass_through_version_0_5(&mut world);
        world.pass(20);
        assert_eq!(tasks(&world, &format!("web {version}")), []);
        let migration = tasks(&world, "migrate").remove(0);
        world.cluster.update(&migration, TaskState::Finished, world.now.wall);
        world.pass(10);
        assert_eq!(world.running(), [format!("web {version}")]);
    }
}
