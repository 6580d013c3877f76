//! Databases from images: where their data is, and as whom they run.

use crate::{
    reservations,
    world::{World, path},
};
use marathon_lite_core::{app::Timestamp, run_spec::RunSpec, scheduler::Edit};
use proto_types::{TaskState, TaskStatus};
use serde_json::{Value, json};

fn database(volumes: &Value) -> Value {
    json!({"id": "/db", "cmd": "serve", "container": {"docker": {"image": "db"}, "volumes": volumes}})
}

fn persistent(path: &str) -> Value {
    json!({"containerPath": path, "mode": "RW", "persistent": {"size": 5}})
}

/// The image has `VOLUME /var/db/data`, and starts as root.
fn running(app: Value) -> World {
    let mut world = reservations::world(&reservations::AGENTS[..1]);
    world.cluster.builds = [("a1".to_owned(), 1)].into();
    world.cluster.image.volumes = vec!["/var/db/data".to_owned()];
    world.cluster.image.user = Some("root".to_owned());
    world.create(app);
    world.pass(5);
    world.crash();
    world.pass(1);
    assert_eq!(world.running().len(), 1);
    world
}

fn warnings(world: &World) -> String {
    let view = world.view();
    view.warnings(&RunSpec::find(&view.root, &path("/db")).unwrap(), Timestamp::from_millis(world.now.wall.0))
        .join("\n")
}

#[test]
fn data_that_will_not_be_kept_gives_a_warning() {
    let host = |source: &str| json!({"containerPath": "/var/db/data", "hostPath": source, "mode": "RW"});
    let lost = "keeps data in /var/db/data, which is deleted";
    for (volumes, expected, is_problem) in [
        (json!([]), lost, false),
        (json!([persistent("data")]), "add the volume {containerPath: /var/db/data, hostPath: data, mode: RW}", true),
        (json!([persistent("/var/db")]), "remove the app, and create it with", true),
        (json!([host("named")]), "volume named exists on one agent only", false),
        (json!([host("named")]), "write ./named for a directory in the instance's sandbox", false),
        (json!([persistent("/var/db/data/")]), "", false),
        (json!([persistent("data"), host("data")]), "", false),
        (json!([host("/srv/db")]), "", false),
    ] {
        let world = running(database(&volumes));
        let warnings = warnings(&world);
        let problems = world.view().problems(Timestamp::from_millis(world.now.wall.0));
        assert!(warnings.contains(expected) && warnings.is_empty() == expected.is_empty(), "{volumes}: {warnings}");
        assert_eq!(problems.len(), usize::from(is_problem), "{volumes}");
    }
}

#[test]
fn an_image_that_an_older_agent_has_pinned_gets_its_warning_from_the_next_instance() {
    let mut world = reservations::world(&reservations::AGENTS[..1]);
    world.cluster.builds = [("a1".to_owned(), 1)].into();
    world.create(database(&json!([])));
    world.pass(5);
    assert_eq!(warnings(&world), "");
    world.cluster.image.volumes = vec!["/data".to_owned()];
    world.cluster.image.user = Some("root".to_owned());
    world.update("/db", json!({"instances": 2}));
    world.pass(5);
    assert!(warnings(&world).contains("keeps data in /data"));
}

#[test]
fn a_persistent_volume_takes_an_absolute_path_of_the_image() {
    let from_agent = json!({"containerPath": "/old", "hostPath": "/var/db/data", "mode": "RO"});
    let mut world = running(database(&json!([persistent("/var/db/data"), from_agent])));
    let mounted: Vec<_> = reservations::resident_hosts(&world).remove(0).1.into_iter().map(|(path, _)| path).collect();
    assert_eq!(mounted, ["/var/db/data"]);
    for wrong in ["/", "/a/../..", "a/b"] {
        let mut app = database(&json!([persistent(wrong)]));
        app["id"] = json!("/other");
        assert!(format!("{:?}", world.edit(Edit::CreateApp(app))).contains("containerPath"), "{wrong}");
    }
}

#[test]
fn only_a_container_that_fails_with_a_permission_error_gets_a_hint_about_its_user() {
    for (user, hint) in [("proffer-owner", "set `user: root`"), ("redis", "`id -u redis`"), ("root", ""), ("7", "")] {
        let mut app = database(&json!([persistent("/var/db/data")]));
        app["user"] = json!(user);
        let mut world = running(app);
        assert_eq!(warnings(&world), "");
        world.cluster.update(&world.instances()[0].id, TaskState::Failed, world.now.wall);
        world.pass(5);
        assert_eq!(warnings(&world), "", "nothing points to the user");
        let task = world.instances()[0].id.clone();
        world.cluster.update_with(&task, TaskState::Failed, world.now.wall, TaskStatus::set_permission_error);
        world.pass(5);
        world.crash();
        assert!(
            warnings(&world).contains(hint) && warnings(&world).is_empty() == hint.is_empty(),
            "{}",
            warnings(&world)
        );
        world.pass(60);
        assert_eq!(warnings(&world), "", "it has recovered");
    }
}

#[test]
fn an_instance_on_an_agent_that_its_constraints_exclude_gives_a_warning() {
    let mut world = running(database(&json!([persistent("/var/db/data")])));
    for change in [json!({"instances": 0}), json!({"constraints": [["hostname", "IS", "a2"]]}), json!({"instances": 1})]
    {
        world.update("/db", change);
        world.pass(5);
    }
    assert!(warnings(&world).starts_with("it runs on a1, where its volume is"), "{}", warnings(&world));
}

#[test]
fn a_host_name_on_a_pod_gives_a_warning() {
    let mut world = reservations::world(&reservations::AGENTS[..1]);
    let container = json!({"name": "c", "exec": {"command": {"shell": "serve"}}, "resources": {"cpus": 1, "mem": 32}});
    world.deploy(Edit::CreatePod(
        json!({"id": "/db", "containers": [container], "labels": {"HAPROXY_0_VHOST": "a.org"}}),
    ));
    assert!(warnings(&world).contains("HAPROXY_0_VHOST has no effect"));
}

#[test]
fn a_new_app_that_load_balancers_would_leave_out_gives_a_warning() {
    let world = running(json!({"id": "/db", "cmd": "serve", "labels": {"HAPROXY_0_MODE": "htp"}}));
    assert!(warnings(&world).contains("HAPROXY_0_MODE"), "{}", warnings(&world));
}

#[test]
fn what_a_load_balancer_leaves_out_is_a_warning_while_it_says_so() {
    let mut world = running(database(&json!([persistent("/var/db/data")])));
    let apps = [(path("/db"), "no file".to_owned())].into();
    world.command(marathon_lite_core::scheduler::Command::ReportUnserved { balancer: "lb".to_owned(), apps }).unwrap();
    assert_eq!(warnings(&world), "the load balancer lb does not serve it as it asks: no file");
    world.pass(13);
    assert_eq!(warnings(&world), "");
}

#[test]
fn a_host_path_finds_the_persistent_volume_in_each_spelling_or_is_refused() {
    let pair = |source: &str| {
        database(&json!([persistent("data"), {"containerPath": "/var/db/data", "hostPath": source, "mode": "RW"}]))
    };
    for source in ["./data", "data/"] {
        let mut world = running(pair(source));
        let mounted = reservations::resident_hosts(&world).remove(0).1;
        assert!(mounted.iter().any(|(path, _)| path == "/var/db/data"), "{source}: {mounted:?}");
        let mut app = pair("data/pg");
        app["id"] = json!("/other");
        assert!(format!("{:?}", world.edit(Edit::CreateApp(app))).contains("as a whole"));
    }
}
