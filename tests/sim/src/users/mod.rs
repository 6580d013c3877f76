//! The users of marathon-lite and the batch framework. They send random requests to the current leader.

mod apps;
mod jobs;

pub use apps::Definition;

use crate::{behaviour::Behaviour, kernel::Event, world::World};

impl World {
    /// Plans the first requests to the frameworks that this world has.
    pub(crate) fn plan_users(&mut self) {
        if self.framework_with(&Behaviour::Marathon).is_some() {
            self.plan_request(Event::AppUserActs);
        }
        if self.framework_with(&Behaviour::Jobs).is_some() {
            self.plan_request(Event::JobUserActs);
        }
    }

    fn plan_request(&mut self, event: Event) {
        let pause = self.kernel.chances.users.waiting(self.settings.request_mean);
        self.kernel.after(pause, event);
    }

    /// A number that no other request has.
    pub(crate) fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }
}
