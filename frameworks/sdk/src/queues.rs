//! Combines the demands of a scheduler with those of its [`crate::TaskQueue`]s. The master keeps only one list of demands
//! and one stream of offers for a scheduler, so all of them must share both.

use crate::{Context, Demand, Resources};
use framework_core::UserCall;
use proto_types::demand::DEMANDS_MAX;
use std::sync::{Arc, Weak};

/// The resources that a queue's next task needs, and the number of waiting tasks that need the same resources.
type Waiting = (Resources, usize);

#[derive(Debug, Default)]
pub(crate) struct Queues {
    /// The queues and their waiting tasks. The weak pointer shows when a queue was dropped.
    members: Vec<(Weak<()>, Option<Waiting>)>,
    /// The list that the scheduler itself has last set.
    pub(crate) own_demands: Vec<Demand>,
    is_suppressed: bool,
    /// Whether the scheduler has work outside its queues: it has revived offers, has set demands, or has other tasks.
    /// The queues then never suppress offers.
    pub(crate) has_other_work: bool,
}

impl Context<'_> {
    /// Updates the demand of one queue. `waiting` is `None` if the queue has no waiting tasks.
    pub(crate) fn update_demands(&mut self, queue: &Arc<()>, waiting: Option<Waiting>) {
        let members = &mut self.queues.members;
        let own = Arc::downgrade(queue);
        members.retain(|(queue, _)| queue.strong_count() > 0);
        match members.iter_mut().find(|(queue, _)| queue.ptr_eq(&own)) {
            Some((_, known)) => *known = waiting,
            None => members.push((own, waiting)),
        }
        self.send_demands();
    }

    /// Sends all demands as one list. It also suppresses offers when nothing needs them, and revives them afterwards.
    pub(crate) fn send_demands(&mut self) {
        let mut demands = self.queues.own_demands.clone();
        for (position, (_, waiting)) in self.queues.members.iter().enumerate() {
            let Some((size, count)) = waiting else { continue };
            let id = if position == 0 { "queue".to_owned() } else { format!("queue-{position}") };
            if demands.len() < DEMANDS_MAX && demands.iter().all(|other| other.id != id) {
                demands.push(Demand::new(id, size, *count));
            }
        }
        let is_idle = demands.is_empty() && !self.queues.has_other_work;
        self.calls.push(UserCall::SetDemands(demands));
        match (std::mem::replace(&mut self.queues.is_suppressed, is_idle), is_idle) {
            (false, true) => self.suppress(),
            (true, false) => self.calls.push(UserCall::Revive(Vec::new())),
            _ => {}
        }
    }
}
