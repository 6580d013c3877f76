use super::*;

/// Runs `job`, which may outlast its agent by a minute, and `service`, which has no such limit.
fn world() -> World {
    let mut world = World::new();
    let mut job = task("job");
    job.options.stop_without_agent = Some(Duration::from_secs(60));
    job.kill_policy.grace = Some(Duration::from_secs(3600));
    world.run(job);
    world.run(task("service"));
    world
}

fn heartbeat(world: &mut World) {
    world.give(Input::FromAgent(ToExecutor::Acknowledged(Vec::new())));
}

#[test]
fn a_task_with_a_limit_stops_when_its_agent_is_down_or_frozen() {
    let faults: [fn(&mut World); 2] = [|world| world.give(Input::Disconnected), heartbeat];
    for last_sign_of_life in faults {
        let mut world = world();
        last_sign_of_life(&mut world);
        world.advance(59);
        assert_eq!(world.signals(), []);
        world.advance(1);
        assert_eq!(world.signals(), [("job".to_owned(), false)]);
        world.advance(5);
        assert_eq!(world.signals(), [("job".to_owned(), true)], "its own grace period would be too long");
    }
}

#[test]
fn nothing_stops_while_the_agent_lives() {
    let mut world = world();
    world.advance(100);
    assert_eq!(world.signals(), [], "an agent of 0.4 sends no heartbeats");
    for _ in 0..3 {
        heartbeat(&mut world);
        world.advance(50);
        assert_eq!(world.signals(), []);
    }
}
