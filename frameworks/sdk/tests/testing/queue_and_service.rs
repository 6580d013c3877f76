//! A scheduler's own work and its queue share the offers and the demands.

use crate::sequences::sequences;
use proffer_framework::{
    Context, Demand, Framework, FrameworkId, Offer, Scheduler, TaskInfo, TaskQueue, TaskStatus, task, testing::World,
};
use std::time::Duration;

const AGENT: &str = "cpus:2;mem:1024";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Request {
    Revive,
    DemandBeforeQueue,
    DemandAfterQueue,
}

struct Mixed {
    request: Request,
    service: Option<TaskInfo>,
    queue: TaskQueue,
}

fn large(id: &str) -> TaskInfo {
    task(id).shell("work").cpus(2).mem(64).build().unwrap()
}

impl Mixed {
    fn demand_if(&self, context: &mut Context<'_>, request: Request) {
        if self.request == request {
            context.set_demands(self.service.iter().map(|service| Demand::new("service", &service.resources, 1)));
        }
    }
}

impl Scheduler for Mixed {
    fn disconnected(&mut self, _: &mut Context<'_>, _: &str) {}

    fn subscribed(&mut self, context: &mut Context<'_>, _: &FrameworkId, _: bool) {
        if self.request == Request::Revive {
            context.revive();
        }
    }

    fn offers(&mut self, context: &mut Context<'_>, mut offers: Vec<Offer>) {
        let fits = |offer: &Offer| offer.resources.contains(&large("service").resources);
        if let Some(place) = offers.iter().position(fits)
            && let Some(service) = self.service.take()
        {
            context.launch(&offers.remove(place), [service]);
        }
        self.queue.offers(context, &offers);
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        if status.task.as_str().starts_with("queued") {
            self.queue.update(context, status);
        } else if status.state.is_terminal() {
            self.service = Some(large(&format!("{}-again", status.task)));
            if self.request == Request::Revive {
                context.revive();
            }
        }
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        self.demand_if(context, Request::DemandBeforeQueue);
        self.queue.after_events(context);
        self.demand_if(context, Request::DemandAfterQueue);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    AddAgent,
    Push,
    FinishQueued,
    ServiceFails,
    NewLeader,
}

const STEPS: [Step; 5] = [Step::AddAgent, Step::Push, Step::FinishQueued, Step::ServiceFails, Step::NewLeader];

const LENGTH: u32 = 3;

fn take(world: &mut World<Mixed>, step: Step, place: usize) {
    let running = |prefix: &str| world.running().into_iter().find(|task| task.starts_with(prefix));
    match (step, running("queued"), running("service")) {
        (Step::AddAgent, ..) => drop(world.add_agent(&format!("agent{place}"), AGENT)),
        (Step::Push, ..) => {
            world.scheduler_mut().queue.push(large(&format!("queued{place}")));
            world.wake();
        }
        (Step::FinishQueued, Some(task), _) => world.finish(&task),
        (Step::ServiceFails, _, Some(task)) => world.fail(&task),
        (Step::NewLeader, ..) => world.new_leader(),
        (Step::FinishQueued | Step::ServiceFails, ..) => {}
    }
}

#[test]
fn after_any_sequence_the_service_and_the_queue_get_the_agents_that_come_later() {
    for request in [Request::Revive, Request::DemandBeforeQueue, Request::DemandAfterQueue] {
        for steps in sequences(&STEPS, LENGTH) {
            let mut world = World::new();
            let scheduler = Mixed { request, service: Some(large("service")), queue: TaskQueue::default() };
            world.start(Framework::builder("mixed"), scheduler);
            for (place, step) in steps.iter().chain(&[Step::AddAgent; LENGTH as usize + 1]).enumerate() {
                take(&mut world, *step, place);
            }
            world.advance(Duration::from_secs(6));
            let count = |tasks: Vec<String>, prefix: &str| tasks.iter().filter(|task| task.starts_with(prefix)).count();
            let pushed = steps.iter().filter(|step| **step == Step::Push).count();
            assert_eq!(count(world.running(), "service"), 1, "{request:?} {steps:?}");
            assert_eq!(count(world.started(), "queued"), pushed, "{request:?} {steps:?}");
        }
    }
}

#[test]
fn both_demands_count_on_a_full_cluster() {
    for request in [Request::DemandBeforeQueue, Request::DemandAfterQueue] {
        let mut world = World::new();
        for name in ["a", "b", "c", "d", "e"] {
            world.add_agent(name, AGENT);
        }
        world.add_competitor("cpus:1;mem:64", Duration::from_secs(10));
        let mut queue = TaskQueue::default();
        queue.push(large("queued"));
        world.start(Framework::builder("mixed"), Mixed { request, service: Some(large("service")), queue });
        world.advance(Duration::from_secs(60));
        let mut running = world.running();
        running.sort();
        assert_eq!(running, ["queued", "service"], "{request:?}");
    }
}
