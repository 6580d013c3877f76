//! Tests of the names of other frameworks' tasks.

use super::{DiscoveredPort, DiscoveredTask};
use crate::{
    DnsOptions, Kind, Origin, Scheduler, Zone,
    tests::{ask, name, zone},
};
use std::sync::Arc;

fn server(agent: u8) -> DiscoveredTask {
    DiscoveredTask {
        framework: "cache".to_owned(),
        name: "node".to_owned(),
        id: format!("task-{agent}"),
        agent: format!("x-S{agent}"),
        host: format!("agent{agent}.lan"),
        ports: vec![DiscoveredPort { number: 6379, name: "Redis".to_owned(), is_udp: false }],
        ..DiscoveredTask::default()
    }
}

fn set(zone: &mut Zone, tasks: &[DiscoveredTask]) {
    zone.set_discovered(&tasks.iter().cloned().map(Arc::new).collect::<Vec<_>>());
}

#[test]
fn tasks_have_addresses_and_ports_until_they_end() {
    let mut zone = zone();
    let empty = zone.to_text();
    let inside = DiscoveredTask { addresses: vec!["fd00::2".parse().unwrap()], ..server(2) };
    set(&mut zone, &[server(1), inside.clone()]);
    assert_eq!(ask(&zone, "node.cache.proffer", Kind::Any), ["10.0.0.1", "fd00::2"]);
    assert_eq!(ask(&zone, "node.cache.slave.proffer", Kind::Any), ["10.0.0.1", "10.0.0.2"]);
    let services = ask(&zone, "_node._tcp.cache.proffer", Kind::Srv);
    assert_eq!(ask(&zone, "_redis._node._tcp.cache.proffer", Kind::Srv), services);
    let first = services.iter().find(|service| service.ends_with("-s1.cache.proffer")).unwrap();
    assert_eq!(ask(&zone, first.strip_prefix("6379 ").unwrap(), Kind::Any), ["10.0.0.1"]);
    assert_eq!(zone.ports_of(&name("node.cache.proffer")).len(), 2);

    let serial = zone.serial();
    set(&mut zone, &[inside, server(1)]);
    assert_eq!(zone.serial(), serial);
    set(&mut zone, &[]);
    assert_eq!(zone.to_text(), empty);
}

#[test]
fn unhealthy_tasks_have_no_names_and_unreachable_ones_come_last() {
    let mut zone = zone();
    let unreachable = DiscoveredTask { is_unreachable: true, ..server(1) };
    set(&mut zone, &[unreachable.clone(), server(2)]);
    assert_eq!(ask(&zone, "node.cache.proffer", Kind::A), ["10.0.0.2"]);
    set(&mut zone, &[unreachable, DiscoveredTask { is_unhealthy: true, ..server(2) }]);
    assert_eq!(ask(&zone, "node.cache.proffer", Kind::A), ["10.0.0.1"]);
}

#[test]
fn a_task_has_the_last_known_address_of_its_agent() {
    let mut zone = zone();
    set(&mut zone, &[server(1)]);
    for hosts in [vec![("agent1.lan".to_owned(), [10, 0, 0, 9].into())], Vec::new()] {
        zone.set_hosts(hosts);
        set(&mut zone, &[server(1)]);
        assert_eq!(ask(&zone, "node.cache.proffer", Kind::A), ["10.0.0.9"]);
    }
}

#[test]
fn a_task_takes_no_name_of_the_cluster_or_of_a_scheduler() {
    let mut zone = Zone::new(DnsOptions::new("proffer", "apps.shop").unwrap());
    let address = [10, 0, 2, 1].into();
    zone.set_schedulers(&[Scheduler { framework: "node.cache".to_owned(), address, port: None, is_of_user: true }]);
    let task = |framework: &str| DiscoveredTask { framework: framework.into(), host: "10.0.0.1".into(), ..server(1) };
    let before = zone.to_text();
    let labels = ["shop", "apps.shop", "a.apps.shop", "marathon", "VIP", "a.vip", "slave", "master0", "_tcp", ""];
    set(&mut zone, &labels.map(task));
    assert_eq!(zone.to_text(), before);
    set(&mut zone, &[task("cache")]);
    assert_eq!(ask(&zone, "node.cache.proffer", Kind::A), ["10.0.2.1"]);
}

#[test]
fn saved_names_serve_until_the_tasks_are_known() {
    let mut first = zone();
    set(&mut first, &[server(1)]);
    let mut second = zone();
    second.restore(&first.to_text());
    second.forget_saved(Origin::Master);
    assert_eq!(ask(&second, "node.cache.proffer", Kind::A), ["10.0.0.1"]);
    second.forget_saved(Origin::Tasks);
    assert_eq!(ask(&second, "node.cache.proffer", Kind::A), ["NoSuchName"]);
}
