//! Clients work while random faults happen, and messages are delivered in a random order.

use crate::world::{World, container};
use docker_front_core::{Answer, Command, ContainerState, Key, Placed, Placement, PortRequest, RequestId};
use std::collections::{BTreeMap, BTreeSet};

/// What a client does next.
enum Client {
    AwaitPlace(RequestId),
    Create(Box<Placed>),
    AwaitStart(RequestId, usize, String),
    Start(usize, String),
}

struct Run {
    world: World,
    random: u64,
    clients: Vec<Client>,
    /// The keys of the containers whose creation was confirmed, and which no client has removed.
    confirmed: BTreeSet<String>,
    starts: usize,
}

impl Run {
    /// SplitMix64.
    fn below(&mut self, limit: usize) -> usize {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % limit as u64) as usize
    }

    fn is_reachable(&self, index: usize) -> bool {
        self.world.agents[index].has_tunnel && self.world.agents[index].is_engine_up
    }

    fn step(&mut self) {
        let index = self.below(2);
        match self.below(200) {
            0..45 => _ = self.world.deliver_call(),
            45..70 => _ = self.world.deliver_event(),
            70..95 => _ = self.world.deliver_update(index),
            95..125 => _ = self.world.deliver_report(index),
            125..145 => _ = self.world.offer(index),
            145..175 if !self.clients.is_empty() => {
                let chosen = self.below(self.clients.len());
                let client = self.clients.swap_remove(chosen);
                self.advance(client);
            }
            145..184 => self.world.tick(),
            184..197 => self.request(index),
            197 => self.finish_requests(),
            _ => self.fault(index),
        }
    }

    fn request(&mut self, index: usize) {
        let keys: Vec<String> = self.world.agents[index].containers.keys().cloned().collect();
        let choice = self.below(8);
        if choice < 3 || keys.is_empty() {
            let ports = vec![PortRequest::default(); self.below(3) / 2];
            let placement = Placement { ports, ..container(&format!("c{}", self.below(12)), 600) };
            return self.clients.push(Client::AwaitPlace(self.world.send(Command::Place(Box::new(placement)))));
        }
        let key = keys[self.below(keys.len())].clone();
        let is_reachable = self.is_reachable(index);
        let agent = &mut self.world.agents[index];
        match choice {
            3 => self.clients.push(Client::AwaitStart(self.world.send(Command::Start(Key(key.clone()))), index, key)),
            4 | 5 if agent.containers[&key].state.runs() => agent.set_state(&key, ContainerState::Exited),
            6 | 7 if is_reachable => {
                agent.remove(&key);
                self.confirmed.remove(&key);
                // Without the command, the container has removed itself.
                if choice == 6 {
                    self.world.send(Command::Removed(Key(key)));
                }
            }
            _ => {}
        }
    }

    fn advance(&mut self, client: Client) {
        let next = match client {
            Client::AwaitPlace(request) | Client::AwaitStart(request, ..)
                if !self.world.answers.contains_key(&request) =>
            {
                client
            }
            Client::AwaitPlace(request) => match self.world.answers.remove(&request) {
                Some(Ok(Answer::Placed(placed))) => Client::Create(placed),
                _ => return,
            },
            Client::AwaitStart(request, index, key) => match self.world.answers.remove(&request) {
                Some(Ok(_)) => Client::Start(index, key),
                _ => return,
            },
            Client::Create(placed) => {
                let key = placed.container.key.clone();
                let index = usize::from(placed.container.agent.as_str() == "A2");
                if !self.is_reachable(index) {
                    self.world.send(Command::Abandon(key));
                    return;
                }
                let id = self.world.agents[index].create(&placed);
                self.world.send(Command::Created { key: key.clone(), id });
                self.confirmed.insert(key.0.clone());
                Client::AwaitStart(self.world.send(Command::Start(key.clone())), index, key.0)
            }
            Client::Start(index, key) => {
                if self.is_reachable(index) {
                    self.world.agents[index].set_state(&key, ContainerState::Running);
                    self.starts += 1;
                } else {
                    self.world.send(Command::StartFailed(Key(key)));
                }
                return;
            }
        };
        self.clients.push(next);
    }

    /// Every request gets an answer, whatever is broken.
    fn finish_requests(&mut self) {
        for _ in 0..400 {
            self.world.settle();
            std::mem::take(&mut self.clients).into_iter().for_each(|client| self.advance(client));
            if self.clients.is_empty() {
                return;
            }
            self.world.tick();
        }
        panic!("a request has no answer");
    }

    fn fault(&mut self, index: usize) {
        let choice = self.below(12);
        let agent = &mut self.world.agents[index];
        match choice {
            0 => {
                // An engine finishes the requests that it has received.
                for client in std::mem::take(&mut self.clients) {
                    if let (Client::Create(placed), 0) = (client, self.below(2)) {
                        self.world.agent_of(&placed.container).create(&placed);
                    }
                }
                self.world.restart_front();
            }
            1 => agent.kill_executor(),
            2 => agent.break_tunnel(),
            3 => agent.stop_engine(),
            4 => {
                agent.is_connected = false;
                self.world.rescind(index);
            }
            5 => self.world.rescind(index),
            _ => self.repair(index),
        }
    }

    fn repair(&mut self, index: usize) {
        let agent = &mut self.world.agents[index];
        agent.is_connected = true;
        if !agent.is_engine_up {
            agent.start_engine();
        }
    }

    fn check_safety(&self) {
        let view = self.world.view();
        let names: BTreeSet<&String> = view.containers.values().map(|container| &container.name).collect();
        assert_eq!(names.len(), view.containers.len(), "two containers have one name");
        for key in &self.confirmed {
            assert!(view.containers.contains_key(&Key(key.clone())), "the front has lost container {key}");
            assert!(self.world.agents.iter().any(|agent| agent.containers.contains_key(key)), "{key} was removed");
        }
        for node in view.nodes.values() {
            let own = || view.containers.values().filter(|container| container.agent == node.id);
            assert_eq!(
                (node.containers, node.claims),
                (own().count(), own().filter(|own| own.claim.is_some()).count())
            );
        }
        for agent in &self.world.agents {
            // Only a container that has found no room may be stopped, and that is recorded.
            let is_recorded = |name: &String| {
                self.world.history.iter().any(|event| event.kind == "container_stopped" && event.container == *name)
            };
            assert!(agent.stopped.iter().all(is_recorded), "the front has stopped {:?}", agent.stopped);
        }
    }

    fn check_convergence(&self) {
        let view = self.world.view();
        let known: BTreeMap<_, _> =
            view.containers.values().map(|found| (&found.id, (&found.agent, found.state))).collect();
        let mut existing = BTreeMap::new();
        for agent in &self.world.agents {
            existing.extend(agent.containers.values().map(|found| (&found.id, (&agent.id, found.state))));
            let running = agent.containers.iter().filter(|(_, found)| found.state.runs()).map(|(key, _)| key);
            assert_eq!(agent.tasks.keys().collect::<Vec<_>>(), running.collect::<Vec<_>>(), "claims and containers");
        }
        assert_eq!(known, existing);
        assert!(
            view.containers.values().all(|found| found.claim.is_some() == found.state.runs() && !found.is_starting)
        );
        assert_eq!((view.waiting, view.engines().count()), (0, 2));
    }
}

fn run(seed: u64) -> Run {
    let world = World::with(|config| config.created_for = std::time::Duration::from_secs(60));
    let mut run = Run { world, random: seed << 32, clients: Vec::new(), confirmed: BTreeSet::new(), starts: 0 };
    for _ in 0..2000 {
        run.step();
        run.check_safety();
    }
    (0..2).for_each(|index| run.repair(index));
    run.finish_requests();
    run.world.pass(330);
    run.check_safety();
    run.check_convergence();
    run
}

#[test]
fn no_container_is_lost_or_doubled_and_no_claim_stays_without_one() {
    let mut starts = 0;
    for seed in 0..60 {
        println!("seed {seed}");
        starts += run(seed).starts;
    }
    assert!(starts > 200, "the faults have let only {starts} containers start");
}

#[test]
fn the_same_seed_gives_the_same_bytes() {
    assert_eq!(run(1).world.store, run(1).world.store);
}
