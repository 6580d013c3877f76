//! Tests that a scheduler learns the new hostname of an agent that runs its tasks.

use super::harness::{Scheduler, World, framework};
use crate::Input;
use proto_types::{
    FrameworkId, FrameworkInfo, TaskKey, TaskState,
    drain::DrainPolicy,
    scheduling::{Event, Subscribe, Wants},
};

fn subscribe(world: &mut World, id: Option<&FrameworkId>) -> Scheduler {
    let connection = world.request(Subscribe {
        framework: FrameworkInfo { id: id.cloned(), ..framework("f", &["*"]) },
        incarnation: 0,
        scheduler: None,
        cluster: None,
        wants: Wants::default(),
        drain_policy: DrainPolicy::MoveTasks,
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        state_version: None,
        resume: None,
    });
    world.subscribed(connection)
}

/// The hostname in the latest notice.
fn hostname(world: &World, scheduler: &Scheduler) -> Option<String> {
    world.events[&scheduler.connection].iter().rev().find_map(|(_, event)| match event {
        Event::AgentNotices(all) => Some(all.notices.last()?.agent_info.hostname.clone()),
        _ => None,
    })
}

#[test]
fn a_new_hostname_reaches_the_scheduler_despite_outages() {
    for (is_scheduler_away, has_new_leader) in [(false, false), (true, false), (true, true)] {
        let mut world = World::new();
        let agent = world.agent("cpus:1;mem:64");
        let mut scheduler = subscribe(&mut world, None);
        let key = world.run(&scheduler, "t", "cpus:1;mem:64");
        // The test harness gives the agent a new hostname at each registration. `restart` returns that hostname.
        let restart = |world: &mut World, key: &TaskKey| {
            let held = world.held(key, "cpus:1;mem:64", TaskState::Running, &[]);
            format!("host{}", world.register(Some(&agent.id), "cpus:1;mem:64", vec![held]).link.0)
        };
        if is_scheduler_away {
            world.give(Input::SchedulerClosed { connection: scheduler.connection, too_slow: false });
        }
        let mut latest = restart(&mut world, &key);
        if has_new_leader {
            world.fail_over();
        }
        if is_scheduler_away {
            scheduler = subscribe(&mut world, Some(&scheduler.id));
        }
        if has_new_leader {
            latest = restart(&mut world, &key);
        }
        assert_eq!(hostname(&world, &scheduler), Some(latest), "{is_scheduler_away} {has_new_leader}");
    }
}
