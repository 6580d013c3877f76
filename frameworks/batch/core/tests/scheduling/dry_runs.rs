//! Dry runs of taking agents away.

use crate::world::World;
use durable_core::dry_run::{FreeResources, Scenario, TaskOutcome};
use proto_types::{AgentId, Role};
use std::sync::Arc;

/// Each affected task with its new agent or the reason why it has none.
fn dry_run(world: &World, without: &str) -> Vec<String> {
    let id = |name: &str| AgentId::new(name).unwrap();
    let others = world.agents().filter(|(info, _)| info.hostname != without);
    let vacancies = others.map(|(info, free)| {
        (id(&info.hostname), FreeResources { info: Arc::clone(info), free: free.clone(), unavailability: None })
    });
    let scenario = Scenario { without: [id(without)].into(), agents: vacancies.collect(), ..Scenario::default() };
    let line = |(task, outcome)| match outcome {
        TaskOutcome::Moves(agent, resources) | TaskOutcome::Restarts(agent, resources) => {
            format!("{task} to {agent} with {resources}")
        }
        TaskOutcome::Unplaceable(reason) => format!("{task}: {reason}"),
        TaskOutcome::Unneeded => format!("{task} ends"),
    };
    world.view().dry_run(scenario, &Role::any(), world.now.wall).into_iter().map(line).collect()
}

#[test]
fn room_counts_once_and_goes_to_the_higher_priority() {
    let mut world = World::new(&[("a", "cpus:3;mem:4096")]);
    for rest in [r#""priority": 0"#, r#""priority": 5"#, r#""priority": 9, "requeue": false"#] {
        world.submit("ann", &format!(r#"{{"command": ["x"], {rest}}}"#));
    }
    world.join("b", "cpus:1;mem:4096");
    let wanted = [
        "3.1.0: job 3 may not be requeued, so it would end as NODE_FAIL",
        "2.1.0 to b with cpus:1;mem:512",
        "1.1.0: job 1 needs 1 cpu and 512 MiB of memory, and has no room on the 1 remaining agent",
    ];
    assert_eq!(dry_run(&world, "a"), wanted);
    assert_eq!(dry_run(&world, "b"), [""; 0]);
}

#[test]
fn a_gang_starts_again_as_a_whole_and_reuses_its_own_room() {
    let mut world = World::new(&[("a", "cpus:1;mem:512"), ("b", "cpus:1;mem:512")]);
    world.submit("ann", r#"{"command": ["x"], "nodes": 2}"#);
    assert!(dry_run(&world, "a").iter().all(|line| line.contains("has no room")));
    world.join("c", "cpus:1;mem:512");
    assert_eq!(dry_run(&world, "a"), ["1.1.0 to b with cpus:1;mem:512", "1.1.1 to c with cpus:1;mem:512"]);
}
