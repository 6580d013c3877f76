//! Tests of the zone.

use super::{Agent, Answer, DnsOptions, Kind, Master, Name, Record, Scheduler, Zone};
use haproxy_gen_core::{
    model::{Options, build},
    source::{AppCache, AppId, read_apps, read_event},
};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeSet;

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).expect("a name")
}

pub(crate) fn zone() -> Zone {
    let mut zone = Zone::new(DnsOptions::new("proffer", "marathon").expect("names"));
    let agent = |number: u8| Agent {
        id: format!("x-S{number}"),
        host: format!("agent{number}.lan"),
        address: [10, 0, 0, number].into(),
        port: 5051,
    };
    let agents = [agent(1), agent(2)];
    assert_eq!(zone.set_agents(&agents), []);
    zone.set_hosts(agents.map(|agent| (agent.host, agent.address)));
    zone
}

fn known(apps: &[Value]) -> AppCache {
    let mut known = AppCache::default();
    known.merge(read_apps(json!({"apps": apps}).to_string().as_bytes()).expect("apps"));
    known
}

fn update(zone: &mut Zone, app: Value) {
    for app in known(&[app]).apps().values() {
        assert_eq!(zone.update_app(app), None);
    }
}

fn task(id: &str, host: &str, port: u16) -> Value {
    json!({"id": id, "host": host, "slaveId": "20260101-S7", "ports": [port, port + 1], "state": "TASK_RUNNING"})
}

fn web(tasks: &[Value]) -> Value {
    json!({"id": "/shop/web", "tasks": tasks, "portDefinitions":
        [{"port": 10000, "name": "http"}, {"port": 10001, "name": "stats", "protocol": "udp"}]})
}

/// Records as text, sorted.
pub(crate) fn ask(zone: &Zone, text: &str, kind: Kind) -> Vec<String> {
    match zone.lookup(&name(text), kind) {
        Answer::Records(records) => records
            .iter()
            .map(|record| match record {
                Record::A(address) => address.to_string(),
                Record::Aaaa(address) => address.to_string(),
                Record::Srv { port, target } => format!("{port} {target}"),
            })
            .collect(),
        other => vec![format!("{other:?}")],
    }
}

#[test]
fn stable_addresses_have_names_as_long_as_the_app_has_them() {
    let db = |label: &str| json!({"id": "/db", "tasks": [], "labels": {"PROFFER_STABLE_ADDRESSES": label}});
    let mut zone = zone();
    update(&mut zone, db("db.shop:5432 198.18.0.1 0, old:80 198.18.0.2 0"));
    assert_eq!(ask(&zone, "old.vip.proffer", Kind::A), ["198.18.0.2"]);
    update(&mut zone, db("db.shop:5432 198.18.0.1 0"));
    assert_eq!(ask(&zone, "old.vip.proffer", Kind::A), ["NoSuchName"]);
    assert_eq!(ask(&zone, "db.shop.vip.proffer", Kind::A), ["198.18.0.1"]);
    assert_eq!(ask(&zone, "db.shop.vip.proffer", Kind::Aaaa), ["NoData"]);
    zone.remove_app(&AppId::new("/db").expect("an id"));
    assert_eq!(ask(&zone, "db.shop.vip.proffer", Kind::A), ["NoSuchName"]);
}

#[test]
fn apps_have_addresses_and_ports() {
    let mut zone = zone();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000), task("web.2", "agent2.lan", 31000)]));
    assert_eq!(ask(&zone, "web.shop.marathon.proffer", Kind::A), ["10.0.0.1", "10.0.0.2"]);
    assert_eq!(ask(&zone, "WEB.Shop.marathon.slave.proffer.", Kind::A), ["10.0.0.1", "10.0.0.2"]);
    assert_eq!(ask(&zone, "web.shop.marathon.proffer", Kind::Aaaa), ["NoData"]);
    let ports = ask(&zone, "_web.shop._tcp.marathon.proffer", Kind::Srv);
    assert!(ports.len() == 2 && ports.iter().all(|port| port.starts_with("31000 web.shop-") && port.contains("-s7.")));
    assert_eq!(ask(&zone, "_http._web.shop._tcp.marathon.proffer", Kind::Srv), ports);
    assert_eq!(ask(&zone, "_stats._web.shop._udp.marathon.proffer", Kind::Srv).len(), 2);
    assert_eq!(ask(&zone, "_web.shop._udp.marathon.proffer", Kind::Srv).len(), 2);
    let at_agents = ask(&zone, "_web.shop._tcp.marathon.slave.proffer", Kind::Srv);
    assert!(at_agents.iter().all(|port| port.ends_with("-s7.marathon.slave.proffer")));
    assert_eq!(at_agents.len(), 4, "agents have the ports of both protocols");
    // Each target has just its own address.
    let Answer::Records(records) = zone.lookup(&name("_web.shop._tcp.marathon.proffer"), Kind::Any) else {
        panic!("records");
    };
    let additional = zone.additional(&records);
    assert_eq!(additional.iter().map(|(name, _)| name).collect::<BTreeSet<_>>().len(), 2);
    assert_eq!(additional.len(), 2);
}

#[test]
fn apps_in_groups_are_found_by_one_label_too() {
    let mut zone = zone();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000)]));
    assert_eq!(ask(&zone, "web-shop.marathon.proffer", Kind::A), ["10.0.0.1"]);
    assert!(ask(&zone, "_http._web-shop._tcp.marathon.proffer", Kind::Srv)[0].starts_with("31000 web-shop-"));
    // Whose whole name it is comes first, even if it has nothing to tell.
    update(&mut zone, json!({"id": "/web-shop", "tasks": [task("x.1", "10.0.0.9", 31000)]}));
    assert_eq!(ask(&zone, "web-shop.marathon.proffer", Kind::A), ["10.0.0.9"]);
    update(&mut zone, json!({"id": "/web-shop", "tasks": []}));
    assert_eq!(ask(&zone, "web-shop.marathon.proffer", Kind::A), ["NoData"]);
    zone.remove_app(&AppId::new("/web-shop").expect("an id"));
    assert_eq!(ask(&zone, "web-shop.marathon.proffer", Kind::A), ["10.0.0.1"]);
    zone.remove_app(&AppId::new("/shop/web").expect("an id"));
    assert_eq!(ask(&zone, "web-shop.marathon.proffer", Kind::A), ["NoSuchName"]);
}

#[test]
fn a_task_has_the_records_that_are_there_because_of_it() {
    let mut zone = zone();
    let known = known(&[web(&[task("web.1", "10.0.0.1", 31000), task("web.2", "10.0.0.2", 31000)])]);
    let app = known.apps().values().next().expect("an app");
    assert_eq!(zone.update_app(app), None);
    let of_tasks: BTreeSet<(Name, Record)> = app.tasks.values().flat_map(|task| zone.of_task(app, task)).collect();
    let in_zone = zone.iter().filter(|(name, _)| name.is_within(&self::name("marathon.proffer")));
    let in_zone = in_zone.flat_map(|(name, records)| records.into_iter().map(|record| (name.clone(), record.clone())));
    let all: BTreeSet<(Name, Record)> = in_zone.collect();
    assert!(all.len() > 10 && all.is_subset(&of_tasks));
}

#[test]
fn names_in_between_are_there_and_others_are_not() {
    let mut zone = zone();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000)]));
    let answer = |text| zone.lookup(&name(text), Kind::A);
    for text in ["proffer", "shop.marathon.proffer", "marathon.proffer", "_tcp.marathon.proffer"] {
        assert_eq!(answer(text), Answer::NoData, "{text}");
    }
    for text in ["sho.marathon.proffer", "x.web.shop.marathon.proffer", "web.proffer"] {
        assert_eq!(answer(text), Answer::NoSuchName, "{text}");
    }
    for text in ["example.com", "xproffer", "proffer.com"] {
        assert_eq!(answer(text), Answer::NotOurs, "{text}");
    }
}

#[test]
fn tasks_with_addresses_of_their_own_have_these() {
    let mut zone = zone();
    update(
        &mut zone,
        json!({"id": "/db", "networks": [{"mode": "container"}], "container": {"portMappings": [{"containerPort": 5432}]},
               "tasks": [{"id": "db.1", "host": "agent1.lan", "ports": [], "state": "TASK_RUNNING",
                          "ipAddresses": [{"ipAddress": "192.168.0.5"}, {"ipAddress": "fd00::5"}]}]}),
    );
    assert_eq!(ask(&zone, "db.marathon.proffer", Kind::Any), ["192.168.0.5", "fd00::5"]);
    assert_eq!(ask(&zone, "db.marathon.slave.proffer", Kind::A), ["10.0.0.1"]);
    assert!(ask(&zone, "_db._tcp.marathon.proffer", Kind::Srv)[0].starts_with("5432 db-"));
}

#[test]
fn only_healthy_tasks_that_stay_have_names() {
    let mut zone = zone();
    let mut with = |change: fn(&mut Value)| {
        let mut app = web(&[task("web.1", "10.0.0.1", 31000)]);
        change(&mut app);
        update(&mut zone, app);
        ask(&zone, "web.shop.marathon.proffer", Kind::A).remove(0)
    };
    assert_eq!(with(|_| {}), "10.0.0.1");
    assert_eq!(with(|app| app["healthChecks"] = json!([{}])), "NoData");
    assert_eq!(
        with(|app| {
            app["healthChecks"] = json!([{}]);
            app["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
        }),
        "10.0.0.1"
    );
    assert_eq!(with(|app| app["tasks"][0]["state"] = json!("TASK_KILLING")), "NoData");
}

#[test]
fn machines_have_names() {
    let mut zone = zone();
    assert_eq!(ask(&zone, "agent.proffer", Kind::A), ["10.0.0.1", "10.0.0.2"]);
    assert_eq!(ask(&zone, "agent2.slave.proffer", Kind::A), ["10.0.0.2"]);
    assert_eq!(
        ask(&zone, "_slave._tcp.proffer", Kind::Srv),
        ["5051 agent1.slave.proffer", "5051 agent2.slave.proffer"]
    );
    let master = |number: u8, leading| Master { address: [10, 0, 1, number].into(), port: 5050, leading };
    zone.set_masters(&[master(2, true), master(1, false)]);
    assert_eq!(ask(&zone, "leader.proffer", Kind::A), ["10.0.1.2"]);
    for service in ["_leader._tcp.proffer", "_leader._udp.proffer"] {
        assert_eq!(ask(&zone, service, Kind::Srv), ["5050 master1.proffer"]);
    }
    assert_eq!(ask(&zone, "master.proffer", Kind::A), ["10.0.1.1", "10.0.1.2"]);
    zone.set_masters(&[master(1, true)]);
    assert_eq!(ask(&zone, "leader.proffer", Kind::A), ["10.0.1.1"]);
    assert_eq!(ask(&zone, "master1.proffer", Kind::A), ["NoSuchName"]);
    zone.set_server(&[[127, 0, 0, 1].into()]);
    assert_eq!(ask(&zone, "ns1.proffer", Kind::A), ["127.0.0.1"]);
}

#[test]
fn a_framework_of_a_user_takes_no_name_of_the_cluster() {
    let mut zone = zone();
    let scheduler = |framework: &str, is_of_user| Scheduler {
        framework: framework.to_owned(),
        address: [10, 0, 2, u8::from(is_of_user)].into(),
        port: None,
        is_of_user,
    };
    let chosen = ["db.shop.vip", "DB.shop.Marathon.", "marathon", "spark", "lab"].map(|name| scheduler(name, true));
    zone.set_schedulers(&[&chosen[..], &[scheduler("spark", false)]].concat());
    for name in ["db.shop.vip.proffer", "db.shop.marathon.proffer", "marathon.proffer"] {
        assert!(!ask(&zone, name, Kind::A).contains(&"10.0.2.1".to_owned()), "{name}");
    }
    assert_eq!(ask(&zone, "spark.proffer", Kind::A), ["10.0.2.0"]);
    assert_eq!(ask(&zone, "lab.proffer", Kind::A), ["10.0.2.1"]);
}

#[test]
fn schedulers_have_the_names_of_their_frameworks() {
    let mut zone = zone();
    let scheduler = |framework: &str, number: u8, port| Scheduler {
        framework: framework.to_owned(),
        address: [10, 0, 2, number].into(),
        port,
        is_of_user: false,
    };
    zone.set_schedulers(&[
        scheduler("marathon", 1, Some(8080)),
        scheduler("My_Batch (2).prod", 2, None),
        scheduler("?", 3, None),
        scheduler("agent", 4, None),
    ]);
    assert_eq!(ask(&zone, "marathon.proffer", Kind::A), ["10.0.2.1"]);
    assert_eq!(ask(&zone, "_framework._tcp.marathon.proffer", Kind::Srv), ["8080 marathon.proffer"]);
    assert_eq!(ask(&zone, "my-batch-2.prod.proffer", Kind::A), ["10.0.2.2"]);
    assert_eq!(ask(&zone, "agent.proffer", Kind::A), ["10.0.0.1", "10.0.0.2"], "nobody takes the names of agents");
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000)]));
    assert_eq!(ask(&zone, "marathon.proffer", Kind::A), ["10.0.2.1"]);
    assert_eq!(ask(&zone, "web.shop.marathon.proffer", Kind::A), ["10.0.0.1"]);
}

proptest! {
    #[test]
    fn agents_that_come_and_go_leave_the_records_of_the_last_list(
        lists in proptest::collection::vec(proptest::collection::vec((0..4, 0_usize..4, 1_u8..4), 0..6), 1..6)
    ) {
        let agent = |(id, host, address): (i32, usize, u8)| Agent {
            id: id.to_string(),
            host: ["one.here", "one.there", "10.0.0.9", "no name"][host].to_owned(),
            address: [10, 0, 0, address].into(),
            port: 5051,
        };
        let mut changed = zone();
        for list in lists {
            let agents: Vec<Agent> = list.into_iter().map(agent).collect();
            let before = changed.clone();
            let mut fresh = Zone::new(changed.options().clone());
            prop_assert_eq!(changed.set_agents(&agents), fresh.set_agents(&agents));
            prop_assert!(changed.iter().eq(fresh.iter()));
            prop_assert_eq!(changed.serial() - before.serial(), u32::from(changed.iter().ne(before.iter())));
        }
    }
}

#[test]
fn the_serial_counts_differences_alone() {
    let mut zone = zone();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000)]));
    let serial = zone.serial();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000)]));
    assert_eq!(zone.serial(), serial);
    zone.remove_app(&AppId::new("/shop/web").expect("an id"));
    assert!(zone.serial() > serial);
    assert_eq!(ask(&zone, "shop.marathon.proffer", Kind::A), ["NoSuchName"]);
}

#[test]
fn only_names_that_are_too_long_are_shortened() {
    for length in [52, 53, 60, 62, 63] {
        let mut zone = zone();
        let id = "a".repeat(length);
        let mut long = web(&[task("a.1", "10.0.0.1", 31000), task("a.2", "10.0.0.2", 31000)]);
        long["id"] = json!(format!("/{id}"));
        update(&mut zone, long);
        assert_eq!(ask(&zone, &format!("{id}.marathon.proffer"), Kind::A), ["10.0.0.1", "10.0.0.2"], "{length}");
        // The underscore takes a letter's place.
        let service = format!("_{}._tcp.marathon.proffer", &id[..length.min(62)]);
        let ports = ask(&zone, &service, Kind::Srv);
        let targets: BTreeSet<&str> = ports.iter().filter_map(|port| port.strip_prefix("31000 ")).collect();
        assert_eq!(targets.len(), 2, "{length}: {ports:?}");
        assert!(targets.iter().all(|target| ask(&zone, target, Kind::A).len() == 1));
    }
}

#[test]
fn labels_are_cut_as_mesos_dns_cuts_them() {
    let mut zone = zone();
    let with = |id: String, host: &str| json!({"id": id, "tasks": [task("x.1", host, 31000)]});
    let short = format!("{}.marathon.proffer", "b".repeat(63));
    update(&mut zone, with(format!("/{}-first", "b".repeat(63)), "10.0.0.1"));
    assert_eq!(ask(&zone, &short, Kind::A), ["10.0.0.1"]);
    // Two that would have one name have none, unless it is the whole name of another app.
    update(&mut zone, with(format!("/{}-second", "b".repeat(63)), "10.0.0.2"));
    assert_eq!(ask(&zone, &short, Kind::A), ["NoData"]);
    update(&mut zone, with(format!("/{}", "b".repeat(63)), "10.0.0.3"));
    assert_eq!(ask(&zone, &short, Kind::A), ["10.0.0.3"]);
}

#[test]
fn what_is_no_name_is_said() {
    let mut zone = zone();
    let mut long = web(&[task("web.1", "10.0.0.1", 31000)]);
    long["id"] = json!(vec!["a".repeat(60); 5].iter().map(|group| format!("/{group}")).collect::<String>());
    let unnamed = zone.update_app(known(&[long]).apps().values().next().expect("an app")).expect("it has no name");
    assert!(unnamed.to_string().contains("longer than 253 characters"), "{unnamed}");
    assert!(DnsOptions::new("a b", "marathon").is_err() && DnsOptions::new("a", "x y").is_err());
}

#[test]
fn ports_of_names_are_those_of_their_services() {
    let mut zone = zone();
    update(&mut zone, web(&[task("web.1", "10.0.0.1", 31000), task("web.2", "10.0.0.1", 32000)]));
    update(
        &mut zone,
        json!({"id": "/other", "tasks": [task("x.1", "10.0.0.1", 33000)], "portDefinitions": [{"port": 1}]}),
    );
    let ports = |text: &str| zone.ports_of(&name(text)).into_iter().map(|(_, port)| port).collect::<Vec<_>>();
    assert_eq!(ports("web.shop.marathon.proffer"), [31000, 31001, 32000, 32001]);
    let target = ask(&zone, "_http._web.shop._tcp.marathon.proffer", Kind::Srv)[0].replace("31000 ", "");
    assert_eq!(ports(&target), [31000, 31001], "one task");
    assert_eq!(ports("agent1.agent.proffer"), [5051]);
    assert!(ports("nobody.proffer").is_empty());
}

#[test]
fn tasks_follow_their_hosts_and_apps_their_ports() {
    let mut changed = zone();
    update(&mut changed, web(&[task("web.1", "agent1.lan", 1), task("web.2", "agent2.lan", 1)]));
    assert!(!changed.take_has_new_hosts());
    let mut app = web(&[task("web.1", "new.lan", 1), task("web.2", "agent2.lan", 1)]);
    update(&mut changed, app.clone());
    assert!(changed.take_has_new_hosts());
    assert_eq!(changed.hosts_named().collect::<Vec<_>>(), ["agent2.lan", "new.lan"]);
    let hosts = [("new.lan".to_owned(), [10, 0, 0, 9].into())];
    changed.set_hosts(hosts.clone());
    assert_eq!(ask(&changed, "web.shop.marathon.proffer", Kind::A), ["10.0.0.9"]);
    app["portDefinitions"][0]["name"] = json!("other");
    update(&mut changed, app.clone());
    let mut fresh = zone();
    fresh.set_hosts(hosts);
    update(&mut fresh, app);
    assert_eq!(changed.iter().collect::<Vec<_>>(), fresh.iter().collect::<Vec<_>>());
    changed.remove_app(&AppId::new("/shop/web").expect("an id"));
    assert_eq!((changed.iter().count(), changed.hosts_named().count()), (zone().iter().count(), 0));
}

proptest! {
    #[test]
    fn changes_one_by_one_lead_where_all_at_once_do(
        steps in prop::collection::vec((0_usize..4, prop::collection::btree_set(0_u8..5, 0..4)), 1..30),
    ) {
        const IDS: [&str; 4] = ["/a", "/g/a", "/g/b", "/b/g"];
        let app = |number: usize, tasks: &BTreeSet<u8>| {
            let tasks: Vec<Value> = tasks.iter().map(|at| task(&format!("{number}.{at}"), &format!("10.0.0.{at}"), 31000)).collect();
            json!({"id": IDS[number], "tasks": tasks, "portDefinitions": [{"port": 1}]})
        };
        let mut one = zone();
        let mut last = std::collections::BTreeMap::new();
        for (number, tasks) in &steps {
            update(&mut one, app(*number, tasks));
            last.insert(*number, tasks.clone());
        }
        let mut other = zone();
        last.iter().for_each(|(number, tasks)| update(&mut other, app(*number, tasks)));
        prop_assert_eq!(one.iter().collect::<Vec<_>>(), other.iter().collect::<Vec<_>>());
    }

    #[test]
    fn a_copy_stays_as_it_was(ports in prop::collection::vec(1_u16..9, 1..9)) {
        let mut zone = zone();
        let copies: Vec<(u16, Zone)> = ports.iter().map(|port| {
            update(&mut zone, web(&[task("web.1", "10.0.0.1", *port)]));
            (*port, zone.clone())
        }).collect();
        for (port, copy) in copies {
            let found = ask(&copy, "_http._web.shop._tcp.marathon.proffer", Kind::Srv);
            let own = format!("{port} ");
            prop_assert!(found.len() == 1 && found[0].starts_with(&own));
        }
    }

    #[test]
    fn no_text_makes_a_name_panic(text in any::<String>()) {
        if let Ok(name) = Name::new(&text) {
            prop_assert_eq!(Name::new(&name.to_string()), Ok(name.clone()));
            let _ = zone().lookup(&name, Kind::Any);
        }
    }
}

#[test]
fn servers_follow_the_address_of_their_task() {
    let task = |host: &str| json!({"id": "web.1", "host": host, "ports": [31000], "state": "TASK_RUNNING"});
    let answer = |host| {
        let apps = json!({"apps": [{"id": "/web", "portDefinitions": [{"port": 10000}], "tasks": [task(host)]}]});
        read_apps(apps.to_string().as_bytes()).expect("apps")
    };
    let mut zone = Zone::new(DnsOptions::new("proffer", "marathon").expect("names"));
    let mut addresses = |known: &AppCache| {
        known.apps().values().for_each(|app| assert_eq!(zone.update_app(app), None));
        let name = Name::new("web.marathon.proffer").expect("a name");
        let model = build(known.apps(), &Options::default()).model;
        let servers: Vec<_> = model.services["web_10000"].servers.values().map(|server| server.address).collect();
        format!("{servers:?} {:?}", zone.lookup(&name, Kind::A))
    };
    let mut known = AppCache::default();
    known.merge(answer("10.0.0.1"));
    assert_eq!(addresses(&known), "[10.0.0.1] Records([A(10.0.0.1)])");
    known.merge(answer("10.0.0.2"));
    assert_eq!(addresses(&known), "[10.0.0.2] Records([A(10.0.0.2)])");
    let event = json!({"eventType": "status_update_event", "appId": "/web", "taskId": "web.1", "host": "10.0.0.3",
                       "taskStatus": "TASK_RUNNING"});
    known.apply(read_event(event.to_string().as_bytes()).expect("an event"));
    assert_eq!(addresses(&known), "[10.0.0.3] Records([A(10.0.0.3)])");
}

#[test]
fn an_instance_gets_its_names_when_it_is_ready_or_no_other_one_is() {
    let mut zone = zone();
    let read = known(&[web(&[task("old", "agent1.lan", 31000), task("new", "agent2.lan", 31000)])]);
    let mut addresses = |unready: &[&str]| {
        let mut app = std::sync::Arc::unwrap_or_clone(read.apps().values().next().expect("an app").clone());
        app.unready = Some(app.tasks.keys().filter(|id| unready.contains(&id.to_string().as_str())).cloned().collect());
        zone.update_app(&app.into());
        let mut found = ask(&zone, "web.shop.marathon.proffer", Kind::A);
        found.sort();
        found
    };
    assert_eq!(addresses(&["new"]), ["10.0.0.1"]);
    assert_eq!(addresses(&[]), ["10.0.0.1", "10.0.0.2"]);
    assert_eq!(addresses(&["old", "new"]), ["10.0.0.1", "10.0.0.2"]);
}
