//! A scheduler's own work and its queue share the offers and the demands.

use proffer_framework::{
    Context, Demand, Framework, FrameworkId, Offer, Scheduler, TaskInfo, TaskQueue, TaskStatus, task, testing::World,
};
use std::time::Duration;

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
        self.queue.update(context, status);
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        self.demand_if(context, Request::DemandBeforeQueue);
        self.queue.after_events(context);
        self.demand_if(context, Request::DemandAfterQueue);
    }
}

#[test]
fn an_empty_queue_leaves_the_offers_on_for_a_service_whose_agent_comes_later() {
    for request in [Request::Revive, Request::DemandBeforeQueue, Request::DemandAfterQueue] {
        let mut world = World::new();
        let scheduler = Mixed { request, service: Some(large("service")), queue: TaskQueue::default() };
        world.start(Framework::builder("mixed"), scheduler);
        world.add_agent("a", "cpus:2;mem:1024");
        assert_eq!(world.running(), ["service"], "{request:?}");
    }
}

#[test]
fn both_demands_count_on_a_full_cluster() {
    for request in [Request::DemandBeforeQueue, Request::DemandAfterQueue] {
        let mut world = World::new();
        for name in ["a", "b", "c", "d", "e"] {
            world.add_agent(name, "cpus:2;mem:1024");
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
