//! Changes each field of an app, once correctly and once wrongly, while clients use the load balancer, a stable address
//! and DNS. These are the real cores, connected by the JSON that their processes exchange.

mod clients;
mod program;
mod table;

use crate::world::{World, path};
use clients::Clients;
use marathon_lite_core::{
    run_spec::RunSpec,
    scheduler::{Command, Config, Edit, Force, SecretChange},
    secrets::{Content, Kind, Name},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const SIZE: &str = "cpus:16;mem:8000;disk:1000;gpus:4;ports:[31000-31100]";

struct Site {
    world: World,
    clients: Clients,
}

impl Site {
    fn serving(app: &Value) -> Self {
        let mut world = World::with_exact(Config::default(), &[("10.0.0.1", SIZE), ("10.0.0.2", SIZE)]);
        let name = Name::new(Kind::Secret, "/pw").unwrap();
        let change = SecretChange::Set(Content((*b"x").into()));
        world.command(Command::Secret { name, change, force: Force::Never }).unwrap();
        world.create(json!({"id": "/other", "cmd": "serve", "instances": 0}));
        world.deploy(Edit::Apply(json!({"apps": [app]})));
        let mut site = Self { clients: Clients::new(&world.view()), world };
        let _ = site.pass(15);
        assert_eq!((site.pass(1), site.world.deployments()), (BTreeSet::new(), 0), "{app}");
        site
    }

    /// Lets time pass, and returns why requests have failed.
    fn pass(&mut self, seconds: u64) -> BTreeSet<String> {
        let mut failures = BTreeSet::new();
        for _ in 0..seconds {
            let steps: [fn(&mut World); 3] = [|world| world.pass(1), program::answer_checks, program::crash];
            for step in steps {
                step(&mut self.world);
                if self.clients.follow(&mut self.world) {
                    failures.extend(self.clients.failures(&self.world));
                }
            }
            self.clients.send_objections(&mut self.world);
        }
        failures.extend(self.clients.failures(&self.world));
        failures
    }

    fn current(&self) -> RunSpec {
        RunSpec::find(&self.world.view().root, &path("/web")).unwrap()
    }
}

fn changed(app: &Value, fields: &Value) -> Value {
    let mut app = app.clone();
    for (name, value) in fields.as_object().unwrap() {
        match (&mut app[name], value) {
            (Value::Object(labels), Value::Object(more)) if name == "labels" => labels.extend(more.clone()),
            (place, _) => *place = value.clone(),
        }
    }
    app["labels"].as_object_mut().unwrap().retain(|_, value| !value.is_null());
    app
}

#[test]
fn a_correct_change_of_any_field_fails_no_request() {
    for row in table::rows() {
        let before = changed(&table::app(), &row.before);
        let mut site = Site::serving(&before);
        site.world.deploy(Edit::Apply(json!({"apps": [changed(&before, &row.correct)]})));
        assert_eq!(site.pass(40), BTreeSet::new(), "{}", row.correct);
        let current = site.current();
        let instances = site.world.instances();
        assert_eq!((site.world.deployments(), instances.len()), (0, current.instances() as usize), "{}", row.correct);
        assert!(instances.iter().all(|one| one.config_version == current.config_version()), "{}", row.correct);
    }
}

#[test]
fn a_wrong_change_of_any_field_is_refused_or_leaves_the_old_instances_serving() {
    for row in table::rows() {
        let before = changed(&table::app(), &row.before);
        let mut site = Site::serving(&before);
        let old = site.world.instances();
        let answer = site.world.edit(Edit::Apply(json!({"apps": [changed(&before, &row.wrong)]})));
        assert_eq!(site.pass(60), BTreeSet::new(), "{}", row.wrong);
        let left: BTreeSet<_> =
            site.world.instances().iter().filter(|one| one.serves()).map(|one| one.id.clone()).collect();
        assert!(old.iter().all(|one| left.contains(&one.id)), "{}", row.wrong);
        match answer {
            Ok(_) => assert_eq!(site.world.deployments(), 1, "{} counts as deployed", row.wrong),
            Err(why) => {
                let mut fields = row.wrong.as_object().unwrap().keys();
                assert!(fields.any(|field| format!("{why:?}").contains(field.as_str())), "{}: {why:?}", row.wrong);
            }
        }
        let fix = Edit::Apply(json!({"apps": [changed(&before, &row.correct)]}));
        site.world.command(Command::Edit { edit: fix, force: Force::Always, dry_run: false }).unwrap();
        assert_eq!((site.pass(40), site.world.deployments()), (BTreeSet::new(), 0), "the fix of {}", row.wrong);
    }
}

#[test]
fn the_table_has_every_field_of_an_app() {
    let rows = table::rows();
    let named = |field: &&String| rows.iter().any(|row| !row.correct[field].is_null() && !row.wrong[field].is_null());
    let mut missing = BTreeSet::new();
    for row in &rows {
        let app = marathon_lite_core::app::define(
            &changed(&changed(&table::app(), &row.before), &row.correct),
            &Default::default(),
        );
        missing.extend(app.unwrap().render().keys().filter(|field| !named(field)).cloned());
    }
    missing.retain(|field| !table::NO_SETTINGS.contains(&field.as_str()));
    assert_eq!(missing, BTreeSet::new());
}

#[test]
fn a_load_balancer_only_objects_to_the_loss_of_a_port_that_it_serves() {
    let ports = json!([{"name": "http"}, {"name": "admin"}, {"name": "broken"}]);
    let before = changed(&table::app(), &json!({"portDefinitions": ports, "labels": {"HAPROXY_2_PORT": "9090"}}));
    for (labels, waits) in [
        (json!({"HAPROXY_1_ENABLED": "false"}), false),
        (json!({"HAPROXY_1_PORT": "9090", "HAPROXY_2_PORT": "9002"}), true),
        (json!({"HAPROXY_1_PORT": "10000"}), true),
        (json!({"HAPROXY_1_PORT": "5432"}), true),
        (json!({"HAPROXY_2_PORT": "5432"}), false),
    ] {
        let mut site = Site::serving(&before);
        site.world.deploy(Edit::Apply(json!({"apps": [changed(&before, &json!({"labels": labels}))]})));
        assert_eq!((site.pass(60), site.world.deployments()), (BTreeSet::new(), usize::from(waits)), "{labels}");
    }
}

#[test]
fn a_rollback_brings_its_routes_back_as_soon_as_an_instance_serves() {
    let mut site = Site::serving(&table::app());
    let renamed = changed(&table::app(), &json!({"labels": {"HAPROXY_0_VHOST": "shoop.test"}}));
    site.world.deploy(Edit::Apply(json!({"apps": [renamed]})));
    assert_eq!(site.pass(60), ["the load balancer: no route".to_owned()].into());
    site.world.deploy(Edit::RollBack { id: path("/web"), version: None });
    let _ = site.pass(2);
    assert_eq!(site.pass(60), BTreeSet::new());
}

#[test]
fn instances_of_silent_agents_keep_their_traffic() {
    let mut site = Site::serving(&table::app());
    for agent in ["10.0.0.1", "10.0.0.2"] {
        site.world.cluster.reach(agent, false, site.world.now.wall);
    }
    assert_eq!(site.pass(90), BTreeSet::new());
    site.clients = Clients::new(&site.world.view());
    assert_eq!(site.pass(1), BTreeSet::new(), "a new load balancer finds them too");
    site.world.cluster.add_agent("10.0.0.3", SIZE);
    assert_eq!(site.pass(5), BTreeSet::new());
    assert_eq!(site.clients.hosts(), ["10.0.0.3".to_owned()].into());
}
