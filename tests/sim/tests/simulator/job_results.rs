//! Jobs keep their true result through outages that outlast their time limits, and while machines reboot.

use sim::{Record, Settings, World, faults::FaultKind, schedulers::behaviour::Behaviour};
use std::time::Duration;

#[test]
fn scripts_keep_their_results_through_outages() {
    let mut compared = 0;
    for seed in 1..=8 {
        let faults = [FaultKind::Outage, FaultKind::Reboot, FaultKind::Network, FaultKind::Failover].into();
        let jobs = vec![("jobs", "jobs", Behaviour::Jobs)];
        let mut settings = Settings::small(seed, jobs, Duration::from_secs(240), faults);
        settings.masters = 1;
        settings.request_mean = Duration::from_secs(2);
        let mut world = World::new(settings, Record::new(None));
        world.run(None);
        assert!(world.is_sound() && world.rested_at.is_some(), "seed {seed}: {:?}", world.checker.violations);
        compared += world.checker.job_results.compared;
    }
    assert!(compared >= 20, "only {compared} results were compared");
}
