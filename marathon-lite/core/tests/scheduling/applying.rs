//! Documents that describe everything at once.

use crate::world::{World, path};
use marathon_lite_core::scheduler::{Answer, Command, Edit, Force, Refused};
use serde_json::{Value, json};

fn world() -> World {
    World::new(&[("a1", "cpus:8;mem:800;ports:[31000-31100]")])
}

/// A database in a group, and a web server and a pod beside it that wait for it.
fn documents() -> Value {
    let container =
        json!({"name": "main", "exec": {"command": {"shell": "cache"}}, "resources": {"cpus": 0.1, "mem": 10}});
    json!({
        "groups": [{"id": "/data", "apps": [{"id": "db", "cmd": "db", "cpus": 1, "mem": 10}]}],
        "apps": [{"id": "/web", "cmd": "web", "cpus": 1, "mem": 10, "instances": 2, "dependencies": ["/data"]}],
        "pods": [{"id": "/cache", "containers": [container]}],
    })
}

fn planned(world: &mut World, body: Value) -> usize {
    let answer = world.command(Command::Edit { edit: Edit::Apply(body), force: Force::Never, dry_run: true });
    let Ok(Answer::Planned(plan)) = answer else { panic!("not planned: {answer:?}") };
    plan.target.changed_apps(&plan.original).len() + plan.target.changed_pods(&plan.original).len()
}

#[test]
fn everything_is_deployed_at_once_and_the_second_time_nothing() {
    let mut world = world();
    assert_eq!(planned(&mut world, documents()), 3);
    world.deploy(Edit::Apply(documents()));
    assert_eq!(world.deployments(), 1, "one for all");
    world.pass(5);
    assert_eq!(
        (world.running(), world.deployments()),
        (vec!["cache", "db", "web", "web"].into_iter().map(str::to_owned).collect(), 0)
    );
    assert_eq!(planned(&mut world, documents()), 0);
}

#[test]
fn who_leaves_the_number_of_instances_out_does_not_change_it() {
    let mut world = world();
    world.deploy(Edit::Apply(documents()));
    world.pass(5);
    world.update("/data/db", json!({"instances": 3}));
    world.update("/web", json!({"instances": 1}));
    world.pass(5);
    world.deploy(Edit::Apply(documents()));
    let view = world.view();
    let instances = |id: &str| view.root.app(&path(id)).map(|app| app.instances);
    assert_eq!((instances("/data/db"), instances("/web")), (Some(3), Some(2)));
}

#[test]
fn a_group_loses_the_dependencies_that_its_document_leaves_out() {
    let mut world = world();
    let dependencies = |world: &World| world.view().root.group(&path("/shop/front")).unwrap().dependencies.len();
    let documents =
        |front: Value| Edit::Apply(json!({"groups": [{"id": "/data"}, {"id": "/shop", "groups": [front]}]}));
    world.deploy(documents(json!({"id": "front", "dependencies": ["/data"]})));
    world.deploy(Edit::UpdateGroup { id: path("/shop/front"), body: json!({"apps": []}) });
    assert_eq!(dependencies(&world), 1, "Marathon's PUT keeps them");
    world.deploy(documents(json!({"id": "front"})));
    assert_eq!(dependencies(&world), 0);
}

#[test]
fn one_mistake_keeps_all_of_it_out_and_is_named() {
    let mut world = world();
    let mut body = documents();
    body["apps"][0]["cpus"] = json!(-1);
    body["groups"][0]["apps"][0]["mem"] = json!("much");
    let refused = |world: &mut World, body: &Value| match world.edit(Edit::Apply(body.clone())) {
        Err(Refused::Request(refusal)) => refusal.to_string(),
        other => panic!("{other:?}"),
    };
    assert!(refused(&mut world, &body).starts_with("/groups(0)/apps(0)/mem: "));
    body["groups"][0]["apps"][0]["mem"] = json!(10);
    assert!(refused(&mut world, &body).starts_with("/apps(0)/cpus: "));
    body["apps"][0]["cpus"] = json!(1);
    body["pods"][0]["containers"][0]["resources"]["mem"] = json!(-1);
    assert!(refused(&mut world, &body).starts_with("/pods(0)/containers(0)/resources/mem: "));
    body["pods"][0]["containers"][0]["resources"]["mem"] = json!(10);
    body["apps"][0]["healthCheck"] = json!([]);
    body["pods"][0]["containers"][0]["imag"] = json!({});
    let unknown = "/apps(0)/healthCheck: there is no such field; /pods(0)/containers(0)/imag: there is no such field";
    assert_eq!(refused(&mut world, &body), unknown);
    assert_eq!(world.view().root.apps_len(), 0);
}

#[test]
fn documents_that_would_undo_each_other_are_refused() {
    let app = |id: &str| json!({"id": id, "cmd": "x"});
    let group = |id: &str, apps: Value| json!({"id": id, "apps": apps});
    let lies = "/shop/db is in group /shop, whose definition must list all its contents; define it there";
    for (body, why) in [
        (
            json!({"groups": [group("/shop", json!([app("a")])), group("/shop", json!([app("b")]))]}),
            "/shop is defined twice",
        ),
        (
            json!({"groups": [group("/shop", json!([app("web")]))], "apps": [app("/shop/web")]}),
            "/shop/web is defined twice",
        ),
        (json!({"groups": [group("/shop", json!([app("web")]))], "apps": [app("/shop/db")]}), lies),
        (json!({"groups": [{"id": "/shop/db"}, {"id": "/shop", "groups": []}]}), lies),
    ] {
        let refused = world().edit(Edit::Apply(body));
        let Err(Refused::Request(refusal)) = refused else { panic!("{refused:?}") };
        assert!(refusal.to_string().contains(why), "{refusal}");
    }
    // Lists that a group leaves out stay as they are.
    let body =
        json!({"groups": [{"id": "/shop/db"}, group("/shop", json!([app("web")]))], "apps": [app("/shop/db/one")]});
    assert!(world().edit(Edit::Apply(body)).is_ok());
}
