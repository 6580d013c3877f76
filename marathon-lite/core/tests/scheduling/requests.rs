//! What clients ask for, and what they hear.

use crate::world::{World, path};
use marathon_lite_core::scheduler::{Answer, Command, Config, Edit, Force, Refused};
use serde_json::{Value, json};

fn app(id: &str, instances: u32) -> Value {
    json!({"id": id, "cmd": "sleep", "cpus": 1, "mem": 10, "instances": instances})
}

fn update(id: &str, body: Value) -> Edit {
    Edit::UpdateApp { id: path(id), body, partial: true, create: false }
}

fn idle() -> World {
    World::new(&[])
}

#[test]
fn the_deployment_is_seen_when_the_answer_comes() {
    let mut world = idle();
    let Ok(Answer::Deployed { deployment, version, created }) = world.edit(Edit::CreateApp(app("/web", 2))) else {
        panic!("refused")
    };
    let view = world.view();
    assert_eq!(view.deployments.keys().collect::<Vec<_>>(), [&deployment]);
    assert_eq!(view.root.version(), version);
    let created = created.expect("the app");
    assert_eq!((created.service_ports(), created.version), (vec![0], version), "as it was sent");
    assert_eq!(view.root.app(&path("/web")).map(|app| app.service_ports()), Some(vec![10_000]));
    assert!(world.store.contains_key("apps/web") && world.store.contains_key(&format!("deployments/{deployment}")));
}

#[test]
fn what_is_there_is_not_made_again_and_what_is_not_is_not_found() {
    let mut world = idle();
    world.create(app("/g/web", 1));
    let conflict = |text: &str| Err(Refused::Conflict(text.to_owned()));
    let missing = |text: &str| Err(Refused::NotFound(text.to_owned()));
    assert_eq!(world.edit(Edit::CreateApp(app("/g/web", 1))), conflict("An app with id [/g/web] already exists."));
    let group = |id: &str| Edit::CreateGroup { id: path("/"), body: json!({"id": id}) };
    assert_eq!(world.edit(group("/g")), conflict("Group /g is already created. Use PUT to change this group."));
    assert_eq!(world.edit(group("/g/web")), conflict("An app with the path /g/web already exists."));
    assert_eq!(world.edit(update("/x", json!({}))), missing("App '/x' does not exist"));
    assert_eq!(world.edit(Edit::DeleteApp(path("/x"))), missing("App '/x' does not exist"));
    assert_eq!(world.edit(Edit::RestartApp(path("/x"))), missing("App '/x' does not exist"));
    assert_eq!(world.edit(Edit::DeleteGroup(path("/x"))), missing("Group '/x' does not exist"));
    let back = update("/g/web", json!({"version": "2020-01-01T00:00:00.000Z"}));
    assert_eq!(world.edit(back), missing("App '/g/web' does not exist in version 2020-01-01T00:00:00.000Z"));
    let kill =
        Command::KillInstances { instances: vec!["x.1".parse().unwrap()], scale: false, wipe: false, force: false };
    assert_eq!(world.command(kill), Ok(Answer::Killed(Vec::new())), "it may have ended since it was seen");
    assert!(matches!(world.edit(Edit::CreateApp(json!({"id": "/y"}))), Err(Refused::Request(_))));
}

#[test]
fn locked_apps_are_refused_unless_forced_and_others_are_not() {
    let mut world = idle();
    let first = world.create(app("/a", 1));
    assert_eq!(world.edit(update("/a", json!({"instances": 2}))), Err(Refused::Locked(vec![first.clone()])));
    world.create(app("/b", 1));
    let forced = Command::Edit { edit: update("/a", json!({"instances": 2})), force: Force::Always, dry_run: false };
    assert!(world.command(forced).is_ok());
    let view = world.view();
    assert!(!view.deployments.contains_key(&first) && view.deployments.len() == 2);
    assert_eq!(world.count("deployment_failed"), 1);
}

#[test]
fn too_many_deployments_are_refused() {
    let mut world = World::with(Config { deployments_max: 2, ..Config::default() }, &[]);
    world.create(app("/a", 1));
    world.create(app("/b", 1));
    assert_eq!(world.edit(Edit::CreateApp(app("/c", 1))), too_many("apps and pods outside groups may have 2"));
}

fn too_many(why: &str) -> Result<Answer, Refused> {
    Err(Refused::TooManyDeployments(why.to_owned()))
}

#[test]
fn a_group_with_too_many_deployments_blocks_no_other_group() {
    let mut world = World::with(Config { deployments_max: 2, ..Config::default() }, &[]);
    for id in ["/lab/a", "/lab/deep/b", "/shop/a", "/lab-2/a", "/a"] {
        world.create(app(id, 1));
    }
    let full = too_many("the group /lab may have 2");
    assert_eq!(world.edit(Edit::CreateApp(app("/lab/c", 1))), full);
    assert_eq!(world.edit(Edit::Apply(json!({"apps": [app("/shop/b", 1), app("/lab/c", 1)]}))), full);
    // A forced change takes the place of a stuck deployment.
    let edit = update("/lab/a", json!({"cmd": "other"}));
    world.command(Command::Edit { edit, force: Force::Always, dry_run: false }).unwrap();
    assert_eq!(world.deployments(), 5);
}

#[test]
fn the_deployments_of_all_groups_have_a_limit() {
    let mut world = World::with(Config { deployments_max: 1, ..Config::default() }, &[]);
    for group in 0..100 {
        world.create(app(&format!("/g{group}/a"), 1));
    }
    assert_eq!(world.edit(Edit::CreateApp(app("/last/a", 1))), too_many("all groups together may have 100"));
}

#[test]
fn a_change_of_nothing_is_over_at_once() {
    let mut world = World::new(&[("a1", "cpus:4;mem:100;ports:[31000-31010]")]);
    world.create(app("/a", 1));
    world.pass(2);
    let before = world.view().root.app(&path("/a")).cloned();
    world.update("/a", json!({"instances": 1}));
    assert_eq!(world.deployments(), 0);
    assert_eq!(world.view().root.app(&path("/a")).cloned(), before);
}

#[test]
fn a_dry_run_says_the_steps_and_does_nothing() {
    let mut world = idle();
    let body = json!({"apps": [app("/g/a", 1), {"id": "/g/b", "cmd": "x", "dependencies": ["/g/a"]}]});
    let edit = Edit::UpdateGroup { id: path("/g"), body };
    let Ok(Answer::Planned(plan)) = world.command(Command::Edit { edit, force: Force::Never, dry_run: true }) else {
        panic!("refused")
    };
    let steps: Vec<Vec<String>> = plan
        .steps
        .iter()
        .map(|step| step.actions.iter().map(|action| format!("{} {}", action.kind.name(), action.id)).collect())
        .collect();
    assert_eq!(
        steps,
        [
            vec!["StartApplication /g/a", "StartApplication /g/b"],
            vec!["ScaleApplication /g/a"],
            vec!["ScaleApplication /g/b"]
        ]
    );
    assert_eq!(world.view().root.apps_len(), 0);
}

#[test]
fn versions_are_kept_up_to_a_number_and_gone_back_to() {
    let mut world =
        World::with(Config { versions_kept: 3, ..Config::default() }, &[("a1", "cpus:4;mem:100;ports:[31000-31010]")]);
    world.create(app("/a", 1));
    for count in 1..6 {
        world.pass(2);
        world.update("/a", json!({"cmd": format!("sleep {count}")}));
    }
    world.pass(10);
    let view = world.view();
    let versions: Vec<_> = view.app_versions[&path("/a")].iter().map(|(at, app)| (*at, app.cmd.clone())).collect();
    let commands: Vec<_> = versions.iter().map(|(_, cmd)| cmd.clone().unwrap_or_default()).collect();
    assert_eq!(commands, ["sleep 3", "sleep 4", "sleep 5"]);
    assert_eq!(world.store.keys().filter(|key| key.starts_with("app-versions/a@")).count(), 3);
    assert_eq!(world.store.keys().filter(|key| key.starts_with("root-versions/")).count(), 3);
    world.update("/a", json!({"version": versions[0].0.to_string()}));
    world.pass(10);
    assert_eq!(world.running(), ["sleep 3"]);
}

#[test]
fn changes_of_other_teams_do_not_end_the_rollback_of_a_group() {
    let config = Config { versions_kept: 3, ..Config::default() };
    let mut world = World::with(config, &[("a1", "cpus:4;mem:100;ports:[31000-31010]")]);
    world.create(app("/other/web", 0));
    world.create(json!({"id": "/shop/web", "cmd": "first", "cpus": 0.1, "mem": 1}));
    world.pass(20);
    let first = world.view().root.version();
    world.update("/shop/web", json!({"cmd": "second"}));
    for count in 0..6 {
        world.pass(20);
        world.update("/other/web", json!({"cmd": format!("sleep {count}")}));
    }
    world.crash();
    assert_eq!(world.store.keys().filter(|key| key.starts_with("root-versions/")).count(), 5);
    let back = |id: &str| Edit::UpdateGroup { id: path(id), body: json!({"version": first.to_string()}) };
    assert!(world.view().root_versions.versions_of(&path("/shop")).contains(&first));
    // The changes of `/other` since that version are not all known.
    for incomplete in ["/other", "/"] {
        assert!(!world.view().root_versions.versions_of(&path(incomplete)).contains(&first));
        assert!(world.edit(back(incomplete)).is_err());
    }
    world.edit(back("/shop")).unwrap();
    world.pass(20);
    assert_eq!(world.running(), ["first"]);
    assert_eq!(world.view().root.app(&path("/other/web")).unwrap().cmd.as_deref(), Some("sleep 5"));
}

#[test]
fn versions_that_only_scaled_go_first() {
    let agents = [("a1", "cpus:4;mem:100;ports:[31000-31010]")];
    let mut world = World::with(Config { versions_kept: 4, ..Config::default() }, &agents);
    world.create(app("/a", 0));
    world.update("/a", json!({"cmd": "sleep 1"}));
    for count in [1, 0, 2, 0, 3, 0] {
        world.update("/a", json!({"instances": count}));
        world.pass(5);
    }
    let view = world.view();
    let commands: Vec<_> = view.app_versions[&path("/a")].values().map(|app| app.cmd.clone()).collect();
    assert_eq!(commands[..2], [Some("sleep".to_owned()), Some("sleep 1".to_owned())]);
    assert_eq!(commands.len(), 4);
}

#[test]
fn groups_are_scaled_unless_an_app_may_have_one_instance_only() {
    let mut world = idle();
    let mut single = app("/g/single", 1);
    single["labels"] = json!({"MARATHON_SINGLE_INSTANCE_APP": "true"});
    single["upgradeStrategy"] = json!({"minimumHealthCapacity": 0, "maximumOverCapacity": 0});
    world.create(single);
    let scale = |factor: u32| Edit::UpdateGroup { id: path("/g"), body: json!({"scaleBy": factor}) };
    let Err(Refused::Request(refusal)) = world.edit(scale(2)) else { panic!("it is scaled") };
    assert!(refusal.to_string().starts_with("/scaleBy: /g/single would have 2 instances"), "{refusal}");
    assert!(world.command(Command::Edit { edit: scale(0), force: Force::Always, dry_run: false }).is_ok());
}

#[test]
fn groups_go_back_to_a_version_of_the_root() {
    let mut world = World::new(&[("a1", "cpus:9;mem:900;ports:[31000-31010]")]);
    world.create(app("/g/a", 1));
    world.pass(2);
    let version = world.view().root.version();
    world.create(app("/other", 1));
    world.deploy(Edit::UpdateGroup { id: path("/g"), body: json!({"apps": [app("/g/b", 2)]}) });
    world.pass(5);
    world.crash();
    world.deploy(Edit::UpdateGroup { id: path("/g"), body: json!({"version": version.to_string()}) });
    world.pass(5);
    let view = world.view();
    let ids: Vec<_> = view.root.apps().map(|app| app.id.to_string()).collect();
    assert_eq!(ids, ["/g/a", "/other"]);
    assert_eq!(world.running().len(), 2);
}

#[test]
fn what_is_stored_is_what_is_seen() {
    let mut world = World::new(&[("a1", "cpus:9;mem:900;ports:[31000-31010]")]);
    world.create(app("/g/a", 2));
    world.pass(3);
    world.create(app("/g/h/b", 20));
    world.deploy(Edit::CreatePod(json!({"id": "/p", "containers": [
        {"name": "one", "exec": {"command": {"shell": "x"}}, "resources": {"cpus": 0.1, "mem": 32}}]})));
    world.update("/g/a", json!({"cmd": "sleep 2"}));
    world.pass(1);
    let before = world.view();
    world.crash();
    let after = world.view();
    assert_eq!(after.root, before.root);
    assert_eq!(after.app_versions, before.app_versions);
    assert_eq!(after.pod_versions, before.pod_versions);
    assert_eq!(after.root_versions, before.root_versions);
    assert_eq!(after.failures, before.failures);
    assert_eq!(after.framework, before.framework);
    assert_eq!(after.deployments.keys().collect::<Vec<_>>(), before.deployments.keys().collect::<Vec<_>>());
    for (id, deployment) in &before.deployments {
        let again = &after.deployments[id];
        assert_eq!((&again.steps, again.current_step), (&deployment.steps, deployment.current_step));
        assert_eq!(again.target.changed_apps(&again.original), deployment.target.changed_apps(&deployment.original));
    }
}

#[test]
fn unreadable_objects_are_not_passed_over() {
    use marathon_lite_core::scheduler::Marathon;
    let error =
        Marathon::recover(Config::default(), [("instances/a.1", b"{}".as_slice())], 1, proto_types::Now::default());
    let error = error.map(|_| ()).unwrap_err().to_string();
    assert!(error.starts_with("the stored object \"instances/a.1\" cannot be read: "), "{error}");
    let future = Marathon::recover(Config::default(), [("future/a", b"?".as_slice())], 1, proto_types::Now::default());
    assert!(future.is_ok());
}

#[test]
fn an_app_has_a_limited_number_of_patterns() {
    let with = |count| {
        let constraints: Value = (0..count).map(|at| json!(["hostname", "UNLIKE", format!("h{at}")])).collect();
        Edit::CreateApp(json!({"id": "/a", "cmd": "x", "constraints": constraints}))
    };
    let mut world = World::new(&[]);
    assert!(format!("{:?}", world.edit(with(101))).contains("at most 100 with LIKE or UNLIKE"));
    world.edit(with(100)).unwrap();
}
