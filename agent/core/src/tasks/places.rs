//! Remembers the resources of ended tasks, so that a new leader can keep those resources for replacement tasks.
//!
//! When a task with the option `keep_place` ends, the master keeps the task's resources free for a replacement. These
//! resources are called the task's place. The agent lists the places when it registers, because a newly elected master
//! does not know them.

use proto_types::{FrameworkId, Resources, Role, TaskInfo, TaskKey, link::KeptPlace, time::Monotonic};
use std::collections::VecDeque;

/// The maximum number of ended tasks whose resources the agent remembers. At this limit, it forgets the oldest entry.
const PLACES_MAX: usize = 1024;

/// The ended tasks whose resources the master holds back for replacements, the oldest first.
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

    /// Forgets the place of the ended task that the newly launched `task` replaces.
    ///
    /// The agent has to guess which task that is. It picks the oldest ended task with the same framework, role and
    /// amounts of resources. An ended task with other amounts belongs to another app.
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
