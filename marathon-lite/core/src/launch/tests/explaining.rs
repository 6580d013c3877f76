//! Counts, last unused offers and words.

use super::world::{World, path};
use crate::launch::{RejectReason, UNUSED_OFFERS_MAX, explain};
use serde_json::json;

#[test]
fn offers_run_through_a_funnel() {
    let mut world = World::new();
    world.want(json!({"id": "/a", "cmd": "x", "cpus": 4, "mem": 1000, "constraints": [["rack", "IS", "a"]]}), 2);
    let offers = [
        ("h1;rack:b", "cpus:1;mem:10"),
        ("h2;rack:a", "cpus:1;mem:10"),
        ("h3;rack:a", "cpus:2;mem:2000;ports:[1-9]"),
        ("h4;rack:a", "cpus:8;mem:10;ports:[1-9]"),
    ];
    assert_eq!(world.offered(&offers), "");
    let item = world.item("/a");
    let counts = |item: &crate::launch::QueueItem| -> Vec<(RejectReason, u64, u64)> {
        let all = item.rejects_of_all_offers();
        assert_eq!(all.len(), 10);
        all.into_iter().filter(|one| one.declined > 0).map(|one| (one.reason, one.declined, one.processed)).collect()
    };
    let expected = [
        (RejectReason::UnfulfilledConstraint, 1, 4),
        (RejectReason::InsufficientCpus, 2, 3),
        (RejectReason::InsufficientMemory, 1, 1),
    ];
    assert_eq!(counts(item), expected);
    assert_eq!((item.processed, item.unused, item.last_used_at), (4, 4, None));
    assert_eq!(item.rejects_of_last_offers(), item.rejects_of_all_offers());
    let all = &item.last_unused_offers.values().next().unwrap();
    assert_eq!(all.reasons().len(), 4, "{:?}", all.shortages);
    // The rest of an offer after a launch is another offer, which the next instance cannot use.
    world.pass(1);
    assert_eq!(world.offered(&[("h2;rack:a", "cpus:4;mem:1000;ports:[1-9]"), offers[2]]), "h2");
    let item = world.item("/a");
    let expected = [
        (RejectReason::UnfulfilledConstraint, 1, 7),
        (RejectReason::InsufficientCpus, 4, 6),
        (RejectReason::InsufficientMemory, 1, 2),
    ];
    assert_eq!(counts(item), expected);
    assert_eq!((item.processed, item.unused, item.last_used_at), (7, 6, Some(world.now)));
    assert_eq!(item.last_unused_offers.len(), 4);
}

#[test]
fn last_unused_offers_are_bounded() {
    let mut world = World::new();
    world.want(json!({"id": "/a", "cmd": "x", "cpus": 99}), 1);
    for first in [0, 60] {
        let offers = (first..first + 90).map(|host| world.offer(&format!("h{host}"), "cpus:1")).collect();
        world.use_offers(offers);
        world.pass(1);
    }
    let item = world.item("/a");
    assert_eq!((item.last_unused_offers.len(), item.unused), (UNUSED_OFFERS_MAX, 180));
    let latest = item.last_unused_offers.values().filter(|unused| unused.offer.agent.as_str() >= "agent-h60").count();
    assert!(latest >= 40, "{latest}");
    assert_eq!(item.rejects_of_last_offers()[4].declined, 100);
}

#[test]
fn words_name_numbers_and_agents() {
    let mut world = World::new();
    let body = json!({"id": "/a", "cmd": "x", "cpus": 4, "mem": 1000, "constraints": [["rack", "LIKE", "a.*"]]});
    let spec = world.want(body, 3);
    world.pass(5);
    let why = |world: &World| explain(world.item("/a"), world.now).join("\n");
    assert_eq!(
        why(&world),
        "no offers for 5 s: no working agent has free resources for this framework, or the master has not answered yet"
    );
    world.offered(&[
        ("h1;rack:b1", "cpus:1;mem:2000;ports:[1-9]"),
        ("h2;rack:b2", "cpus:3.5;mem:10;ports:[1-9]"),
        ("h3;rack:a", "cpus:2;mem:2000;ports:[1-9]"),
        ("h4", "cpus:8;mem:2000"),
    ]);
    assert_eq!(
        why(&world),
        "constraint [rack, LIKE, a.*] is not met on 3 of 4 agents (b1, b2)\n\
         each instance needs 4 cpus, but the largest free amount is 3.5, on h2 (3 of 4 agents lack cpus)\n\
         each instance needs 1000 MiB of memory, but the largest free amount is 10, on h2 (1 of 4 agents lacks mem)\n\
         too few ports: each instance needs 1, but the largest free amount is 0, on h4 (1 of 4 agents)\n\
         4 of 4 offers did not fit"
    );
    world.queue.failed(spec.id(), spec.config_version(), spec.backoff(), Default::default(), world.now);
    let delayed = why(&world);
    assert!(delayed.starts_with("the next launch is delayed by 1 s, because earlier instances failed\n"), "{delayed}");
}

#[test]
fn those_that_cannot_start_beside_the_others_are_explained() {
    let room = "cpus:4;mem:4096;ports:[31000-31099]";
    let why = |body: serde_json::Value| {
        let mut world = World::new();
        world.want(body, 3);
        assert_eq!(world.offered(&[("h1", room), ("h2", room)]), "h1 h2");
        let item = world.item("/a");
        assert_eq!((item.processed, item.unused, item.last_unused_offers.len()), (4, 2, 2));
        assert!(item.last_unused_offers.values().all(|unused| unused.offer.resources.to_string() != room));
        let declined: u64 = item.rejects_of_last_offers().iter().map(|count| count.declined).sum();
        assert_eq!(declined, 2);
        explain(item, world.now).join("\n")
    };
    assert_eq!(
        why(json!({"id": "/a", "cmd": "x", "constraints": [["hostname", "UNIQUE"]]})),
        "constraint [hostname, UNIQUE] is not met on 2 of 2 agents (h1, h2)\n\
         2 of 4 offers did not fit\nthe last offer was used 0 s ago"
    );
    assert!(why(json!({"id": "/a", "cmd": "x", "cpus": 3})).starts_with("each instance needs 3 cpus, but the"));
}

#[test]
fn a_port_that_agents_do_not_have_is_not_in_use() {
    let app =
        |id: &str, port: u16| json!({"id": id, "cmd": "x", "requirePorts": true, "portDefinitions": [{"port": port}]});
    let why = |ports: &str| {
        let mut world = World::new();
        world.want(app("/a", 9200), 1);
        assert_eq!(world.offered(&[("h1", &format!("cpus:4;mem:4096{ports}"))]), "");
        explain(world.item("/a"), world.now).remove(0)
    };
    assert_eq!(
        why(";ports:[31000-31099]"),
        "no agent offers port 9200 (h1 offers 31000-31099); use another port, or add it to the --resources of an agent"
    );
    assert!(why("").starts_with("no agent offers port 9200 (h1 offers no ports)"));
    // One agent has it, and an instance uses it there: one that was launched before, maybe by another leader.
    let rest = "cpus:2;mem:2048;ports:[31000-31099]";
    let mut world = World::new();
    world.want(app("/first", 80), 1);
    assert_eq!(world.offered(&[("h1", "cpus:4;mem:4096;ports:[80-80,31000-31099]")]), "h1");
    let first = world.instances[&path("/first")].values().next().unwrap().clone();
    let mut next = World::new();
    next.queue.found(&first);
    for world in [&mut world, &mut next] {
        world.want(app("/a", 80), 1);
        assert_eq!(world.offered(&[("h1", rest), ("h2", rest)]), "");
        assert_eq!(
            explain(world.item("/a"), world.now)[..2],
            [
                "each instance needs port 80, which 1 of 2 agents does not offer",
                "each instance needs port 80, which is in use on 1 of 2 agents"
            ]
        );
    }
}

#[test]
fn what_no_offer_helps_is_said() {
    let mut world = World::new();
    let body = json!({"id": "/a", "cmd": "x", "env": {"P": {"secret": "pw"}}, "secrets": {"pw": {"source": "/s/pw"}}});
    world.want(body, 1);
    let room = "cpus:4;mem:4096;ports:[31000-31099]";
    assert_eq!(world.offered(&[("h1", room)]), "");
    let lines = explain(world.item("/a"), world.now);
    assert_eq!(lines[0], "cannot launch on any offer: secret 'pw' was not found at its source '/s/pw'");
    world.secrets.insert("/s/pw".into(), "hush".into());
    assert_eq!(world.offered(&[("h1", room)]), "h1");
    assert!(world.queue.items().get(&path("/a")).is_none());
}
