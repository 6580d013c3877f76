use proffer_framework::{Context, Framework, Offer, Scheduler, TaskState, TaskStatus, task, testing::World};

/// Runs one command until it succeeds.
#[derive(Default)]
struct Retry {
    attempts: u32,
}

impl Scheduler for Retry {
    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        self.attempts += 1;
        let attempt = task(format!("attempt-{}", self.attempts)).shell("./import").cpus(1).mem(64);
        context.launch(&offers[0], [attempt.build().unwrap()]);
        for offer in &offers[1..] {
            context.decline(offer);
        }
        context.suppress();
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        match status.state {
            TaskState::Finished => context.teardown(),
            state if state.is_terminal() || state == TaskState::Unreachable => context.revive(),
            _ => {}
        }
    }
}

#[test]
fn the_command_runs_again_after_faults() {
    let mut world = World::new();
    world.add_agent("a", "cpus:1;mem:1024");
    world.start(Framework::builder("retry"), Retry::default());

    world.fail("attempt-1");
    world.new_leader();
    assert_eq!(world.running(), ["attempt-2"]);

    world.add_agent("b", "cpus:1;mem:1024");
    world.lose_agent("a");
    assert_eq!(world.task("attempt-3").hostname, "b");

    world.finish("attempt-3");
    assert!(matches!(world.outcome(), Some(Ok(()))));
}
