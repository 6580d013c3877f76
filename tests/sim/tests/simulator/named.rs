//! A named framework keeps its rules while its schedulers and the cluster fail.

use sim::{Frameworks, Header, Record, World, faults::parse_kinds};

fn assert_sound(masters: u32, faults: &str) {
    let faults = parse_kinds(faults).expect("the faults exist");
    let frameworks = Frameworks::Named;
    let header = Header { seed: 1, agents: 3, masters, seconds: 600, frameworks, faults, sabotage: None };
    let mut world = World::new(header.settings(), Record::new(None));
    world.run(None);
    assert!(world.rested_at.is_some(), "{:?}", world.checker.violations);
    let checker = &world.checker;
    let counts = [
        checker.fencing.takeovers,
        checker.fencing.fenced_calls,
        checker.states.acknowledged_writes,
        checker.evidence.started,
    ];
    assert!(counts.iter().all(|count| *count > 1), "takeovers, fenced calls, writes and tasks: {counts:?}");
}

#[test]
fn standbys_take_over_on_a_bad_network() {
    assert_sound(1, "standby,network,master,disk");
}

#[test]
fn standbys_take_over_while_everything_fails() {
    assert_sound(3, "all");
}
