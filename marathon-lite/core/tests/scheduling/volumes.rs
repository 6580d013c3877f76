//! Data outlives apps, agents' ids and the stored state.

use crate::{
    reservations::{AGENTS, database, resident_hosts, world},
    world::{World, path},
};
use access::{Identity, Kind};
use durable_core::RESTORED_KEY;
use marathon_lite_core::{
    app::Timestamp,
    scheduler::{Answer, Command, Edit, Force, Input, Refused, Replaced, VolumeCommand},
};
use proto_types::{
    ResourceName, Scalar, TaskState,
    problem::{Problem, ProblemKind, Severity},
};
use serde_json::{Value, json};
use std::{collections::BTreeMap, time::Duration};

pub(crate) type Data = Vec<(String, Vec<(String, String)>)>;

/// A seventh of the retention time, in minutes.
pub(crate) const DAY: u64 = 10;

/// A running database, its agents with their volumes, and the name of its first volume.
pub(crate) fn running(instances: u32) -> (World, Data, String) {
    let mut world = world(&AGENTS.map(|(name, _)| (name, "cpus:2;mem:1000;disk:500;ports:[1000-1009]")));
    world.config.launch.volume_retention = Duration::from_secs(7 * DAY * 60);
    world.crash();
    world.create(database(instances));
    world.pass(5);
    let data = resident_hosts(&world);
    let name = data[0].1[0].1.clone();
    (world, data, name)
}

fn named(id: &str, instances: u32) -> Value {
    let mut app = database(instances);
    app["id"] = id.into();
    app
}

fn with_volumes(volumes: &[(&str, u32)]) -> Value {
    let mut app = database(1);
    let volume =
        |(path, size): &(&str, u32)| json!({"containerPath": path, "mode": "RW", "persistent": {"size": size}});
    app["container"]["volumes"] = volumes.iter().map(volume).collect();
    app
}

/// Makes these the only apps.
fn only(world: &mut World, apps: &[Value]) {
    world.deploy(Edit::UpdateGroup { id: path("/"), body: json!({"apps": apps}) });
    world.pass(10);
}

pub(crate) fn scale(world: &mut World, instances: u32) {
    world.update("/db", json!({"instances": instances}));
    world.pass(10);
}

pub(crate) fn run(world: &mut World, command: VolumeCommand) -> Result<Answer, Refused> {
    let answer = world.command(Command::Volume(command));
    world.pass(10);
    answer
}

pub(crate) fn attach(name: &str, app: &str) -> VolumeCommand {
    VolumeCommand::Attach { name: name.to_owned(), app: path(app), replaced: Replaced::Obvious, agent: None }
}

fn remove(name: &str) -> VolumeCommand {
    VolumeCommand::Remove { name: name.to_owned(), agent: None }
}

pub(crate) fn problem(world: &World) -> Option<Problem> {
    let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
    problems.into_iter().find(|problem| problem.kind == ProblemKind::Volume)
}

pub(crate) fn exists(world: &World, name: &str) -> bool {
    world.cluster.volumes().volumes.iter().any(|volume| volume.name.as_str() == name)
}

pub(crate) fn pass_minutes(world: &mut World, minutes: u64) {
    for _ in 0..minutes {
        world.now.monotonic.0 += Duration::from_secs(60);
        world.input(Input::Tick);
        world.settle();
    }
}

pub(crate) fn restore(world: &mut World, backup: BTreeMap<String, Vec<u8>>) {
    world.store = backup;
    world.store.insert(RESTORED_KEY.to_owned(), world.now.wall.0.to_string().into_bytes());
    world.crash();
    world.pass(10);
}

fn reserved(world: &World) -> proto_types::Resources {
    let all = world.cluster.vacancies().agents.into_values();
    let free: Vec<_> = all.flat_map(|agent| agent.free.iter().cloned().collect::<Vec<_>>()).collect();
    free.into_iter().filter(|one| one.kind.reservation.is_some()).collect()
}

#[test]
fn a_removed_app_keeps_only_its_disk_and_expires_after_a_warning() {
    let (mut world, _, name) = running(1);
    only(&mut world, &[]);
    assert_eq!(reserved(&world).as_registered().to_string(), "disk:55");
    assert!(!world.store.keys().any(|key| key.starts_with("homes/")), "release 0.3 would remove it");
    pass_minutes(&mut world, 3 * DAY);
    world.crash();
    assert_eq!(problem(&world), None);
    pass_minutes(&mut world, 4 * DAY - 1);
    assert_eq!(problem(&world).unwrap().remedy, format!("proffer volume keep {name}"));
    run(&mut world, VolumeCommand::Keep(name.clone())).unwrap();
    assert_eq!(problem(&world), None);
    pass_minutes(&mut world, 7 * DAY);
    assert!(exists(&world, &name));
    pass_minutes(&mut world, 1);
    assert!(!exists(&world, &name) && world.view().volumes_of(&path("/db")).is_empty());
}

#[test]
fn neither_a_clock_nor_an_old_backup_shortens_the_retention() {
    let (mut world, _, name) = running(1);
    only(&mut world, &[]);
    world.now.wall.0 += 1000 * 86_400_000;
    world.now.monotonic.0 += Duration::from_secs(1000 * 86_400);
    pass_minutes(&mut world, 7 * DAY - 1);
    let backup = world.store.clone();
    world.crash();
    pass_minutes(&mut world, DAY - 1);
    assert!(exists(&world, &name), "a new leader warns first");
    restore(&mut world, backup);
    pass_minutes(&mut world, 2 * DAY);
    world.input(Input::ConfirmRestore);
    pass_minutes(&mut world, 6 * DAY);
    assert!(exists(&world, &name));
}

#[test]
fn spare_volumes_stay_without_cpus_and_never_replace_newer_data() {
    let (mut world, all, _) = running(3);
    scale(&mut world, 1);
    let last = resident_hosts(&world);
    assert_eq!([ResourceName::Cpus, ResourceName::Mem].map(|name| reserved(&world).scalar(&name)), [Scalar::ZERO; 2]);
    pass_minutes(&mut world, 8 * DAY);
    let task = world.instances()[0].id.clone();
    world.cluster.update(&task, TaskState::Failed, world.now.wall);
    world.cluster.reach(&last[0].0, false, world.now.wall);
    world.pass(30);
    assert_eq!(resident_hosts(&world), []);
    scale(&mut world, 0);
    scale(&mut world, 1);
    world.cluster.reach(&last[0].0, true, world.now.wall);
    world.pass(10);
    assert_eq!(resident_hosts(&world), last);
    scale(&mut world, 3);
    assert_eq!(resident_hosts(&world), all);
}

#[test]
fn an_instance_demands_room_beside_its_spare_volume() {
    let (mut world, data, _) = running(1);
    scale(&mut world, 0);
    world.cluster.takes_what_is_free = true;
    scale(&mut world, 1);
    let demand = world.cluster.demands.unwrap().remove(0);
    assert_eq!(demand.agents.iter().map(ToString::to_string).collect::<Vec<_>>(), [data[0].0.clone()]);
    assert_eq!(demand.resources.to_string(), "cpus:1;mem:100");
}

#[test]
fn volumes_follow_their_paths_and_survive_being_left_out() {
    let (mut world, data, _) = running(1);
    for paths in [&["log", "data"][..], &["log"], &["new", "data", "log"]] {
        only(&mut world, &[]);
        let mut app = database(1);
        let volume = |path: &&str| json!({"containerPath": path, "mode": "RW", "persistent": {"size": 60}});
        app["container"]["volumes"] = paths.iter().map(volume).collect();
        only(&mut world, &[app]);
        let mounted = resident_hosts(&world).remove(0).1;
        for old in &data[0].1 {
            assert_eq!(mounted.contains(old), paths.contains(&old.0.as_str()), "{mounted:?}");
            assert!(exists(&world, &old.1));
        }
    }
}

#[test]
fn a_renamed_app_gets_the_data_before_or_after_its_start_and_a_rollback_returns_it() {
    for (instances, has_started) in [(1, true), (1, false), (3, true), (3, false)] {
        let (mut world, data, name) = running(instances);
        let version = world.view().root.version();
        assert!(matches!(run(&mut world, attach(&name, "/pg")), Err(Refused::Conflict(_))), "/db would be empty");
        let renamed = [named("/pg", instances)];
        only(&mut world, &renamed[..usize::from(has_started)]);
        let empty = resident_hosts(&world);
        for (_, volumes) in data.iter().chain(&data) {
            run(&mut world, attach(&volumes[0].1, "/pg")).unwrap();
        }
        only(&mut world, &renamed);
        assert_eq!(resident_hosts(&world), data);
        assert!(empty.iter().all(|(_, volumes)| exists(&world, &volumes[0].1)));
        world.crash();
        world.deploy(Edit::UpdateGroup { id: path("/"), body: json!({"version": version.to_string()}) });
        world.pass(10);
        assert_eq!((resident_hosts(&world), &world.instances()[0].app), (data, &path("/db")));
    }
}

#[test]
fn commands_need_the_permission_for_every_app_that_they_affect() {
    let (mut world, data, name) = running(1);
    only(&mut world, &[]);
    let user = |may: &str| Some(Identity { permissions: may.parse().unwrap(), ..Identity::new(Kind::User, "joe") });
    for (may, command) in [
        ("deploy:/db", attach(&name, "/pg")),
        ("deploy:/pg", attach(&name, "/pg")),
        ("deploy:/pg", VolumeCommand::Detach(name.clone())),
        ("deploy:/pg", VolumeCommand::Keep(name.clone())),
        ("deploy:/pg", remove(&name)),
        ("deploy:/pg", VolumeCommand::Create { app: path("/db"), agent: "a1".parse().unwrap() }),
    ] {
        world.caller = user(may);
        assert!(matches!(run(&mut world, command.clone()), Err(Refused::Forbidden(_))), "{command:?}");
    }
    world.caller = user("deploy:/db,deploy:/pg");
    run(&mut world, attach(&name, "/pg")).unwrap();
    assert!(world.view().within(&std::iter::once(path("/db")).collect()).volumes_of(&path("/pg")).is_empty());
    world.caller = None;
    only(&mut world, &[database(1)]);
    assert_ne!(resident_hosts(&world)[0].1, data[0].1, "the earlier id alone does not bring the data back");
}

#[test]
fn an_instance_waits_for_an_unreachable_or_gone_agent_until_its_volume_is_detached() {
    for is_gone in [false, true] {
        let (mut world, data, name) = running(1);
        world.cluster.reach(&data[0].0, false, world.now.wall);
        if is_gone {
            world.cluster.remove_agent(&data[0].0, world.now.wall);
        }
        world.pass(100);
        world.crash();
        world.pass(100);
        let waiting = problem(&world).unwrap();
        assert_eq!((world.running().len(), waiting.severity), (0, Severity::Critical));
        let why = world.view().explain(&path("/db"), Timestamp::from_millis(world.now.wall.0)).unwrap().summary;
        assert!([waiting.reason, why].iter().all(|text| text.contains(&format!("`proffer volume detach {name}`"))));
        run(&mut world, VolumeCommand::Detach(name)).unwrap();
        assert_eq!((world.running().len(), problem(&world)), (1, None));
        pass_minutes(&mut world, 8 * DAY);
        assert!(world.view().volumes_of(&path("/db")).iter().any(|row| row.state == "detached"));
    }
}

#[test]
fn data_follows_a_machine_that_returns_under_a_new_id() {
    for is_gone in [true, false] {
        let (mut world, data, name) = running(1);
        let disk = world.cluster.volumes().volumes;
        world.cluster.reach(&data[0].0, false, world.now.wall);
        if is_gone {
            world.cluster.remove_agent(&data[0].0, world.now.wall);
        }
        world.pass(10);
        world.cluster.add_agent("new", AGENTS[0].1);
        world.cluster.report_unreserved("new", disk);
        world.pass(70);
        if !is_gone {
            assert!(problem(&world).unwrap().reason.contains(&format!("attach {name} /db --agent new`")));
            let agent = "new".parse().ok();
            run(&mut world, VolumeCommand::Attach { name, app: path("/db"), replaced: Replaced::Obvious, agent })
                .unwrap();
        }
        assert!(resident_hosts(&world).contains(&("new".to_owned(), data[0].1.clone())));
    }
}

#[test]
fn an_app_gets_a_volume_that_is_newer_than_the_backup() {
    let (mut world, data, name) = running(1);
    restore(&mut world, BTreeMap::new());
    world.input(Input::ConfirmRestore);
    pass_minutes(&mut world, 8 * DAY);
    assert!(problem(&world).unwrap().reason.contains(&name));
    only(&mut world, &[database(1)]);
    assert_eq!((resident_hosts(&world), problem(&world)), (data, None));
}

#[test]
fn no_empty_volume_is_made_before_the_agents_have_reported_theirs() {
    for is_restored in [true, false] {
        let (before, data, _) = running(1);
        let mut world = world(&[("other", AGENTS[0].1)][..usize::from(is_restored)]);
        // Other seeds, so that new names differ.
        world.crashes = 10;
        if is_restored {
            world.cluster.awaits_agents = true;
            restore(&mut world, BTreeMap::new());
        }
        only(&mut world, &[database(1)]);
        world.cluster.add_agent(&data[0].0, AGENTS[0].1);
        world.cluster.report_unreserved(&data[0].0, before.cluster.volumes().volumes);
        world.cluster.awaits_agents = false;
        world.cluster.offer(world.now.monotonic);
        world.settle();
        world.pass(10);
        assert_eq!((resident_hosts(&world), world.cluster.reservations().len()), (data, 1));
    }
}

#[test]
fn after_the_release_only_empty_volumes_wait_for_a_dead_agent() {
    let (mut world, data, _) = running(1);
    world.cluster.awaits_agents = true;
    restore(&mut world, BTreeMap::new());
    only(&mut world, &[database(2)]);
    world.pass(30);
    assert_eq!(resident_hosts(&world), []);
    world.input(Input::ConfirmRestore);
    world.pass(10);
    assert_eq!(resident_hosts(&world), data);
    world.cluster.awaits_agents = false;
    world.pass(10);
    assert_eq!(resident_hosts(&world).len(), 2);
}

#[test]
fn a_pilot_gets_no_volume() {
    let mut world = world(&AGENTS[..1]);
    world.cluster.add_agent_with("pilot", AGENTS[0].1, "pilot_ends:2000000");
    only(&mut world, &[database(2)]);
    assert_eq!(world.cluster.reservations().iter().map(|(agent, _)| *agent).collect::<Vec<_>>(), ["a1"]);
}

#[test]
fn another_framework_of_the_same_role_leaves_the_volumes_alone() {
    let (mut world, data, _) = running(1);
    world.config.launch.framework_name = "second".into();
    restore(&mut world, BTreeMap::new());
    only(&mut world, &[database(1)]);
    assert_ne!(resident_hosts(&world)[0].1, data[0].1);
}

#[test]
fn only_the_named_volume_is_removed_and_only_if_no_instance_needs_it() {
    let (mut world, data, name) = running(1);
    let log = &data[0].1[1].1;
    assert!(matches!(run(&mut world, remove(&name)), Err(Refused::Conflict(_))));
    scale(&mut world, 0);
    run(&mut world, remove(&name)).unwrap();
    assert!(!exists(&world, &name) && exists(&world, log));
    assert!(matches!(run(&mut world, remove(&name)), Err(Refused::NotFound(_))));
    run(&mut world, remove(log)).unwrap();
    assert!(world.cluster.reservations().is_empty());
}

#[test]
fn found_volumes_return_to_the_paths_that_their_agent_has_stored() {
    let mut world = world(&AGENTS);
    only(&mut world, &[with_volumes(&[("data", 9), ("log", 9)])]);
    let mut before = resident_hosts(&world).remove(0).1;
    restore(&mut world, BTreeMap::new());
    only(&mut world, &[with_volumes(&[("log", 9), ("data", 9)])]);
    let mut after = resident_hosts(&world).remove(0).1;
    before.sort();
    after.sort();
    assert_eq!((after, problem(&world)), (before, None));
}

#[test]
fn found_volumes_that_could_swap_their_paths_wait_for_a_confirmation() {
    for (original, changed) in [
        ([("data", 9), ("log", 9)], [("log", 9), ("data", 9)]),
        ([("data", 9), ("log", 5)], [("data", 20), ("log", 9)]),
    ] {
        let mut world = world(&AGENTS);
        only(&mut world, &[with_volumes(&original)]);
        let data = resident_hosts(&world);
        let name = &data[0].1[0].1;
        world.cluster.volume_paths.clear();
        restore(&mut world, BTreeMap::new());
        assert!(matches!(run(&mut world, attach(name, "/db")), Err(Refused::Conflict(_))), "no paths to confirm");
        only(&mut world, &[with_volumes(&changed)]);
        assert_eq!(resident_hosts(&world), []);
        assert!(problem(&world).unwrap().reason.contains(".0 at 'log', .1 at 'data'"));
        world
            .command(Command::Edit { edit: Edit::DeleteApp(path("/db")), force: Force::Always, dry_run: false })
            .unwrap();
        world.pass(10);
        only(&mut world, &[with_volumes(&original)]);
        run(&mut world, attach(name, "/db")).unwrap();
        assert_eq!((resident_hosts(&world), problem(&world)), (data, None));
    }
}

#[test]
fn a_detached_volume_is_replaced_by_an_empty_one_and_not_by_a_spare_one() {
    for instances in [1, 0] {
        let (mut world, mut old, _) = running(2);
        world.update("/db", json!({"constraints": []}));
        world.pass(60);
        scale(&mut world, 1);
        let last = resident_hosts(&world).remove(0);
        scale(&mut world, instances);
        world.command(Command::Volume(VolumeCommand::Detach(last.1[0].1.clone()))).unwrap();
        world.crash();
        scale(&mut world, 1);
        assert!(!old.contains(&resident_hosts(&world)[0]));
        scale(&mut world, 2);
        old.retain(|one| *one != last);
        assert!(resident_hosts(&world).contains(&old[0]), "scaling up still uses the spare one");
    }
}

#[test]
fn the_last_of_several_volumes_does_not_take_the_path_of_a_removed_one() {
    let (mut world, data, name) = running(1);
    only(&mut world, &[]);
    run(&mut world, remove(&name)).unwrap();
    only(&mut world, &[with_volumes(&[("data", 50)])]);
    assert_ne!(resident_hosts(&world)[0].1[0].1, data[0].1[1].1);
}

#[test]
fn earlier_releases_only_see_volumes_that_are_numbered_as_in_the_definition() {
    let (mut world, _, _) = running(1);
    let data = ("data", 50);
    let log = ("log", 5);
    for (volumes, prefix) in [(&[log, data][..], "kept-volumes"), (&[data], "kept-volumes"), (&[data, log], "homes")] {
        only(&mut world, &[]);
        only(&mut world, &[with_volumes(volumes)]);
        world.crash();
        let suffix = format!("/{}", world.instances()[0].reservation.as_ref().unwrap());
        assert_eq!(world.store.keys().filter_map(|key| key.strip_suffix(&suffix)).collect::<Vec<_>>(), [prefix]);
    }
}

#[test]
fn an_instance_keeps_the_spare_volume_on_which_an_earlier_release_started_it() {
    let (mut world, _, _) = running(2);
    scale(&mut world, 1);
    let data = resident_hosts(&world);
    for (_, bytes) in world.store.iter_mut().filter(|(key, _)| key.starts_with("homes/")) {
        let mut stored: Value = serde_json::from_slice(bytes).unwrap();
        let status = &mut stored["reservation"]["status"];
        *status = if *status == "spare" { "attached" } else { "spare" }.into();
        *bytes = stored.to_string().into_bytes();
    }
    world.crash();
    world.pass(5);
    world.deploy(Edit::RestartApp(path("/db")));
    world.pass(60);
    assert_eq!(resident_hosts(&world), data);
}

/// An app with one volume, scaled to 0. Returns the volume's agent and name.
fn stopped_with_one_volume() -> (World, String, String) {
    let mut world = world(&AGENTS);
    only(&mut world, &[with_volumes(&[("data", 50)])]);
    let (agent, volumes) = resident_hosts(&world).remove(0);
    scale(&mut world, 0);
    (world, agent, volumes[0].1.clone())
}

#[test]
fn the_removal_of_a_lost_volume_spares_its_data_on_the_returned_machine() {
    let (mut world, agent, name) = stopped_with_one_volume();
    let disk = world.cluster.volumes().volumes;
    world.cluster.remove_agent(&agent, world.now.wall);
    world.cluster.add_agent("new", AGENTS[0].1);
    world.cluster.report_unreserved("new", disk);
    let answer = run(&mut world, VolumeCommand::Remove { name: name.clone(), agent: agent.parse().ok() });
    assert!(matches!(answer, Err(Refused::Conflict(_))), "{answer:?}");
    world.pass(130);
    assert!(exists(&world, &name));
}

#[test]
fn a_removal_spares_the_copy_on_another_agent() {
    let (mut world, agent, name) = stopped_with_one_volume();
    let disk = world.cluster.volumes().volumes;
    world.cluster.add_agent("copy", AGENTS[0].1);
    world.cluster.report_unreserved("copy", disk);
    run(&mut world, VolumeCommand::Remove { name, agent: agent.parse().ok() }).unwrap();
    world.pass(200);
    let agents: Vec<_> = world.cluster.volumes().volumes.iter().map(|volume| volume.agent.to_string()).collect();
    assert_eq!(agents, ["copy"]);
}

#[test]
fn wiping_an_instance_spares_the_volume_that_another_app_has_got() {
    let (mut world, data, name) = running(1);
    let instances = vec![world.instances()[0].id.clone()];
    world.cluster.reach(&data[0].0, false, world.now.wall);
    scale(&mut world, 0);
    run(&mut world, attach(&name, "/pg")).unwrap();
    world.command(Command::KillInstances { instances, scale: false, wipe: true, force: true }).unwrap();
    world.cluster.reach(&data[0].0, true, world.now.wall);
    world.pass(130);
    assert!(exists(&world, &name));
}

#[test]
fn attaching_to_an_app_with_older_data_asks_which_volume_to_replace() {
    let (mut world, data, _) = running(2);
    world.now.wall.0 += 3_600_000;
    only(&mut world, &[database(2), named("/test", 1)]);
    let name = resident_hosts(&world).into_iter().find(|one| !data.contains(one)).unwrap().1[0].1.clone();
    only(&mut world, &[database(2)]);
    let answer = run(&mut world, attach(&name, "/db"));
    assert!(matches!(&answer, Err(Refused::Conflict(why)) if why.contains("--replace")), "{answer:?}");
    assert_eq!(resident_hosts(&world), data);
}

#[test]
fn a_change_that_cannot_start_beside_the_data_is_refused_before_anything_stops() {
    let (mut world, data, _) = running(1);
    let constraints = json!([["hostname", "IS", data[0].0]]);
    world.create(
        json!({"id": "/beside", "cmd": "serve", "mem": 600, "portDefinitions": [], "constraints": constraints}),
    );
    world.pass(5);
    let edit = |body: Value| Edit::UpdateApp { id: path("/db"), body, partial: true, create: false };
    let at_port = |port: u16| edit(json!({"requirePorts": true, "portDefinitions": [{"port": port}]}));
    let wanted = world.view().volume_agents_for(&Identity::unchecked(), &at_port(2000));
    assert_eq!(wanted.len(), 1);
    assert_eq!(world.view().volume_agents_for(&Identity::unchecked(), &Edit::RestartApp(path("/other"))).len(), 0);
    let mut scenario = world.cluster.scenario(&[]);
    let role = proto_types::Role::new(world.view().role_of(&path("/db"))).unwrap();
    scenario
        .headrooms
        .insert(role, [(proto_types::ResourceName::Mem, proto_types::Scalar::from_units(50))].into_iter().collect());
    world.input(Input::VolumeAgents(Box::new(scenario)));

    let before = world.running();
    for (change, why) in [
        (at_port(2000), "it needs port 2000, and the agent offers the ports [1000-1009]"),
        (edit(json!({"mem": 1001})), "it needs 1001 mem, and the agent has 1000"),
        (edit(json!({"mem": 500})), "needs 400 mem more, and the agent has 300 free"),
        (edit(json!({"mem": 200})), "needs 100 mem more, but limits and guarantees leave role"),
        (edit(json!({"constraints": [["hostname", "UNLIKE", data[0].0]]})), "excludes that agent"),
    ] {
        let refused = format!("{:?}", world.edit(change).unwrap_err());
        assert!(refused.contains("where its volume is") && refused.contains(why), "{refused}");
    }
    world.pass(10);
    assert_eq!(world.running(), before);

    world.deploy(Edit::DeleteApp(path("/beside")));
    world.deploy(at_port(1009));
    world.pass(10);
    assert_eq!((world.instances()[0].host_ports.clone(), resident_hosts(&world)), (vec![1009], data));
}
