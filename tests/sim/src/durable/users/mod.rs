//! The users of the frameworks with a store. They send random requests to the current leader.

mod apps;
mod containers;
mod jobs;
pub(crate) mod policy;
mod releases;
mod sharing;
pub(crate) mod stack;

pub use apps::Definition;
pub(crate) use containers::EngineRequest;

use crate::{kernel::Event, schedulers::behaviour::Behaviour, world::World};

impl World {
    /// A new framework gets its user. Unless the world tests sharing, marathon-lite gets a second one and a load balancer.
    pub(crate) fn add_clients(&mut self, behaviour: &Behaviour) {
        if *behaviour == Behaviour::Marathon {
            self.plan_request(Event::AppUserActs);
            if !self.settings.sharing {
                self.plan_request(Event::ReleaseUserActs);
                self.add_balancer();
            }
        } else if *behaviour == Behaviour::Jobs {
            self.plan_request(Event::JobUserActs);
        } else if *behaviour == Behaviour::Containers {
            self.plan_request(Event::ContainerUserActs);
        }
    }

    fn plan_request(&mut self, event: Event) {
        let pause = self.kernel.rngs.users.waiting(self.settings.request_mean);
        self.kernel.after(pause, event);
    }

    /// A number that no other request has.
    pub(crate) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }
}
