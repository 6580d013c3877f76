//! A restored store learns from the notes beside the data what has used its volumes since the backup.

use crate::{
    reservations::{AGENTS, database, resident_hosts},
    volumes::{DAY, attach, exists, pass_minutes, problem, restore, run, running, scale},
    world::{World, path},
};
use durable_core::RESTORED_KEY;
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Answer, Command, Edit, Force, Input, SecretChange, VolumeCommand},
    secrets::{Content, Kind, Name},
};
use proto_types::TaskState;
use serde_json::json;
use std::collections::BTreeMap;

/// Moves the database to a new volume on a3, and returns the name of that.
fn move_database(world: &mut World) -> String {
    let create = VolumeCommand::Create { app: path("/db"), agent: "a3".parse().unwrap() };
    let Ok(Answer::Volumes(new)) = run(world, create) else { panic!("nothing was created") };
    scale(world, 0);
    run(world, attach(new[0].as_str(), "/db")).unwrap();
    scale(world, 1);
    new[0].to_string()
}

fn instance_ids(world: &World) -> Vec<proto_types::TaskId> {
    world.instances().iter().filter(|instance| instance.runs()).map(|instance| instance.id.clone()).collect()
}

fn restart(world: &mut World) {
    world.deploy(Edit::RestartApp(path("/db")));
    world.pass(60);
}

#[test]
fn an_instance_that_has_restarted_since_the_backup_keeps_running() {
    for (instances, has_moved) in [(1, false), (1, true), (2, false)] {
        let (mut world, ..) = running(instances);
        if has_moved {
            move_database(&mut world);
        }
        let backup = world.store.clone();
        restart(&mut world);
        let data = resident_hosts(&world);
        let ids = instance_ids(&world);
        restore(&mut world, backup);
        world.input(Input::ConfirmRestore);
        world.crash();
        world.pass(130);
        assert_eq!((resident_hosts(&world), instance_ids(&world), problem(&world)), (data, ids, None));
    }
}

#[test]
fn an_instance_that_has_moved_since_the_backup_keeps_running_and_the_old_data_stays() {
    let (mut world, _, old) = running(1);
    let backup = world.store.clone();
    move_database(&mut world);
    let data = resident_hosts(&world);
    let ids = instance_ids(&world);
    restore(&mut world, backup);
    world.input(Input::ConfirmRestore);
    pass_minutes(&mut world, 8 * DAY);
    assert_eq!((resident_hosts(&world), instance_ids(&world)), (data, ids));
    assert!(exists(&world, &old) && problem(&world).unwrap().reason.contains(&old));
}

#[test]
fn a_stopped_app_that_had_moved_before_the_backup_needs_no_choice() {
    let (mut world, ..) = running(1);
    let new = move_database(&mut world);
    let backup = world.store.clone();
    scale(&mut world, 0);
    restore(&mut world, backup);
    assert_eq!((resident_hosts(&world)[0].1[0].1.as_str(), problem(&world)), (new.as_str(), None));
}

#[test]
fn the_release_of_the_backup_only_starts_on_later_data_when_the_operator_says_so() {
    for (is_running, deploys_again) in [(true, false), (false, false), (false, true)] {
        let (mut world, ..) = running(1);
        let backup = world.store.clone();
        let old = world.running();
        world.update("/db", json!({"cmd": "later"}));
        world.pass(60);
        if !is_running {
            scale(&mut world, 0);
        }
        restore(&mut world, backup);
        world.crash();
        world.pass(130);
        assert_eq!(world.running(), ["later"][..usize::from(is_running)]);
        let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
        assert!(problems.iter().any(|problem| problem.reason.contains("has used the volumes of /db")), "{problems:?}");
        if deploys_again {
            world.update("/db", json!({"cmd": "later"}));
            world.pass(60);
            assert_eq!(world.running(), ["later"]);
        }
        world.input(Input::ConfirmRestore);
        world.pass(30);
        assert_eq!(world.running(), if deploys_again { vec!["later".to_owned()] } else { old });
    }
}

/// The operator confirms the restore before marathon-lite has heard of any task.
fn restore_and_confirm_early(world: &mut World, backup: BTreeMap<String, Vec<u8>>) {
    world.store = backup;
    world.store.insert(RESTORED_KEY.to_owned(), world.now.wall.0.to_string().into_bytes());
    world.crash_without_master();
    world.input(Input::ConfirmRestore);
    world.subscribe();
}

#[test]
fn an_early_confirmation_replaces_the_later_release_without_a_new_problem() {
    let (mut world, ..) = running(1);
    let backup = world.store.clone();
    let old = world.running();
    world.update("/db", json!({"cmd": "later"}));
    world.pass(60);
    restore_and_confirm_early(&mut world, backup);
    world.pass(130);
    assert_eq!(world.running(), old);
    assert_eq!(world.view().problems(Timestamp::from_millis(world.now.wall.0)), []);
}

/// Commands or repeated claims may ask for lists of volumes so often that no regular one becomes due.
#[test]
fn frequent_lists_of_volumes_do_not_keep_an_unknown_task_waiting() {
    let (mut world, ..) = running(1);
    let backup = world.store.clone();
    let old = world.running();
    world.update("/db", json!({"cmd": "later"}));
    world.pass(60);
    restore_and_confirm_early(&mut world, backup);
    for _ in 0..130 {
        world.command(Command::Volume(attach("no-such-volume.0", "/db"))).unwrap_err();
        world.pass(1);
    }
    assert_eq!(world.running(), old);
}

/// A new master knows neither the tasks nor the notes of an agent until that has registered.
#[test]
fn a_list_without_the_agents_notes_kills_no_task() {
    let (mut world, data, _) = running(1);
    let backup = world.store.clone();
    restart(&mut world);
    let ids = instance_ids(&world);
    restore_and_confirm_early(&mut world, backup);
    world.settle();
    let notes = std::mem::take(&mut world.cluster.volume_notes);
    world.cluster.reach(&data[0].0, false, world.now.wall);
    // The new master sends no update yet, so the test drops the UNREACHABLE ones.
    world.cluster.reported();
    world.pass(5);
    world.cluster.volume_notes = notes;
    world.cluster.reach(&data[0].0, true, world.now.wall);
    world.pass(130);
    assert_eq!(instance_ids(&world), ids);
    assert_eq!(world.view().problems(Timestamp::from_millis(world.now.wall.0)), []);
}

#[test]
fn scaling_to_zero_does_not_free_the_data_of_a_lost_release() {
    let (mut world, ..) = running(1);
    let backup = world.store.clone();
    world.update("/db", json!({"cmd": "later"}));
    world.pass(60);
    restore(&mut world, backup);
    world.update("/db", json!({"instances": 0}));
    world.pass(60);
    let grow = Edit::UpdateApp { id: path("/db"), body: json!({"instances": 1}), partial: true, create: false };
    let refused = world.edit(grow).unwrap_err();
    assert!(format!("{refused:?}").contains("a later release than the backup's"), "{refused:?}");
}

#[test]
fn only_the_lost_release_can_be_deployed_on_its_data() {
    let (mut world, ..) = running(1);
    let backup = world.store.clone();
    world.update("/db", json!({"cmd": "later", "instances": 2}));
    world.pass(60);
    restore(&mut world, backup);
    let update = |body| Edit::UpdateApp { id: path("/db"), body, partial: true, create: false };
    for edit in [Edit::RestartApp(path("/db")), update(database(1)), update(json!({"instances": 2}))] {
        let refused = world.edit(edit).unwrap_err();
        assert!(format!("{refused:?}").contains("a later release than the backup's"), "{refused:?}");
    }
    world.pass(60);
    assert_eq!(world.running(), ["later"]);
    let view = world.view();
    let warnings = view.warnings(&view.specs().next().unwrap(), Timestamp::from_millis(world.now.wall.0));
    assert!(warnings.iter().any(|warning| warning.contains("a later release")), "{warnings:?}");
    world.update("/db", json!({"cmd": "later", "instances": 2}));
    world.pass(60);
    assert_eq!((world.running(), world.cluster.reservations().len()), (vec!["later".to_owned(); 2], 2));
}

#[test]
fn a_secret_can_be_set_again_before_the_lost_release_is_deployed() {
    let (mut world, ..) = running(1);
    let set_secret = |world: &mut World, value: &str| {
        let name = Name::new(Kind::Secret, "/pw").unwrap();
        let change = SecretChange::Set(Content(value.as_bytes().into()));
        world.command(Command::Secret { name, change, force: Force::Never }).unwrap();
        world.pass(60);
    };
    let deploy = |world: &mut World, command: &str| {
        let secrets = json!({"pw": {"source": "secret:/pw"}});
        world.update("/db", json!({"cmd": command, "secrets": secrets, "env": {"PW": {"secret": "pw"}}}));
        world.pass(60);
    };
    set_secret(&mut world, "old");
    deploy(&mut world, "first");
    let backup = world.store.clone();
    set_secret(&mut world, "new");
    deploy(&mut world, "later");
    let before = instance_ids(&world);
    restore(&mut world, backup);
    set_secret(&mut world, "new");
    assert_eq!(instance_ids(&world), before);
    deploy(&mut world, "later");
    world.input(Input::ConfirmRestore);
    world.pass(60);
    assert_eq!(world.running(), ["later"]);
}

#[test]
fn an_agent_that_returns_late_after_a_restore_gets_no_older_release() {
    let (mut world, data, _) = running(1);
    let backup = world.store.clone();
    world.update("/db", json!({"cmd": "later"}));
    world.pass(60);
    scale(&mut world, 0);
    let notes = std::mem::take(&mut world.cluster.volume_notes);
    world.cluster.reach(&data[0].0, false, world.now.wall);
    restore(&mut world, backup);
    pass_minutes(&mut world, 15);
    world.cluster.volume_notes = notes;
    world.cluster.reach(&data[0].0, true, world.now.wall);
    world.settle();
    world.pass(130);
    assert_eq!(world.running(), [""; 0]);
}

#[test]
fn an_image_that_a_restart_has_found_since_the_backup_stays() {
    for is_running in [true, false] {
        let (mut world, ..) = running(1);
        let set_build = |world: &mut World, build: u32| {
            world.cluster.builds = AGENTS.map(|(agent, _)| (agent.to_owned(), build)).into();
        };
        set_build(&mut world, 1);
        let mut container = database(1)["container"].clone();
        container["type"] = "DOCKER".into();
        container["docker"] = json!({"image": "db"});
        world.update("/db", json!({"container": container}));
        world.pass(60);
        let backup = world.store.clone();
        set_build(&mut world, 2);
        restart(&mut world);
        scale(&mut world, is_running.into());
        restore(&mut world, backup);
        scale(&mut world, 0);
        scale(&mut world, 1);
        let running = world.cluster.tasks.values().filter(|task| task.state == TaskState::Running);
        let images: Vec<&str> = running.map(|task| task.image.as_ref().unwrap().id.as_str()).collect();
        assert_eq!(images, ["db2"], "{is_running}");
    }
}

#[test]
fn a_stopped_app_that_has_moved_since_the_backup_waits_for_a_choice() {
    for (backup, chooses_new) in [(0, true), (0, false), (1, true)] {
        let (mut world, _, old) = running(1);
        let mut backups = vec![world.store.clone()];
        let create = VolumeCommand::Create { app: path("/db"), agent: "a3".parse().unwrap() };
        let Ok(Answer::Volumes(new)) = run(&mut world, create) else { panic!("nothing was created") };
        backups.push(world.store.clone());
        scale(&mut world, 0);
        run(&mut world, attach(new[0].as_str(), "/db")).unwrap();
        scale(&mut world, 1);
        assert_eq!(resident_hosts(&world)[0].1[0].1, new[0].as_str());
        scale(&mut world, 0);
        restore(&mut world, backups.remove(backup));
        assert_eq!(resident_hosts(&world), []);
        let chosen = if chooses_new { new[0].as_str() } else { &old };
        assert!(problem(&world).unwrap().reason.contains(&format!("`proffer volume attach {chosen} /db`")));
        run(&mut world, attach(chosen, "/db")).unwrap();
        world.crash();
        world.pass(5);
        assert_eq!((resident_hosts(&world)[0].1[0].1.as_str(), problem(&world)), (chosen, None));
        assert_eq!(world.cluster.reservations().len(), 2);
    }
}

#[test]
fn a_restore_from_after_a_move_needs_no_choice() {
    let (mut world, ..) = running(1);
    let new = move_database(&mut world);
    world.pass(5);
    // Instances of 0.5 have left no notes.
    world.cluster.volume_notes.clear();
    let backup = world.store.clone();
    restore(&mut world, backup);
    assert_eq!(problem(&world), None);
    scale(&mut world, 0);
    scale(&mut world, 1);
    assert_eq!(resident_hosts(&world)[0].1[0].1, new);
}
