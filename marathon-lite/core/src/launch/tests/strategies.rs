//! Placement strategies, and the last whole agent.

use super::world::{World, app_spec, launched, pod_spec};
use crate::{app, capabilities::Capabilities, pods};
use framework_core::placement::Strategy;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const LABEL: &str = "PROFFER_PLACEMENT_STRATEGY";

fn app(id: &str, strategy: &str) -> Value {
    json!({"id": id, "cmd": "x", "cpus": 1, "mem": 1, "portDefinitions": [], "placementStrategy": strategy})
}

fn pod(field: &str, value: Value) -> Value {
    json!({"id": "/p", field: value, "containers": [
        {"name": "c", "resources": {"cpus": 1, "mem": 32}, "exec": {"command": {"shell": "x"}}}
    ]})
}

/// Offers so many of each agent's four CPUs, and returns the hosts of the launches.
fn offer(world: &mut World, free: &[(&str, u32)]) -> String {
    let offers = free.iter().map(|(agent, cpus)| {
        let gpus = if agent.starts_with("gpu") { ";gpus:1" } else { "" };
        let mut offer = world.offer(agent, &format!("cpus:4;mem:4096{gpus}"));
        offer.resources = format!("cpus:{cpus};mem:4096{gpus}").parse().unwrap();
        offer
    });
    let offers = offers.collect();
    let uses = world.use_offers(offers);
    launched(&uses).map(|one| one.instance.host.as_str()).collect::<Vec<_>>().join(" ")
}

fn place(body: Value, count: u32, free: &[(&str, u32)]) -> String {
    let mut world = World::new();
    world.want(body, count);
    offer(&mut world, free)
}

#[test]
fn the_last_whole_agent_is_only_used_if_needed() {
    let place = |count, free: &[(&str, u32)]| place(app("/a", "default"), count, free);
    assert_eq!(place(1, &[("a", 4), ("b", 3)]), "b");
    assert_eq!(place(1, &[("a", 4), ("b", 3), ("c", 4)]), "a", "another one stays whole");
    assert_eq!(place(2, &[("a", 4), ("b", 4), ("c", 3)]), "a c");
    assert_eq!(place(2, &[("a", 4), ("b", 3)]), "a b", "instances of one app still spread");
    assert_eq!(place(1, &[("a", 4), ("b", 0)]), "a");
    assert_eq!(place(1, &[("a", 4), ("gpu", 3)]), "a");
}

#[test]
fn an_upgrade_leaves_the_last_agent_whole() {
    let mut world = World::new();
    let spec = world.want(app("/a", "default"), 1);
    assert_eq!(offer(&mut world, &[("a", 4), ("b", 4)]), "a");
    let mut next = app::AppDefinition::clone(spec.app().unwrap());
    next.version_info.last_config_change_at = world.now;
    world.queue.want(&crate::run_spec::RunSpec::App(next.into()), 1, world.now);
    assert_eq!(offer(&mut world, &[("b", 4), ("a", 3)]), "a");
}

#[test]
fn spread_takes_the_emptiest_agents_and_binpack_the_fullest() {
    let free = [("a", 3), ("b", 4), ("c", 2)];
    assert_eq!(place(app("/a", "spread"), 1, &free), "b");
    assert_eq!(place(app("/a", "spread"), 4, &free), "a b b c");
    assert_eq!(place(app("/a", "binpack"), 4, &free), "a a c c");
    assert_eq!(place(app("/a", "binpack"), 1, &[("gpu", 1), ("a", 4)]), "a");
    let mut world = World::new();
    world.queue.want(&pod_spec(pod("placementStrategy", json!("binpack"))), 3, world.now);
    assert_eq!(offer(&mut world, &free), "a c c");
}

#[test]
fn constraints_come_before_the_strategy() {
    let mut body = app("/a", "binpack");
    body["constraints"] = json!([["rack", "GROUP_BY"]]);
    assert_eq!(place(body, 4, &[("a;rack:x", 4), ("b;rack:x", 3), ("c;rack:y", 4)]), "b b c c");
}

#[test]
fn random_gives_every_outcome() {
    let outcome = |number| place(app(&format!("/a{number}"), "random"), 2, &[("a", 4), ("b", 3)]);
    assert_eq!(Vec::from_iter((0..40).map(outcome).collect::<BTreeSet<_>>()), ["a a", "a b", "b b"]);
}

#[test]
fn the_strategy_is_a_field_or_a_label_and_is_returned_as_the_label() {
    let by_field = app_spec(app("/a", "binpack"));
    let by_label = json!({"id": "/a", "cmd": "x", "labels": {LABEL: "Binpack"}});
    assert_eq!(app_spec(by_label).placement_strategy(), Some(Strategy::Binpack));
    assert_eq!(Vec::from_iter(by_field.app().unwrap().shown_labels()), [(LABEL.into(), "binpack".into())]);
    let by_label = pod_spec(pod("labels", json!({LABEL: "random"})));
    assert_eq!(by_label, pod_spec(pod("placementStrategy", json!("random"))));
    assert_eq!(by_label.pod().unwrap().render()["labels"], json!({LABEL: "random"}));
}

#[test]
fn an_unknown_strategy_is_refused_with_its_place() {
    let capabilities = Capabilities::default();
    let labels = json!({LABEL: "tight"});
    let refusals = [
        (app::define(&app("/a", "tight"), &capabilities).unwrap_err(), "/placementStrategy"),
        (app::define(&json!({"id": "/a", "cmd": "x", "labels": labels}), &capabilities).unwrap_err(), LABEL),
        (pods::define(&pod("labels", labels), None, &capabilities).unwrap_err(), LABEL),
    ];
    for (refusal, place) in refusals {
        let text = format!("{refusal:?}");
        assert!(text.contains(place) && text.contains("binpack"), "{text}");
    }
}
