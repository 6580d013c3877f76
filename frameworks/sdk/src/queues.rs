//! Combines the demands of all [`crate::TaskQueue`]s of one scheduler. The scheduler has only one list of demands and
//! one stream of offers, so its queues must share both.

use crate::{Context, Demand, Resources};
use std::sync::{Arc, Weak};

/// The resources that a queue's next task needs, and the number of waiting tasks that need the same resources.
type Waiting = (Resources, usize);

#[derive(Debug, Default)]
pub(crate) struct Queues {
    /// The queues and their waiting tasks. The weak pointer shows when a queue was dropped.
    members: Vec<(Weak<()>, Option<Waiting>)>,
    is_suppressed: bool,
    /// Whether the scheduler also has tasks that belong to none of its queues. If so, offers are never suppressed,
    /// because the scheduler may need offers to replace these tasks.
    pub(crate) has_other_tasks: bool,
}

impl Context<'_> {
    /// Updates the demand of one queue, and then sends the demands of all queues to the master as one list. `waiting`
    /// is `None` if the queue has no waiting tasks.
    ///
    /// Also suppresses offers when the scheduler no longer needs any, and revives offers when it needs them again.
    pub(crate) fn update_demands(&mut self, queue: &Arc<()>, waiting: Option<Waiting>) {
        let members = &mut self.queues.members;
        let own = Arc::downgrade(queue);
        members.retain(|(queue, _)| queue.strong_count() > 0);
        match members.iter_mut().find(|(queue, _)| queue.ptr_eq(&own)) {
            Some((_, known)) => *known = waiting,
            None => members.push((own, waiting)),
        }
        let demand = |(position, (_, waiting)): (usize, &(_, Option<Waiting>))| {
            let (size, count) = waiting.as_ref()?;
            Some(Demand::new(
                if position == 0 { "queue".to_owned() } else { format!("queue-{position}") },
                size,
                *count,
            ))
        };
        let demands: Vec<Demand> = members.iter().enumerate().filter_map(demand).collect();
        let is_idle = demands.is_empty() && !self.queues.has_other_tasks;
        self.set_demands(demands);
        match (std::mem::replace(&mut self.queues.is_suppressed, is_idle), is_idle) {
            (false, true) => self.suppress(),
            (true, false) => self.revive(),
            _ => {}
        }
    }
}
