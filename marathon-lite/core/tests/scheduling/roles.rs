//! Apps with a role of their own.

use crate::world::{World, path};
use marathon_lite_core::scheduler::{Config, Edit};
use proto_types::Role;
use serde_json::json;

#[test]
fn apps_run_on_what_is_offered_for_their_role() {
    let mut world = World::new(&[("a1", "cpus:4;mem:100;ports:[31000-31010]")]);
    assert_eq!(world.cluster.roles, [Role::any()]);
    world.create(json!({"id": "/dev/api", "cmd": "sleep", "mem": 10}));
    world.create(json!({"id": "/dev/web", "cmd": "sleep", "mem": 10, "role": "dev"}));
    world.pass(300);
    let tasks = world.cluster.alive().map(|(id, task)| (id.as_str().split('.').next().unwrap(), task.role.as_str()));
    assert_eq!(tasks.collect::<Vec<_>>(), [("dev_api", "*"), ("dev_web", "dev")]);
    assert_eq!(world.cluster.roles, [Role::any(), Role::new("dev").unwrap()]);
    world.crash();
    assert_eq!(world.cluster.roles.len(), 2, "whoever leads next wants the same");
    world.deploy(Edit::DeleteApp(path("/dev/web")));
    assert_eq!(world.cluster.roles, [Role::any()]);
}

fn services(has_aliases: bool) -> World {
    let mut config = Config::default();
    config.capabilities.role = "services".into();
    config.launch.role = "services".into();
    config.capabilities.has_role_aliases = has_aliases;
    config.launch.has_role_aliases = has_aliases;
    config.capabilities.persistent_volumes = true;
    World::with(config, &[("a1", "cpus:4;mem:1000;disk:100;ports:[31000-31010]")])
}

#[test]
fn definitions_with_the_earlier_default_roles_run_on_a_new_cluster() {
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    let data = json!({"type": "MESOS", "volumes": [volume]});
    let cases = [
        (json!({"id": "/a", "role": "*", "acceptedResourceRoles": ["*"]}), "services"),
        (json!({"id": "/a", "role": "marathon"}), "services"),
        (json!({"id": "/marathon/a", "role": "marathon", "container": data}), "services"),
        (json!({"id": "/marathon/a", "role": "marathon"}), "marathon"),
        (json!({"id": "/a", "acceptedResourceRoles": ["*", "marathon"]}), "services"),
    ];
    for (mut app, role) in cases {
        let mut world = services(true);
        app["cmd"] = "sleep".into();
        world.create(app.clone());
        world.crash();
        world.pass(5);
        let roles: Vec<_> = world.cluster.alive().map(|(_, task)| task.role.as_str()).collect();
        assert_eq!(roles, [role], "{app}");
        assert_eq!(world.view().role_of(&path(app["id"].as_str().unwrap())), role, "{app}");
    }
}

#[test]
fn aliases_are_refused_in_earlier_state_and_under_an_enforced_role() {
    let mut enforcing = services(true);
    enforcing.deploy(Edit::UpdateGroup { id: path("/prod"), body: json!({"enforceRole": true}) });
    for mut world in [enforcing, services(false)] {
        for (field, value) in [("role", json!("*")), ("acceptedResourceRoles", json!(["marathon"]))] {
            let app = json!({"id": "/prod/a", "cmd": "sleep", field: value});
            assert!(world.edit(Edit::CreateApp(app)).is_err(), "{field}");
        }
    }
}
