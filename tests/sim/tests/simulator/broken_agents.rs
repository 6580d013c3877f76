//! Services and jobs get their work done while machines fail every launch.

use sim::{Frameworks, Header, Record, World, faults::FaultKind};

#[test]
fn machines_that_fail_every_launch_get_little_of_the_work() {
    for seed in 1..=3 {
        let faults = [FaultKind::Launch, FaultKind::Master].into();
        let frameworks = Frameworks::Durable;
        let header = Header { seed, agents: 4, masters: 1, seconds: 240, faults, frameworks, sabotage: None };
        let mut world = World::new(header.settings(), Record::new(None));
        world.run(None);
        assert!(world.is_sound() && world.rested_at.is_some(), "seed {seed}: {:?}", world.checker.violations);
        let failed = world.checker.evidence.failed_launches;
        let started = world.checker.evidence.started;
        assert!(0 < failed && failed < started, "seed {seed}: {failed} launches have failed, and {started} have not");
    }
}
