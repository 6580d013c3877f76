//! What callers with few permissions may change.

use crate::world::{World, path};
use access::{Identity, Kind, OWNER};
use marathon_lite_core::scheduler::{Answer, Command, Edit, Force, Refused};
use proto_types::TaskId;
use serde_json::{Value, json};

fn user(name: &str, permissions: &str) -> Identity {
    let permissions = permissions.parse().unwrap();
    let unix_user = Some(name.to_owned());
    Identity { permissions, unix_user, ..Identity::new(Kind::User, name) }
}

fn app(id: &str) -> Value {
    json!({"id": id, "cmd": "sleep", "cpus": 0.1, "mem": 10})
}

fn pod(id: &str) -> Value {
    let container =
        json!({"name": "c", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": "sleep"}}});
    json!({"id": id, "containers": [container]})
}

fn with(mut body: Value, more: Value) -> Value {
    body.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    body
}

fn update(id: &str, body: Value) -> Edit {
    Edit::UpdateApp { id: path(id), body, partial: true, create: true }
}

fn group(id: &str, body: Value) -> Edit {
    Edit::UpdateGroup { id: path(id), body }
}

fn forced(edit: Edit) -> Command {
    Command::Edit { edit, force: Force::Always, dry_run: false }
}

/// A shop and a bank that run, and joe, who may deploy to the shop.
fn world() -> World {
    let mut world = World::new(&[("a1", "cpus:8;mem:1000;ports:[31000-31100]")]);
    world.create(app("/shop/web"));
    world.create(app("/bank/web"));
    world.deploy(Edit::CreatePod(pod("/bank/cache")));
    world.pass(5);
    world.caller = Some(user("joe", "deploy:/shop"));
    world
}

fn instance_of(world: &World, id: &str) -> TaskId {
    world.view().instances[&path(id)].keys().next().unwrap().clone()
}

fn user_of(world: &World, id: &str) -> Option<String> {
    world.view().root.app(&path(id)).unwrap().user.clone()
}

#[track_caller]
fn assert_lacks(world: &mut World, command: Command, permission: &str) {
    let before = (world.view().root, world.deployments());
    let shown = format!("{command:?}");
    match world.command(command) {
        Err(Refused::Forbidden(why)) => assert!(why.0.contains(&format!("permission {permission}")), "{shown}: {why}"),
        other => panic!("{shown}: {other:?}"),
    }
    assert!(before == (world.view().root, world.deployments()), "{shown}");
}

#[test]
fn no_edit_reaches_another_group() {
    let mut world = world();
    let first = *world.view().root_versions.versions_of(&path("/")).last().unwrap();
    let edits = [
        Edit::CreateApp(app("/shop/../bank/new")),
        Edit::CreateApp(app("/shopping")),
        update("/bank/web", json!({})),
        Edit::UpdateApps { body: json!([app("/shop/web"), app("/bank/web")]), partial: true, create: true },
        Edit::DeleteApp(path("/bank/web")),
        Edit::RestartApp(path("/bank/web")),
        Edit::CreatePod(pod("/bank/new")),
        Edit::UpdatePod { id: path("/bank/cache"), body: pod("/bank/cache") },
        Edit::DeletePod(path("/bank/cache")),
        Edit::CreateGroup { id: path("/shop"), body: json!({"id": "/new"}) },
        group("/shop", json!({"id": "../bank", "apps": []})),
        group("/shop", json!({"id": "/bank", "scaleBy": 2})),
        group("/shop", json!({"id": "..", "scaleBy": 2})),
        group("/", json!({"groups": [{"id": "shop"}]})),
        group("/", json!({"dependencies": ["/elsewhere"]})),
        group("/", json!({"version": first.to_string()})),
        Edit::DeleteGroup(path("/")),
        Edit::Apply(json!({"apps": [app("/shop/new"), app("/bank/new")]})),
        Edit::Apply(json!({"groups": [{"id": "/", "groups": [{"id": "shop"}]}]})),
    ];
    for edit in edits {
        assert_lacks(&mut world, Command::Edit { edit: edit.clone(), force: Force::Never, dry_run: true }, "deploy:/");
        assert_lacks(&mut world, forced(edit), "deploy:/");
    }
    world.caller = Some(user("ann", "view"));
    assert_lacks(&mut world, forced(Edit::Apply(json!({}))), "deploy:/");
}

#[test]
fn the_groups_above_ones_own_are_made_and_removed_with_it() {
    let mut world = world();
    world.caller = Some(user("joe", "deploy:/eu/shop"));
    world.create(app("/eu/shop/web"));
    assert_lacks(&mut world, forced(group("/eu", json!({"dependencies": ["/bank"]}))), "deploy:/eu;");
    assert!(world.command(forced(Edit::DeleteGroup(path("/eu")))).is_ok());
}

#[test]
fn instances_of_others_are_left_alone() {
    let mut world = world();
    let own = instance_of(&world, "/shop/web");
    let other = instance_of(&world, "/bank/web");
    for (scale, wipe) in [(false, false), (true, false), (false, true)] {
        let kill = Command::KillInstances { instances: vec![own.clone(), other.clone()], scale, wipe, force: true };
        assert_lacks(&mut world, kill, "deploy:/bank/web");
    }
    assert_lacks(&mut world, Command::ResetDelay(path("/bank/web")), "deploy:/bank/web");
    let drained = Command::TakenOut { task: other, balancer: String::new(), balancers: 1 };
    assert_lacks(&mut world, drained.clone(), "deploy:/bank/web");
    let kill = Command::KillInstances { instances: vec![own], scale: true, wipe: false, force: false };
    assert!(world.command(kill).is_ok());
    world.caller = Some(Identity { kind: Kind::Service, ..user("balancer", "view") });
    assert!(matches!(world.command(drained), Err(Refused::Conflict(_))), "it is allowed, but nothing is being killed");
}

#[test]
fn deployments_that_change_apps_of_others_go_on() {
    let mut world = world();
    let joe = world.caller.take();
    let too_large = |id| with(app(id), json!({"cpus": 100}));
    let id = world.deploy(Edit::Apply(json!({"apps": [too_large("/shop/web"), too_large("/bank/web")]})));
    world.caller = joe;
    assert_lacks(&mut world, Command::Promote(id.clone()), "deploy:/bank/web");
    for revert in [false, true] {
        assert_lacks(&mut world, Command::EndDeployment { id: id.clone(), revert }, "deploy:/bank/web");
    }
    let scale = update("/shop/web", json!({"instances": 2}));
    assert_lacks(&mut world, forced(scale.clone()), "deploy:/bank/web");
    assert_eq!(world.edit(scale), Err(Refused::Locked(vec![id])));
}

#[test]
fn new_definitions_need_their_users_and_privileges() {
    let mut world = world();
    let docker = |more| json!({"container": {"docker": with(json!({"image": "i"}), more)}});
    let parameter = |key, value| docker(json!({"parameters": [{"key": key, "value": value}]}));
    let secret = |source| json!({"secrets": {"s": {"source": source}}, "env": {"S": {"secret": "s"}}});
    let volume = json!({"containerPath": "data", "hostPath": "/etc", "mode": "RW"});
    for (more, permission) in [
        (json!({"user": "root"}), "run-as:root"),
        (parameter("user", "0"), "run-as:0"),
        (parameter("volume", "/:/host"), "privileged"),
        (parameter("cap-add", "SYS_ADMIN"), "privileged"),
        (parameter("ipc", "task:bank_web.instance-1"), "privileged"),
        (docker(json!({"privileged": true})), "privileged"),
        (json!({"container": {"type": "MESOS", "volumes": [volume]}}), "privileged"),
        (json!({"fetch": [{"uri": "file:///etc/hosts"}]}), "privileged"),
        (secret("file:bank/password"), "deploy:/bank/password"),
        (secret("file:shop/../bank/password"), "privileged"),
        (secret("file:/shop/secrets/bank/password"), "privileged"),
        (secret("env:SECRET"), "privileged"),
    ] {
        assert_lacks(&mut world, forced(Edit::CreateApp(with(app("/shop/new"), more))), permission);
    }
    let mut as_root = pod("/shop/pod");
    as_root["containers"][0]["user"] = "root".into();
    assert_lacks(&mut world, forced(Edit::CreatePod(as_root)), "run-as:root");
    world.create(with(app("/shop/new"), secret("file:shop/password")));
}

#[test]
fn only_a_change_of_what_an_app_runs_needs_its_user() {
    let mut world = world();
    let joe = world.caller.take();
    world.create(with(app("/shop/root"), json!({"user": "root"})));
    let as_root = world.view().root.app(&path("/shop/root")).unwrap().version;
    world.caller = joe;
    assert_lacks(&mut world, forced(update("/shop/root", json!({"cmd": "other"}))), "run-as:root");
    for edit in [update("/shop/root", json!({"instances": 2})), Edit::RestartApp(path("/shop/root"))] {
        assert!(world.command(forced(edit)).is_ok());
    }
    let taken_over = world.command(forced(update("/shop/root", json!({"user": "joe", "cpus": 100}))));
    let Ok(Answer::Deployed { deployment: id, .. }) = taken_over else { panic!("{taken_over:?}") };
    assert_lacks(&mut world, Command::EndDeployment { id, revert: true }, "run-as:root");
    assert_lacks(&mut world, forced(update("/shop/root", json!({"version": as_root.to_string()}))), "run-as:root");
}

#[test]
fn a_definition_without_a_user_gets_that_of_its_sender() {
    let mut world = world();
    world.update("/shop/web", json!({"instances": 2}));
    assert_eq!(user_of(&world, "/shop/web"), None, "scaling restarts nothing");
    let apply = |cmd: &str| {
        forced(Edit::Apply(json!({"apps": [with(app("/shop/web"), json!({"cmd": cmd}))], "pods": [pod("/shop/pod")]})))
    };
    world.command(apply("one")).unwrap();
    let before = world.view().root;
    assert_eq!(before.pod(&path("/shop/pod")).unwrap().user.as_deref(), Some("joe"));
    for name in ["joe", "ann"] {
        world.caller = Some(user(name, "deploy:/shop"));
        world.command(apply("one")).unwrap();
        let after = world.view().root;
        assert!(after.changed_apps(&before).is_empty() && after.changed_pods(&before).is_empty(), "{name}");
    }
    assert_eq!(user_of(&world, "/shop/web").as_deref(), Some("joe"));
    world.command(apply("two")).unwrap();
    assert_eq!(user_of(&world, "/shop/web").as_deref(), Some("ann"));
    world.caller = Some(user("admin", "administrator"));
    world.command(forced(update("/shop/web", json!({"user": "root"})))).unwrap();
    world.command(apply("two")).unwrap();
    assert_eq!(user_of(&world, "/shop/web").as_deref(), Some("admin"), "an omitted user never means root");
}

/// Applies a file with an app and a pod that have these fields, and returns their users under the next leader.
fn users_after_applying(world: &mut World, fields: &Value) -> [String; 2] {
    let body =
        json!({"apps": [with(app("/shop/new"), fields.clone())], "pods": [with(pod("/shop/pod"), fields.clone())]});
    world.command(forced(Edit::Apply(body))).unwrap();
    world.pass(5);
    world.crash();
    let of_pod = world.view().root.pod(&path("/shop/pod")).unwrap().user.clone();
    [user_of(world, "/shop/new").unwrap(), of_pod.unwrap()]
}

#[test]
fn a_named_user_leaves_with_its_line_in_the_file() {
    for (separates_users, default) in [(false, "joe"), (true, OWNER)] {
        let mut world = world();
        world.caller = Some(Identity { separates_users, ..user("joe", "administrator") });
        assert_eq!(users_after_applying(&mut world, &json!({"user": "redis"})), ["redis"; 2]);
        world.update("/shop/new", json!({"cmd": "other"}));
        world.pass(5);
        assert_eq!(user_of(&world, "/shop/new").as_deref(), Some("redis"), "a partial update keeps it");
        assert_eq!(users_after_applying(&mut world, &json!({"user": "redis"})), ["redis"; 2]);
        assert_eq!(users_after_applying(&mut world, &json!({})), [default; 2]);
    }
}

#[test]
fn a_named_user_becomes_the_default_of_the_same_name_without_a_restart() {
    let mut world = world();
    world.caller = Some(user("joe", "administrator"));
    users_after_applying(&mut world, &json!({"user": "joe"}));
    let versions = |world: &World| {
        let root = world.view().root;
        (root.app(&path("/shop/new")).unwrap().version, root.pod(&path("/shop/pod")).unwrap().version)
    };
    let first = versions(&world);
    for name in ["joe", "ann"] {
        world.caller = Some(user(name, "administrator"));
        let body = json!({"apps": [app("/shop/new")], "pods": [pod("/shop/pod")]});
        let planned = world.command(Command::Edit { edit: Edit::Apply(body), force: Force::Never, dry_run: true });
        assert!(matches!(planned, Ok(Answer::Planned(plan)) if plan.steps.is_empty()), "{name}");
        assert_eq!(users_after_applying(&mut world, &json!({})), ["joe"; 2], "{name}");
        assert_eq!(versions(&world), first, "{name}");
    }
}

#[test]
fn a_release_goes_on_if_its_named_user_becomes_the_default_meanwhile() {
    let mut world = world();
    world.caller = Some(user("joe", "administrator"));
    for fields in [json!({"user": "joe"}), json!({})] {
        let body = json!({"apps": [with(app("/shop/web"), fields)]});
        world.command(Command::Edit { edit: Edit::Apply(body), force: Force::Never, dry_run: false }).unwrap();
        assert_eq!(world.view().deployments.len(), 1);
    }
    world.crash();
    world.pass(60);
    assert!(world.view().deployments.is_empty());
    let root = world.view().root;
    let web = root.app(&path("/shop/web")).unwrap();
    assert_eq!((web.user.as_deref(), web.is_user_named), (Some("joe"), false));
}

#[test]
fn a_default_user_from_before_the_separation_stays_also_if_a_client_sends_it_back() {
    let mut world = world();
    world.caller = Some(user("joe", "administrator"));
    assert_eq!(users_after_applying(&mut world, &json!({})), ["joe"; 2]);
    world.caller = Some(Identity { separates_users: true, ..user("joe", "administrator") });
    let before = world.view().root;
    users_after_applying(&mut world, &json!({"user": "joe"}));
    let after = world.view().root;
    assert!(after.changed_apps(&before).is_empty() && after.changed_pods(&before).is_empty());
    assert_eq!(users_after_applying(&mut world, &json!({"labels": {"new": "label"}})), ["joe"; 2]);
}

#[test]
fn an_enforced_role_binds_those_who_deploy_in_the_group() {
    let mut world = world();
    world.update("/shop/web", json!({"user": "joe"}));
    let unbound = world.view().root.app(&path("/shop/web")).unwrap().version;
    for edit in [update("/shop/web", json!({"role": "shop"})), group("/shop", json!({"enforceRole": true}))] {
        world.command(forced(edit)).unwrap();
    }
    for edit in [
        group("/shop", json!({"enforceRole": false})),
        Edit::DeleteGroup(path("/shop")),
        update("/shop/web", json!({"version": unbound.to_string()})),
    ] {
        assert_lacks(&mut world, forced(edit), "deploy:/;");
    }
}
