//! Push and pull between local files.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use history::{AuditLog, Batch, Entry, Peer};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::support::{eventually, everything, numbers, record, start};

/// Reaches the current leader. With the given chance, it loses a request, loses an answer or changes the leader.
struct Network {
    masters: Vec<AuditLog>,
    leader: AtomicUsize,
    chance: f64,
    random: Mutex<StdRng>,
    carried: AtomicUsize,
}

impl Network {
    fn new(masters: &[AuditLog], chance: f64, seed: u64) -> Self {
        let random = Mutex::new(StdRng::seed_from_u64(seed));
        Self { masters: masters.to_vec(), leader: 0.into(), chance, random, carried: 0.into() }
    }

    fn passes(&self) -> Result<(), &'static str> {
        if self.random.lock().unwrap().random_bool(self.chance) { Err("lost") } else { Ok(()) }
    }

    fn leader(&self) -> &AuditLog {
        let step = usize::from(self.passes().is_err());
        &self.masters[self.leader.fetch_add(step, Ordering::Relaxed) % self.masters.len()]
    }

    fn take_carried(&self) -> usize {
        self.carried.swap(0, Ordering::Relaxed)
    }
}

impl Peer for Network {
    type Error = &'static str;

    async fn receive(&self, from_store: &str, entries: Vec<Entry>) -> Result<String, &'static str> {
        self.passes()?;
        self.carried.fetch_add(entries.len(), Ordering::Relaxed);
        let store = self.leader().receive(from_store, entries).await.unwrap();
        self.passes().map(|()| store)
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch, &'static str> {
        self.passes()?;
        let batch = self.leader().read(for_store, positions_of, after).await.unwrap();
        self.carried.fetch_add(batch.entries.len(), Ordering::Relaxed);
        self.passes().map(|()| batch)
    }
}

#[harness::test]
async fn failures_and_new_leaders_cause_no_gaps_or_duplicates() {
    for seed in 0..3 {
        let directory = harness::directory("files").unwrap();
        let [agent, standby, masters @ ..] = ["a", "s", "1", "2", "3"].map(|name| start(&directory.path().join(name)));
        let network = Network::new(&masters, 0.25, seed);
        for round in 0..10 {
            record(&agent, round * 350..(round + 1) * 350);
            agent.push(&network).await.ok();
            standby.pull(&network).await.ok();
        }
        let expected: Vec<u32> = (0..3500).collect();
        for master in masters {
            let network = Network::new(std::slice::from_ref(&master), 0.25, seed);
            while agent.push(&network).await.is_err() {}
            while standby.pull(&network).await.is_err() {}
            assert_eq!(numbers(&master).await, expected, "seed {seed}");
            assert_eq!(everything(&standby).await, everything(&agent).await, "seed {seed}");
        }
    }
}

#[harness::test]
async fn entries_travel_once_even_across_a_restart() {
    let directory = harness::directory("files").unwrap();
    let [agent, master] = ["agent", "master"].map(|name| start(&directory.path().join(name)));
    let network = Network::new(std::slice::from_ref(&master), 0.0, 0);
    record(&agent, 0..2500);
    agent.push(&network).await.unwrap();
    assert_eq!(network.take_carried(), 2500);

    drop(agent);
    let agent = start(&directory.path().join("agent"));
    record(&master, 2500..2510);
    master.flush().await;
    for expected in [10, 0] {
        agent.pull(&network).await.unwrap();
        agent.push(&network).await.unwrap();
        assert_eq!(network.take_carried(), expected);
    }
}

#[harness::test]
async fn a_follower_gets_the_newest_entries_and_a_pull_gets_the_others() {
    let directory = harness::directory("files").unwrap();
    let [master, standby] = ["master", "standby"].map(|name| start(&directory.path().join(name)));
    let network = Network::new(std::slice::from_ref(&master), 0.0, 0);
    record(&master, 0..10_500);
    // Repeated entries leave a gap in the positions.
    master.receive("another store", everything(&master).await[..1000].to_vec()).await.unwrap();
    let arrivals = async {
        eventually(async || *standby.changes().borrow() >= 10_000).await;
        record(&master, 10_500..10_501);
        eventually(async || *standby.changes().borrow() >= 10_001).await;
    };
    tokio::select! {
        error = Box::pin(standby.follow(&network, Duration::from_millis(10))) => panic!("{error}"),
        () = arrivals => {}
    }
    assert!(numbers(&standby).await.into_iter().eq(500..10_501));
    standby.pull(&network).await.unwrap();
    assert!(numbers(&standby).await.into_iter().eq(0..10_501));
}

#[harness::test]
async fn large_entries_make_smaller_batches() {
    let directory = harness::directory("files").unwrap();
    let [master, standby] = ["master", "standby"].map(|name| start(&directory.path().join(name)));
    (0..600).for_each(|_| master.record(Entry { message: "m".repeat(2048), ..Entry::default() }));
    master.flush().await;
    let batch = master.read("", "another store", 500).await.unwrap();
    assert!((200..=256).contains(&batch.entries.len()));
    assert_eq!(batch.entries[0], everything(&master).await[0]);
    standby.pull(&Network::new(&[master], 0.0, 0)).await.unwrap();
    assert_eq!(everything(&standby).await.len(), 600);
}

#[harness::test]
async fn a_push_without_entries_makes_no_call_and_no_file() {
    let directory = harness::directory("files").unwrap();
    let agent = start(&directory.path().join("state/history.db"));
    agent.push(&Network::new(&[], 1.0, 0)).await.unwrap();
    assert!(!directory.path().join("state").exists());
}

#[harness::test]
async fn a_new_leader_does_not_get_forgotten_entries() {
    let directory = harness::directory("files").unwrap();
    let [agent, old, new] = ["agent", "old", "new"].map(|name| start(&directory.path().join(name)));
    record(&agent, 0..1200);
    let delivered = agent.push(&Network::new(&[old], 0.0, 0)).await.unwrap();
    record(&agent, 1200..1203);
    agent.flush().await;
    agent.forget(delivered).await.unwrap();
    agent.push(&Network::new(std::slice::from_ref(&new), 0.0, 0)).await.unwrap();
    assert_eq!(numbers(&new).await, [1200, 1201, 1202]);
}
