//! Updates instances when the hostname or attributes of their agent change.

use crate::{
    app::Timestamp,
    events::{Event, instance_changed, status_update},
    instances::{Condition, Instance, Instances, Transition, Write},
};
use proto_types::{AgentInfo, TaskId, TaskStatus, status::Source, time::Wall};
use std::sync::Arc;

impl Instances {
    /// Copies its agent's description to an instance. None: the instance has it already.
    pub fn follow_agent(&mut self, before: Arc<Instance>, agent: &AgentInfo, now: Timestamp) -> Option<Transition> {
        let has_moved = before.host != agent.hostname;
        if !has_moved
            && (&*before.attributes, &before.region, &before.zone) == (&agent.attributes, &agent.region, &agent.zone)
        {
            return None;
        }
        let mut after = Instance {
            host: agent.hostname.clone(),
            attributes: Arc::new(agent.attributes.clone()),
            region: agent.region.clone(),
            zone: agent.zone.clone(),
            ..Instance::clone(&before)
        };
        let mut events = Vec::new();
        if has_moved {
            // Failures at the old address must not get it killed at the new one.
            after.health.iter_mut().for_each(|check| check.consecutive_failures = 0);
            events = moved(&after, now);
        }
        Some(Transition { write: Write::Put, ..self.replace(before, after, events) })
    }
}

/// The events that make load balancers read the new address.
fn moved(instance: &Instance, now: Timestamp) -> Vec<Event> {
    let update = |(task, condition): (&TaskId, Condition)| {
        let Condition::Task(state) = condition else { return None };
        let status = TaskStatus::new(task.clone(), state, Source::Master, Wall(now.millis()));
        Some(status_update(now, instance, &status, "its agent has a new address"))
    };
    let own = instance.containers.is_empty().then_some((&instance.id, instance.condition));
    let containers = instance.containers.iter().map(|container| (&container.task, container.condition));
    own.into_iter().chain(containers).filter_map(update).chain([instance_changed(now, instance)]).collect()
}
