//! A named framework keeps its rules while its schedulers and the cluster fail.

use sim::{Frameworks, Header, Record, World, faults::parse_kinds};

const SEEDS_MIN: u64 = 6;

/// A fenced scheduler's call rarely reaches the leader, so further seeds run until one has.
const SEEDS_MAX: u64 = 40;

fn assert_sound(masters: u32, faults: &str) {
    let mut counts = [0; 4];
    for seed in 1..=SEEDS_MAX {
        let faults = parse_kinds(faults).expect("the faults exist");
        let frameworks = Frameworks::Named;
        let header = Header { seed, agents: 3, masters, seconds: 600, frameworks, faults, sabotage: None };
        let mut world = World::new(header.settings(), Record::new(None));
        world.run(None);
        let checker = &world.checker;
        assert!(world.rested_at.is_some() && checker.violations.is_empty(), "seed {seed}: {:?}", checker.violations);
        counts[0] += checker.fencing.takeovers;
        counts[1] += checker.fencing.fenced_calls;
        counts[2] += checker.states.acknowledged_writes;
        counts[3] += checker.evidence.started;
        if seed >= SEEDS_MIN && !counts.contains(&0) {
            break;
        }
    }
    assert!(counts.iter().all(|count| *count > 0), "takeovers, fenced calls, writes and tasks: {counts:?}");
}

#[test]
fn standbys_take_over_on_a_bad_network() {
    assert_sound(1, "standby,network,master,disk");
}

#[test]
fn standbys_take_over_while_everything_fails() {
    assert_sound(3, "all");
}
