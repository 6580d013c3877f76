//! The rules of sharing hold on a full cluster with failovers.

use sim::{Record, Settings, World, faults::FaultKind};
use std::time::Duration;

fn assert_shared(seed: u64) {
    let settings = Settings::shared(seed, 1, Duration::from_secs(240), [FaultKind::Master, FaultKind::Failover].into());
    let mut world = World::new(settings, Record::new(None));
    world.run(None);
    assert!(world.is_sound(), "seed {seed}: {:?}", world.checker.violations);
    let counts = [world.faults, world.checker.sharing.replacements, world.checker.sharing.preemptions];
    assert!(!counts.contains(&0), "faults, replacements and preemptions: {counts:?}");
}

#[test]
fn frameworks_share_a_cluster_with_a_guarantee_and_reclaimable_jobs() {
    assert_shared(1);
}

#[test]
fn frameworks_share_a_cluster_without_settings() {
    assert_shared(6);
}
