use super::harness::{AgentHandle, Scheduler, World, framework, launch, role, task};
use crate::{LinkId, OperatorCall, OperatorReply, RoleChange};
use proto_types::{
    Offer, ResourceName, Resources, Scalar,
    constraints::{Constraint, OfferConstraints, Predicate, Selector},
    resources::{Limits, Quantities},
    scheduling::{Call, Credit, Event, Refusal, Subject, Wants},
    weight::{BATCH_MAX, Weigh as _},
};
use std::time::Duration;

#[test]
fn an_agent_is_offered_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4;mem:1024;ports:[31000-31009]");
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4;mem:1024;ports:[31000-31009]"]);
    world.allocate();
    assert_eq!(world.offers(&scheduler).len(), 1);
    assert!(!world.master.wants_allocation(), "an idle master has nothing to look at");
}

#[test]
fn a_declined_agent_is_filtered_for_the_requested_time() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4;mem:1024");
    world.allocate();
    let offers = world.offers(&scheduler);
    world.decline(&scheduler, &offers, Duration::from_secs(5));
    world.allocate();
    assert_eq!(world.offered(&scheduler), [""; 0]);
    world.advance_alive(Duration::from_secs(6), &[&agent]);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4;mem:1024"]);
}

#[test]
fn resources_beyond_a_filter_are_offered_at_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4;mem:1024");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.allocate();
    let offers = world.offers(&scheduler);
    assert_eq!(offers[0].resources.to_string(), "cpus:3;mem:1024");
    world.decline(&scheduler, &offers, Duration::from_secs(60));
    world.allocate();
    assert_eq!(world.offered(&scheduler), [""; 0]);
    world.update(&agent, &key, proto_types::TaskState::Finished, 1);
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4;mem:1024"]);
}

#[test]
fn reviving_clears_a_frameworks_filters() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.agent("cpus:4;mem:1024");
    world.allocate();
    let offers = world.offers(&scheduler);
    world.decline(&scheduler, &offers, Duration::from_secs(3600));
    world.call(&scheduler, Call::Revive(Vec::new())).unwrap();
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4;mem:1024"]);
}

#[test]
fn a_suppressed_framework_gets_nothing_until_revived() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    world.call(&scheduler, Call::Suppress(Vec::new())).unwrap();
    world.agent("cpus:4;mem:1024");
    world.allocate();
    assert_eq!(world.offered(&scheduler), [""; 0]);
    world.call(&scheduler, Call::Revive(vec![role("*")])).unwrap();
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4;mem:1024"]);
}

#[test]
fn a_held_offer_expires_and_goes_to_others_first() {
    let mut world = World::new();
    let hoarder = world.scheduler("hoarder", &["a"]);
    let agent = world.agent("cpus:4;mem:1024");
    world.allocate();
    let other = world.scheduler("other", &["b"]);
    world.allocate();
    assert_eq!(world.offers(&other).len(), 0);
    world.advance_alive(Duration::from_secs(31), &[&agent]);
    world.allocate();
    assert_eq!((world.offers(&hoarder).len(), world.offers(&other).len()), (0, 1));
}

/// Lets the scheduler's offers expire, and returns the number of seconds until its next offer.
fn pause(world: &mut World, scheduler: &Scheduler, agents: &[&AgentHandle], seconds_left: u64) -> u64 {
    world.advance_alive(Duration::from_secs(seconds_left), agents);
    assert_eq!(world.offers(scheduler).len(), 0, "the offers have expired");
    let mut seconds = 0;
    while world.offers(scheduler).is_empty() {
        world.advance_alive(Duration::from_secs(1), agents);
        world.allocate();
        seconds += 1;
        assert!(seconds < 100, "nothing is offered any more");
    }
    seconds
}

#[test]
fn a_scheduler_that_never_answers_is_offered_less_and_less() {
    let mut world = World::new();
    let silent = world.scheduler("silent", &["*"]);
    let agents = [world.agent("cpus:4"), world.agent("cpus:4"), world.agent("cpus:4")];
    let agents: Vec<_> = agents.iter().collect();
    world.allocate();
    assert_eq!(world.offers(&silent).len(), 3);
    let mut asked = Vec::new();
    let pauses: Vec<u64> = (0..6)
        .map(|_| {
            let pause = pause(&mut world, &silent, &agents, 30);
            let offers = world.offers(&silent);
            assert_eq!(offers.len(), 1, "one at a time");
            asked.push(offers[0].agent.clone());
            pause
        })
        .collect();
    assert_eq!(pauses, [5, 10, 20, 40, 60, 60]);
    let ids = |numbers: [usize; 6]| numbers.map(|number| agents[number].id.clone());
    assert_eq!(asked, ids([0, 1, 2, 0, 1, 2]), "only one of them may be of use to it");
    let why = world.explain(&silent, Subject::Framework);
    assert!(why.contains("unanswered: its scheduler let offers expire 6 times in a row without an answer"), "{why}");
    let offers = world.offers(&silent);
    world.decline(&silent, &offers, Duration::ZERO);
    world.allocate();
    assert_eq!(world.offers(&silent).len(), 3, "it answers again");
}

#[test]
fn agents_that_a_scheduler_ignores_are_offered_less_often() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let agent = world.agent("cpus:4");
    world.allocate();
    let pauses: Vec<u64> = (0..3)
        .map(|_| {
            world.advance_alive(Duration::from_secs(1), &[&agent]);
            // The scheduler shows that it is alive with an empty Decline, but still lets its offer expire.
            world.decline(&scheduler, &[], Duration::ZERO);
            pause(&mut world, &scheduler, &[&agent], 29)
        })
        .collect();
    assert_eq!(pauses, [5, 10, 20]);
    let why = world.explain(&scheduler, Subject::Framework);
    assert!(!why.contains("unanswered"), "{why}");
}

#[test]
fn an_explanation_names_the_holders_of_resources_with_amounts() {
    let mut world = World::new();
    let hog = world.scheduler("hog", &["*"]);
    world.agent("cpus:4;mem:1024");
    world.agent("cpus:4;mem:1024");
    world.run(&hog, "t", "cpus:1");
    world.allocate();
    let waiting = world.scheduler("waiting", &["*"]);
    world.allocate();
    let shape = Subject::Shape { resources: "cpus:2".parse().unwrap(), role: None };
    let why = world.explain(&waiting, shape);
    let expected = "insufficient: needs cpus:2 on one agent, but the largest has cpus:0 free; 2 agents would have room";
    assert!(why.starts_with(expected), "{why}");
    let holder = "framework hog (F1-1) uses cpus:1 and holds cpus:7;mem:2048 in unanswered offers";
    assert!(why.contains(holder), "{why}");
}

#[test]
fn frameworks_of_equal_weight_get_equally_many_agents() {
    let mut world = World::new();
    let one = world.scheduler("one", &["a"]);
    let two = world.scheduler("two", &["b"]);
    for _ in 0..6 {
        world.agent("cpus:4;mem:1024");
    }
    world.allocate();
    assert_eq!((world.offers(&one).len(), world.offers(&two).len()), (3, 3));
}

#[test]
fn a_weight_of_two_gets_twice_as_many() {
    let mut world = World::new();
    let change = RoleChange { weight_milli: Some(2000), ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    let one = world.scheduler("one", &["a"]);
    let two = world.scheduler("two", &["b"]);
    for _ in 0..6 {
        world.agent("cpus:4;mem:1024");
    }
    world.allocate();
    assert_eq!((world.offers(&one).len(), world.offers(&two).len()), (4, 2));
}

#[test]
fn a_limit_cuts_offers() {
    let mut world = World::new();
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::from_units(6))]));
    let change = RoleChange { limit, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role("a"), change: Box::new(change) }).unwrap();
    let scheduler = world.scheduler("f", &["a/b"]);
    for _ in 0..3 {
        world.agent("cpus:4");
    }
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:4", "cpus:2"]);
    // Declining an offer frees room under the limit, so the framework is offered other agents.
    let offers = world.offers(&scheduler);
    world.decline(&scheduler, &offers[..1], Duration::from_secs(3600));
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:2", "cpus:2", "cpus:2"]);
}

fn guarantee(world: &mut World, name: &str, amounts: &str, force: bool) -> Result<OperatorReply, Refusal> {
    let guarantee = Some(amounts.parse::<Resources>().unwrap().quantities());
    let change = RoleChange { guarantee, force, ..RoleChange::default() };
    world.operate(OperatorCall::UpdateRole { role: role(name), change: Box::new(change) })
}

#[test]
fn an_unused_guarantee_is_kept_free_for_its_role() {
    let mut world = World::new();
    world.agent("cpus:4");
    world.agent("cpus:4");
    guarantee(&mut world, "a", "cpus:5", false).unwrap();
    let greedy = world.scheduler("greedy", &["b"]);
    world.allocate();
    assert_eq!(world.offered(&greedy), ["cpus:3"]);
    let why = world.explain(&greedy, Subject::Framework);
    assert!(why.contains("cpus:5, which is guaranteed to other roles"), "{why}");
    let owner = world.scheduler("owner", &["a"]);
    world.allocate();
    assert_eq!(world.offered(&owner), ["cpus:4", "cpus:1"]);
    // The owner uses only one cpu and declines the rest. The greedy framework must still not get the guaranteed cpus.
    world.run(&owner, "t", "cpus:1");
    world.allocate();
    let offers = world.offers(&owner);
    world.decline(&owner, &offers, Duration::from_secs(3600));
    world.allocate();
    assert_eq!(world.offered(&greedy), ["cpus:3"]);
    guarantee(&mut world, "a", "cpus:2", false).unwrap();
    world.allocate();
    assert_eq!(world.offered(&greedy), ["cpus:3", "cpus:2", "cpus:1"]);
}

#[test]
fn withheld_resources_are_offered_once_no_guarantee_needs_them() {
    let mut world = World::new();
    world.agent("cpus:4;mem:1024");
    guarantee(&mut world, "a", "cpus:4", false).unwrap();
    let other = world.scheduler("other", &["b"]);
    world.allocate();
    let offers = world.offers(&other);
    assert!(offers.iter().all(|offer| offer.resources.scalar(&ResourceName::Cpus) == Scalar::ZERO));
    world.decline(&other, &offers, Duration::from_secs(1000));
    // A second agent can cover the guarantee. So the master now offers the first agent, although it has not changed.
    world.agent("cpus:4;gpus:1");
    world.allocate();
    let cpus = |world: &World| {
        let offers = world.offers(&other);
        offers
            .iter()
            .map(|offer| offer.resources.scalar(&ResourceName::Cpus))
            .fold(Scalar::ZERO, |sum, cpus| sum + cpus)
    };
    assert_eq!(cpus(&world), Scalar::from_units(4));
}

#[test]
fn guarantees_cannot_exceed_the_cluster() {
    let mut world = World::new();
    world.agent("cpus:8;mem:100");
    guarantee(&mut world, "a", "cpus:5", false).unwrap();
    let refused = guarantee(&mut world, "b", "cpus:4", false).unwrap_err().to_string();
    assert!(refused.starts_with("guarantee: all guarantees together would be cpus:9, but the cluster has only cpus:8"));
    guarantee(&mut world, "b", "cpus:4", true).unwrap();
    let limit = Some(Limits::from_iter([(ResourceName::Cpus, Scalar::from_units(3))]));
    let change = RoleChange { limit, ..RoleChange::default() };
    let refused =
        world.operate(OperatorCall::UpdateRole { role: role("b"), change: Box::new(change) }).unwrap_err().to_string();
    assert_eq!(refused, "guarantee: cpus:4 is more than the role's limit, cpus:3");
}

#[test]
fn guarantees_hold_after_a_failover_before_all_agents_return() {
    let mut world = World::new();
    let agent = world.agent("cpus:4");
    let away = world.agent("cpus:4");
    guarantee(&mut world, "a", "cpus:4", false).unwrap();
    world.fail_over();
    world.register(Some(&agent.id), "cpus:4", Vec::new());
    let greedy = world.scheduler("greedy", &["b"]);
    world.allocate();
    assert_eq!(world.offered(&greedy), [""; 0]);
    world.register(Some(&away.id), "cpus:4", Vec::new());
    world.allocate();
    assert_eq!(world.offered(&greedy), ["cpus:4"]);
}

#[test]
fn reserved_resources_go_to_their_role() {
    let mut world = World::new();
    let one = world.scheduler("one", &["a"]);
    let two = world.scheduler("two", &["b"]);
    world.agent("cpus:2;cpus(b):6");
    world.allocate();
    assert_eq!(world.offered(&one), ["cpus:2"]);
    assert_eq!(world.offered(&two), ["cpus(b):6"]);
}

#[test]
fn constraints_choose_agents_and_amounts() {
    let mut world = World::new();
    let minimum = Quantities::from_iter([(ResourceName::Cpus, Scalar::from_units(8))]);
    let constraint = Constraint { selector: Selector::Hostname, predicate: Predicate::NotEquals("host3".to_owned()) };
    let constraints = OfferConstraints { groups: vec![vec![constraint]], minimum };
    let wants = Wants { constraints: [(role("*"), constraints)].into(), ..Wants::default() };
    let scheduler = world.subscribe(framework("f", &["*"]), 1, wants, None);
    world.agent("cpus:4");
    let excluded = world.agent("cpus:8");
    assert_eq!(excluded.link, LinkId(3));
    world.agent("cpus:16");
    world.allocate();
    assert_eq!(world.offered(&scheduler), ["cpus:16"]);
}

#[test]
fn the_ports_of_a_full_agent_are_offered_only_on_request() {
    let mut world = World::new();
    let usual = world.scheduler("usual", &["*"]);
    world.agent("cpus:1;ports:[7-8]");
    world.run(&usual, "t", "cpus:1");
    world.call(&usual, Call::Revive(Vec::new())).unwrap();
    world.allocate();
    assert!(world.offered(&usual).is_empty());
    let connection = world.request(proto_types::scheduling::Subscribe {
        framework: framework("small", &["*"]),
        incarnation: 1,
        scheduler: None,
        cluster: None,
        wants: Wants::default(),
        resume: None,
        drain_policy: Default::default(),
        small_offers: true,
        skips_reservations: false,
        by_name: false,
        state_version: None,
    });
    let small = world.subscribed(connection);
    world.allocate();
    assert_eq!(world.offered(&small), ["ports:[7-8]"]);
}

#[test]
fn credit_bounds_the_offers_held() {
    let mut world = World::new();
    let wants = Wants { credit: Credit { offers: 2, updates: 10 }, ..Wants::default() };
    let scheduler = world.subscribe(framework("f", &["*"]), 1, wants, None);
    for _ in 0..5 {
        world.agent("cpus:4");
    }
    world.allocate();
    assert_eq!(world.offers(&scheduler).len(), 2);
    let offers = world.offers(&scheduler);
    world.accept(&scheduler, &offers[..1], vec![launch(&[task("t", "cpus:4")])]);
    world.allocate();
    assert_eq!(world.offers(&scheduler).len(), 2);
}

#[test]
fn many_offers_come_in_several_events() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["*"]);
    let many = (0..2000).map(|port| format!("{}-{}", 3 * port + 1, 3 * port + 2)).collect::<Vec<_>>().join(",");
    for _ in 0..100 {
        world.agent(&format!("cpus:1;ports:[{many}]"));
    }
    world.allocate();
    let events = &world.events[&scheduler.connection];
    let offers =
        events.iter().filter_map(|(_, event)| if let Event::Offers(offers, _) = event { Some(offers) } else { None });
    assert_eq!(offers.clone().map(Vec::len).sum::<usize>(), 100);
    assert!(offers.clone().count() > 5);
    assert!(offers.clone().all(|offers| offers.iter().map(Offer::weight).sum::<usize>() <= BATCH_MAX));
}
