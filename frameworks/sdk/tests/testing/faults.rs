//! Each fault lets a correct scheduler pass, and reveals a bug of a faulty one.

use crate::queue::{Bug, Queue};
use proffer_framework::{Builder, DrainPolicy, Error, Framework, testing::World};
use std::time::Duration;

const AGENT: &str = "cpus:1;mem:64";
const NONE: [&str; 0] = [];

fn framework() -> Builder {
    Framework::builder("queue").id_file("/nonexistent/queue.id").drain_policy(DrainPolicy::MoveTasks)
}

/// The task `x1` runs on agent `a`, and agent `b` is free.
fn world_with(framework: Builder, bug: Option<Bug>) -> World<Queue> {
    let mut world = World::new();
    world.add_agent("a", AGENT);
    world.start(framework, Queue::new(&["x"], bug));
    world.add_agent("b", AGENT);
    assert_eq!(world.running(), ["x1"]);
    world
}

fn running_after(bug: Option<Bug>, fault: impl Fn(&mut World<Queue>)) -> Vec<String> {
    let mut world = world_with(framework(), bug);
    fault(&mut world);
    world.running()
}

/// The running tasks if the fault overtakes the launch of `x1`.
fn running_after_overtaking(bug: Option<Bug>, fault: impl Fn(&mut World<Queue>)) -> Vec<String> {
    let mut world = World::new();
    world.start(framework(), Queue::new(&["x"], bug));
    world.delay_calls();
    world.add_agent("a", AGENT);
    assert_eq!((world.outstanding_offers(), world.started().len()), (1, 0));
    fault(&mut world);
    world.deliver_calls();
    world.advance(Duration::from_secs(10));
    world.running()
}

#[test]
fn tasks_end_with_a_failure_a_reboot_or_a_removed_agent() {
    let faults: [fn(&mut World<Queue>); 3] =
        [|world| world.fail("x1"), |world| world.reboot_agent("a"), |world| world.remove_agent("a")];
    for fault in faults {
        assert_eq!(running_after(None, fault), ["x2"]);
        assert_eq!(running_after(Some(Bug::IgnoresFailures), fault), NONE);
    }
}

#[test]
fn a_lost_agent_keeps_its_tasks_running() {
    let fault = |world: &mut World<Queue>| {
        world.lose_agent("a");
        assert_eq!(world.now(), Duration::from_secs(30));
    };
    assert_eq!(running_after(None, fault), ["x1", "x2"]);
    assert_eq!(running_after(Some(Bug::IgnoresUnreachable), fault), ["x1"]);
}

#[test]
fn a_lost_agent_returns_with_a_replaced_task() {
    let fault = |world: &mut World<Queue>| {
        world.lose_agent("a");
        world.reconnect_agent("a");
    };
    assert_eq!(running_after(None, fault), ["x2"]);
    assert_eq!(running_after(Some(Bug::KeepsReplacedTasks), fault), ["x1", "x2"]);
}

#[test]
fn a_new_leader_or_a_broken_stream_leaves_tasks_running() {
    let faults: [fn(&mut World<Queue>); 2] = [World::new_leader, World::break_stream];
    for fault in faults {
        assert_eq!(running_after(None, fault), ["x1"]);
        assert_eq!(running_after(Some(Bug::RelaunchesWhenSubscribed), fault), ["x1", "x2"]);
    }
}

#[test]
fn a_launch_is_rejected_after_expired_offers_a_new_leader_or_a_broken_stream() {
    let faults: [fn(&mut World<Queue>); 3] = [World::expire_offers, World::new_leader, World::break_stream];
    for fault in faults {
        assert_eq!(running_after_overtaking(None, fault), ["x2"]);
        assert_eq!(running_after_overtaking(Some(Bug::IgnoresRejections), fault), NONE);
    }
}

#[test]
fn a_drain_leaves_tasks_to_the_scheduler_until_the_deadline() {
    let drain = |world: &mut World<Queue>| world.drain_agent("a", Some(Duration::from_secs(60)));
    assert_eq!(running_after(None, drain), ["x2"]);

    let mut world = world_with(framework(), Some(Bug::IgnoresDrains));
    drain(&mut world);
    world.advance(Duration::from_secs(59));
    assert_eq!(world.running(), ["x1"]);
    world.advance(Duration::from_secs(1));
    assert_eq!(world.running(), ["x2"]);

    world.remove_agent("b");
    assert_eq!(world.running(), NONE);
    world.reactivate_agent("a");
    assert_eq!(world.running(), ["x3"]);
}

#[test]
fn an_end_arrives_once_after_any_interruption() {
    let mut world = world_with(framework(), None);
    world.disconnect_scheduler();
    world.disconnect_agent("a");
    world.finish("x1");
    world.new_leader();
    world.reconnect_agent("a");
    assert_eq!(world.scheduler().done, NONE);
    world.reconnect_scheduler();
    assert_eq!(world.scheduler().done, ["x"]);
    assert_eq!(world.started(), ["x1"]);
}

#[test]
fn a_restarted_scheduler_only_gets_its_tasks_back_if_it_stores_its_id() {
    let done_after_restart = |framework| {
        let mut world = world_with(framework, None);
        let stored = world.kill_scheduler();
        world.finish("x1");
        world.restart_scheduler(stored);
        world.scheduler().done.clone()
    };
    assert_eq!(done_after_restart(framework()), ["x"]);
    assert_eq!(done_after_restart(Framework::builder("queue")), NONE);
}

#[test]
fn a_scheduler_that_returns_after_its_failover_timeout_is_refused() {
    let mut world = world_with(framework().failover_timeout(Duration::from_secs(10)), None);
    world.disconnect_scheduler();
    world.advance(Duration::from_secs(10));
    assert_eq!(world.running(), NONE);
    world.reconnect_scheduler();
    assert!(matches!(world.outcome(), Some(Err(Error::Removed(_)))), "{:?}", world.outcome());

    world.restart_scheduler(Queue::new(&["y"], None));
    assert_eq!(world.running(), ["y1"]);
}
