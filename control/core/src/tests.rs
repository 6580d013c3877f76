//! Seeded sequences of joins, failures, firewalls, removals and resets.

use crate::{Lineage, grown};
use control_machines::{Health, Report};
use proptest::{prelude::*, test_runner::RngSeed};
use proto_types::time::Wall;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy)]
enum Event {
    Join,
    Fail(usize),
    Return(usize),
    Block(usize, usize),
    Remove(usize),
    Reset(usize),
}

/// The health that the machines report, and the real state of their network.
#[derive(Default)]
struct World {
    health: Health,
    version: i64,
    blocked: BTreeSet<(u32, u32)>,
    joins: u8,
}

impl World {
    fn new() -> Self {
        let mut world = Self::default();
        world.health.machines.has_ensemble = true;
        world.health.voters = [1].into();
        world.happen(Event::Join);
        world
    }

    fn id(&self, place: usize) -> u32 {
        self.health.machines.members[place % self.health.machines.members.len()].id
    }

    fn lineage(&self) -> Lineage {
        Lineage { resets: self.health.machines.resets, voters: self.health.voters.clone(), version: self.version }
    }

    /// ZooKeeper's own rule: a leader needs links to a majority, itself included.
    fn has_leader(&self, lost: &[u32]) -> bool {
        let up = || self.health.voters.iter().filter(|id| !self.health.faults.contains_key(id) && !lost.contains(id));
        let is_linked = |from: u32, to: u32| !self.blocked.contains(&(from, to)) && !self.blocked.contains(&(to, from));
        up().any(|leader| {
            2 * up().filter(|id| *id == leader || is_linked(**id, *leader)).count() > self.health.voters.len()
        })
    }

    fn set_voters(&mut self, voters: BTreeSet<u32>) {
        self.health.voters = voters;
        self.version += 1;
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Join => {
                self.joins += 1;
                self.health.machines.add(&self.joins.to_string(), [10, 0, 0, self.joins].into()).unwrap();
            }
            Event::Fail(place) => drop(self.health.faults.insert(self.id(place), "is down".to_owned())),
            Event::Return(place) => drop(self.health.faults.remove(&self.id(place))),
            Event::Block(from, to) => drop(self.blocked.insert((self.id(from), self.id(to)))),
            Event::Remove(place) if self.has_leader(&[]) && self.health.faults.contains_key(&self.id(place)) => {
                let id = self.id(place);
                self.health.machines.members.retain(|member| member.id != id);
                self.set_voters(self.health.voters.iter().copied().filter(|voter| *voter != id).collect());
            }
            Event::Reset(place) if !self.has_leader(&[]) => {
                let own = self.health.machines.members[place % self.health.machines.members.len()].clone();
                self.health.machines.reset(&own.key, own.address);
                self.health.faults.clear();
                // The survivor may have missed changes of the voters.
                self.health.voters = [own.id].into();
                self.version = 0;
            }
            Event::Remove(_) | Event::Reset(_) => {}
        }
        let ids: Vec<u32> = self.health.machines.members.iter().map(|member| member.id).collect();
        for member in &mut self.health.machines.members {
            let closed = |to: &u32| self.blocked.contains(&(member.id, *to)).then_some(3888).into_iter().collect();
            let closed_ports = ids.iter().filter(|to| **to != member.id).map(|to| (*to, closed(to))).collect();
            member.report = Some(Report { closed_ports, ..Report::default() });
        }
        let serving = ids.into_iter().filter(|id| !self.health.faults.contains_key(id)).collect();
        if let Some(voters) = grown(&self.health.voters, &serving).filter(|_| self.has_leader(&[])) {
            self.set_voters(voters);
        }
    }
}

fn event() -> impl Strategy<Value = Event> {
    let place = || 0..7_usize;
    prop_oneof![
        4 => Just(Event::Join),
        2 => place().prop_map(Event::Fail),
        2 => place().prop_map(Event::Return),
        1 => (place(), place()).prop_map(|(from, to)| Event::Block(from, to)),
        2 => place().prop_map(Event::Remove),
        1 => place().prop_map(Event::Reset),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(63), ..ProptestConfig::default() })]

    #[test]
    fn the_cluster_survives_what_it_promises_and_every_weakness_is_reported(events in prop::collection::vec(event(), 1..40)) {
        let mut world = World::new();
        let mut earlier = Vec::new();
        for event in events {
            earlier.push(world.lineage());
            world.happen(event);
            let health = &world.health;
            let promised = world.health.survived_losses().unwrap();
            prop_assert!(health.voters.len() <= 5 && promised <= 2);
            for &first in &health.voters {
                for &second in &health.voters {
                    prop_assert!(promised == 0 || world.has_leader(&[first, second][..promised]));
                }
            }
            let problems = health.problems(Wall(0));
            prop_assert!(promised == (health.voters.len() - 1) / 2 || !problems.is_empty());
            prop_assert!(health.voters.len() != 2 || !problems.is_empty());
            let subjects: Vec<_> = problems.iter().flat_map(|problem| &problem.subjects).collect();
            prop_assert_eq!(BTreeSet::from_iter(&subjects).len(), subjects.len());
            // Any earlier state may return on a machine whose disk was reverted.
            let current = world.lineage();
            for copy in &earlier {
                prop_assert!(!current.is_outdated_by(copy) && (copy.voters == current.voters || copy.is_outdated_by(&current)));
            }
        }
    }
}

#[test]
fn closed_ports_on_the_joining_machines_leave_no_reserve() {
    let mut world = World::new();
    for event in [Event::Join, Event::Join] {
        world.happen(event);
    }
    assert_eq!((world.health.survived_losses(), world.health.problems(Wall(0))), (Some(1), Vec::new()));
    for (from, to) in [(0, 1), (0, 2), (1, 2), (2, 1)] {
        world.happen(Event::Block(from, to));
    }
    let reasons: Vec<_> = world.health.problems(Wall(0)).into_iter().map(|problem| problem.reason).collect();
    assert_eq!((world.health.survived_losses(), reasons.len()), (Some(0), 2));
    assert!(reasons[0].starts_with("It cannot be reached at port 3888 from 10.0.0.1 and 10.0.0.3."), "{reasons:?}");
}
