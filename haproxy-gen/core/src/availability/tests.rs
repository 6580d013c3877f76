//! When a service counts as down.

use super::*;
use crate::{
    apply::{RunningServer, parse_stats},
    model::{Options, build},
    source::{AppCache, read_apps},
};
use serde_json::{Value, json};

const BACKEND: &str = "web_10000";

/// One app, and an HAProxy that has its servers.
struct World {
    apps: Apps,
    built: Built,
    running: Running,
    unreachable: Unreachable,
    availability: Availability,
}

fn place(host: u8) -> SocketAddr {
    ([10, 0, 0, host], 31000).into()
}

fn key(host: u8) -> ServerKey {
    ServerKey { backend: BACKEND.to_owned(), server: format!("10_0_0_{host}_31000") }
}

impl World {
    fn new(hosts: &[&str], instances: u32, labels: Value) -> Self {
        let task = |host| json!({"id": format!("web.{host}"), "host": host, "ports": [31000], "state": "TASK_RUNNING"});
        let app = json!({"id": "/web", "instances": instances, "labels": labels, "portDefinitions": [{"port": 10000}],
                         "tasks": hosts.iter().map(task).collect::<Value>()});
        let mut known = AppCache::default();
        known.merge(read_apps(json!({"apps": [app]}).to_string().as_bytes()).expect("apps"));
        let built = build(known.apps(), &Options::default());
        let mut running = Running::default();
        for Server { name, id, address, port, weight, state, .. } in built.model.services[BACKEND].servers.values() {
            let id = *id;
            let port = *port;
            let weight = *weight;
            let state = *state;
            let server = RunningServer { id, address: Some(*address), port, weight, state, sessions: 0 };
            running.servers.insert(ServerKey { backend: BACKEND.to_owned(), server: name.clone() }, server);
        }
        let (unreachable, availability) = Default::default();
        Self { apps: known.apps().clone(), built, running, unreachable, availability }
    }

    fn site(hosts: &[&str]) -> Self {
        Self::new(hosts, 2, json!({"HAPROXY_0_VHOST": "web.org"}))
    }

    /// The number of working servers and the reason, if there is an outage at that second.
    fn at(&mut self, seconds: u64) -> Option<(usize, String)> {
        let now = Monotonic(Duration::from_secs(seconds));
        let outage = self.availability.update(&self.apps, &self.built, &self.running, &self.unreachable, now).pop();
        outage.map(|outage| (outage.working, outage.why))
    }

    fn fail_request(&mut self) {
        *self.running.failures.entry(BACKEND.to_owned()).or_default() += 1;
    }

    fn probed(&self) -> Vec<SocketAddr> {
        self.availability.probes(&self.built.model, &self.unreachable).into_keys().collect()
    }
}

#[test]
fn each_way_to_lose_the_only_server_is_an_outage() {
    type Fault = fn(&mut World);
    let faults: [(Fault, &str); 5] = [
        (|world| world.running.servers.clear(), "HAProxy does not have the server 10.0.0.1:31000"),
        (|world| world.running.down = [key(1)].into(), "fails HAProxy's health check"),
        (|world| world.running.servers.values_mut().for_each(|server| server.port = 1), "wrong address"),
        (|world| world.running.servers.values_mut().for_each(|server| server.state = ServerState::Drain), "disabled"),
        (|world| world.unreachable = [(place(1), "refused".into())].into(), "connect to 10.0.0.1:31000: refused"),
    ];
    for (fault, expected) in faults {
        let mut world = World::site(&["10.0.0.1"]);
        assert_eq!(world.at(0), None);
        fault(&mut world);
        assert_eq!((world.at(100), world.at(105)), (None, None));
        let (working, why) = world.at(106).expect("an outage");
        assert!(working == 0 && why.contains(expected), "{why}");
    }
}

#[test]
fn an_instance_without_an_address_is_an_outage() {
    let mut world = World::site(&["nowhere"]);
    assert_eq!(world.at(0), None);
    assert!(world.at(6).expect("an outage").1.contains("cannot resolve its host"));
}

#[test]
fn servers_that_fail_briefly_in_turn_are_no_outage() {
    let mut world = World::site(&["10.0.0.1", "10.0.0.2"]);
    for second in 0..30 {
        world.running.down = [key(if second / 5 % 2 == 0 { 1 } else { 2 })].into();
        assert_eq!(world.at(second), None);
    }
    assert_eq!(world.at(31).map(|(working, _)| working), Some(1));
}

#[test]
fn instances_that_keep_being_replaced_are_an_outage() {
    let mut availability = Availability::default();
    for (host, second, is_outage) in [("10.0.0.1", 0, false), ("10.0.0.2", 3, false), ("10.0.0.3", 6, true)] {
        let mut world = World { availability, running: Running::default(), ..World::site(&[host]) };
        assert_eq!(world.at(second).is_some(), is_outage);
        availability = world.availability;
    }
}

#[test]
fn an_app_without_instances_is_an_outage_only_while_requests_fail() {
    for (instances, is_outage) in [(1, true), (0, false)] {
        let mut world = World::new(&[], instances, json!({}));
        world.fail_request();
        assert_eq!((world.at(0), world.at(20)), (None, None), "that failure may be old");
        world.fail_request();
        assert_eq!((world.at(21), world.at(30)), (None, None));
        assert_eq!(world.at(31).is_some(), is_outage);
        assert_eq!(world.at(51), None);
    }
}

#[test]
fn the_wait_for_the_source_counts_towards_the_grace_period() {
    let mut without_instances = World::new(&[], 1, json!({}));
    without_instances.fail_request();
    assert!(without_instances.at(17).is_some());

    let mut probed = World::site(&["10.0.0.1"]);
    assert_eq!(probed.at(17), None);
    probed.unreachable.insert(place(1), "refused".into());
    assert!(probed.at(18).is_some());
}

#[test]
fn a_port_that_may_be_unused_is_probed_only_after_a_failure() {
    assert_eq!(World::site(&["10.0.0.1"]).probed(), [place(1)]);
    let mut world = World::new(&["10.0.0.1", "10.0.0.2"], 2, json!({}));
    world.at(0);
    assert_eq!(world.probed(), []);
    world.fail_request();
    world.at(1);
    assert_eq!(world.probed(), [place(1), place(2)]);
    world.unreachable.insert(place(2), "refused".into());
    world.at(31);
    assert_eq!(world.probed(), [place(2)], "it gets no traffic until a probe succeeds");
}

#[test]
fn unreachable_servers_are_avoided_unless_all_are() {
    let world = World::site(&["10.0.0.1", "10.0.0.2"]);
    let states = |hosts: &[u8]| -> Vec<ServerState> {
        let unreachable = hosts.iter().map(|host| (place(*host), String::new())).collect();
        let model = avoiding(&world.built.model, &unreachable);
        model.services[BACKEND].servers.values().map(|server| server.state).collect()
    };
    assert_eq!(states(&[2]), [ServerState::Ready, ServerState::Drain]);
    assert_eq!(states(&[1, 2]), [ServerState::Ready; 2]);
}

#[test]
fn a_server_that_accepts_connections_but_never_answers_is_an_outage() {
    let mut world = World::site(&["10.0.0.1"]);
    let mut at = |seconds, received: u64, failed: u64| {
        let row =
            format!("{BACKEND},{}{},{failed}{},0,{received},0,0,0,0", key(1).server, ",".repeat(12), ",".repeat(24));
        world.running.responses = parse_stats(&format!("# pxname,svname,qcur,qmax,scur,\n{row}")).unwrap().responses;
        world.at(seconds)
    };
    assert_eq!((at(0, 5, 0), at(10, 6, 4), at(20, 6, 5), at(30, 6, 5)), (None, None, None, None));
    assert_eq!(at(40, 6, 6), None);
    assert_eq!(at(46, 6, 6), Some((0, "10.0.0.1:31000 answers no request".to_owned())));
    assert_eq!(at(47, 7, 6), None);
}
