//! A scheduler gets no offer while it has suppressed offers, in whatever order its calls and the offers travel.

use crate::sequences::sequences;
use proffer_framework::{Context, Framework, Offer, Scheduler, TaskStatus, task, testing::World};
use std::time::Duration;

/// Launches one task at first, and one more for each wake-up. Only `suppress` keeps it from launching others.
#[derive(Debug, Default)]
struct OneAtATime {
    launches: usize,
    is_suppressed: bool,
}

impl Scheduler for OneAtATime {
    fn disconnected(&mut self, _: &mut Context<'_>, _: &str) {}

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        assert!(!self.is_suppressed, "an offer has arrived after suppress");
        self.launches += 1;
        let work = task(format!("t{}", self.launches)).shell("work").cpus(0.1).mem(32);
        context.launch(&offers[0], [work.build().unwrap()]);
        context.decline_for(offers[1..].iter().map(|offer| offer.id.clone()), Duration::ZERO);
        context.suppress();
        self.is_suppressed = true;
    }

    fn update(&mut self, _: &mut Context<'_>, _: TaskStatus) {}

    fn woken(&mut self, context: &mut Context<'_>) {
        context.revive();
        self.is_suppressed = false;
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    AddAgent,
    Wake,
    DeliverCalls,
    BreakStream,
}

const STEPS: [Step; 4] = [Step::AddAgent, Step::Wake, Step::DeliverCalls, Step::BreakStream];

const LENGTH: u32 = 5;

#[test]
fn no_sequence_of_steps_brings_an_offer_after_suppress_or_loses_one() {
    for steps in sequences(&STEPS, LENGTH) {
        println!("{steps:?}");
        let mut world = World::new();
        world.start(Framework::builder("one"), OneAtATime::default());
        world.delay_calls();
        world.add_agent("first", "cpus:1;mem:1024");
        for (place, step) in steps.iter().enumerate() {
            match step {
                Step::AddAgent => drop(world.add_agent(&format!("agent{place}"), "cpus:1;mem:1024")),
                Step::Wake => world.wake(),
                Step::DeliverCalls => {
                    world.deliver_calls();
                    world.delay_calls();
                }
                Step::BreakStream => world.break_stream(),
            }
        }
        world.deliver_calls();
        world.advance(Duration::from_secs(2));
        assert!(world.scheduler().is_suppressed, "no offer has followed the last revive");
        assert_eq!(world.outstanding_offers(), 0);
    }
}
