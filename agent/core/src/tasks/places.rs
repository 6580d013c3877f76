//! Remembers the places of ended tasks, which are the resources that the master keeps for their replacements. A new
//! leader learns them from the agent's registration.

use proto_types::{FrameworkId, Resources, Role, TaskInfo, TaskKey, link::KeptPlace, time::Monotonic};
use std::collections::VecDeque;

/// Beyond this number, the agent forgets the oldest place.
const PLACES_MAX: usize = 1024;

/// The places of ended tasks, the oldest first.
#[derive(Debug, Default)]
pub(crate) struct Places(VecDeque<Place>);

#[derive(Debug)]
struct Place {
    key: TaskKey,
    role: Role,
    resources: Resources,
    until: Monotonic,
}

impl Places {
    pub(crate) fn on_ended(&mut self, key: &TaskKey, role: &Role, task: &TaskInfo, now: Monotonic) {
        let Some(time) = task.options.keep_place.filter(|time| !time.is_zero()) else { return };
        self.expire(now);
        if self.0.len() == PLACES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(Place {
            key: key.clone(),
            role: role.clone(),
            resources: task.resources.clone(),
            until: now + time,
        });
    }

    /// Forgets the oldest place of this framework and role that has the same amounts as the new task. Places with other
    /// amounts belong to other apps.
    pub(crate) fn on_launched(&mut self, framework: &FrameworkId, role: &Role, task: &TaskInfo, now: Monotonic) {
        self.expire(now);
        let is_own = |place: &Place| place.key.framework == *framework && place.role == *role;
        let is_equal = |place: &Place| is_own(place) && place.resources.quantities() == task.resources.quantities();
        if let Some(oldest) = self.0.iter().position(is_equal) {
            self.0.remove(oldest);
        }
    }

    pub(crate) fn report(&self, now: Monotonic) -> Vec<KeptPlace> {
        let kept = |place: &Place| KeptPlace {
            key: place.key.clone(),
            role: place.role.clone(),
            resources: place.resources.clone(),
            remaining: place.until.since(now),
        };
        self.0.iter().filter(|place| place.until > now).map(kept).collect()
    }

    fn expire(&mut self, now: Monotonic) {
        self.0.retain(|place| place.until > now);
    }
}
