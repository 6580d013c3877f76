//! The rules of sharing hold on a full cluster with failovers, and with agents that fail and drain.

use sim::{Record, Settings, World, faults::FaultKind};
use std::time::Duration;

const FAILOVERS: &[FaultKind] = &[FaultKind::Master, FaultKind::Failover];

fn assert_shared(seed: u64, faults: &[FaultKind]) {
    let settings = Settings::shared(seed, 1, Duration::from_secs(240), faults.iter().copied().collect());
    let mut world = World::new(settings, Record::new(None));
    world.run(None);
    assert!(world.is_sound(), "seed {seed}: {:?}", world.checker.violations);
    let counts = [world.faults, world.checker.sharing.replacements, world.checker.sharing.preemptions];
    assert!(!counts.contains(&0), "faults, replacements and preemptions: {counts:?}");
}

#[test]
fn frameworks_share_a_cluster_with_a_guarantee_and_reclaimable_jobs() {
    assert_shared(1, FAILOVERS);
}

#[test]
fn frameworks_share_a_cluster_without_settings() {
    assert_shared(6, FAILOVERS);
}

#[test]
fn frameworks_share_a_cluster_whose_agents_fail_and_drain() {
    assert_shared(1, &[FaultKind::Agent, FaultKind::Reboot, FaultKind::Drain]);
}
