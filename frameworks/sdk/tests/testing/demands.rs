//! A scheduler beside a competitor.

use proffer_framework::{
    Context, Demand, Framework, FrameworkId, Offer, Packing, Resources, Scheduler, TaskStatus, task, testing::World,
};
use std::time::Duration;

/// Runs one task that needs a whole agent.
struct Large {
    needed: Resources,
    sets_demand: bool,
}

impl Scheduler for Large {
    fn subscribed(&mut self, context: &mut Context<'_>, _: &FrameworkId, _: bool) {
        if self.sets_demand {
            context.set_demands([Demand::new("large", &self.needed, 1)]);
        }
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        for offer in offers {
            if let Some(resources) = Packing::new(&offer).take(&self.needed) {
                context.launch(&offer, [task("large").shell("./train").resources(&resources).build().unwrap()]);
                context.set_demands([]);
            } else {
                context.decline(&offer);
            }
        }
    }

    fn update(&mut self, _: &mut Context<'_>, _: TaskStatus) {}
}

fn started_on_a_full_cluster(sets_demand: bool, task_duration: Duration) -> Vec<String> {
    let mut world = World::new();
    world.add_agent("a", "cpus:4;mem:1024");
    world.add_competitor("cpus:1;mem:64", task_duration);
    world.start(Framework::builder("large"), Large { needed: "cpus:4;mem:64".parse().unwrap(), sets_demand });
    world.new_leader();
    world.advance(task_duration * 3);
    world.started()
}

#[test]
fn a_large_task_starts_only_with_its_demand() {
    for task_duration in [10, 600].map(Duration::from_secs) {
        assert!(started_on_a_full_cluster(false, task_duration).is_empty());
        assert_eq!(started_on_a_full_cluster(true, task_duration), ["large"]);
    }
}
