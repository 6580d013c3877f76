//! Estimates the size of queued messages, splits large ones and joins small ones.
//!
//! The core may send a whole backlog at once, before even a fast reader gets its turn. So content that the core holds
//! anyway counts by number, not by size: task and agent descriptions, which the queue shares with the core, and
//! unacknowledged updates, of which a session gets one copy and no more than its credit.

use super::queue::Item;
use crate::driver::LinkMessage;
use proto_types::{
    link::ToAgent,
    scheduling::{Event, NumberedEvent},
    weight::{BASE, Weigh},
};
use std::sync::Arc;

/// Of an acknowledgement: two ids and a number.
const ACKNOWLEDGEMENT: usize = 80;

/// Acknowledgements or kills in one message at most, so that it stays below the size of a message even if every id is long.
const ITEMS_MAX: usize = 1000;

impl Item for Arc<NumberedEvent> {
    fn weight(&self) -> usize {
        match &self.event {
            Event::Updates(statuses) => statuses.len() * BASE,
            Event::Offers(offers, _) => offers.len() * BASE,
            _ => Weigh::weight(&**self),
        }
    }

    /// Events are numbered one by one.
    fn join(&mut self, next: Self) -> Option<Self> {
        Some(next)
    }
}

impl LinkMessage {
    /// Splits lists that grow with the number of tasks, so that every message has a bounded size.
    pub(crate) fn split(self) -> Vec<Self> {
        match self {
            Self::Control(ToAgent::Acknowledge(known)) if known.len() > ITEMS_MAX => {
                known.chunks(ITEMS_MAX).map(|part| Self::Control(ToAgent::Acknowledge(part.to_vec()))).collect()
            }
            Self::Control(ToAgent::Kill { framework, tasks, policy, max_grace, cause }) if tasks.len() > ITEMS_MAX => {
                let kill = |tasks| ToAgent::Kill { framework: framework.clone(), tasks, policy, max_grace, cause };
                tasks.chunks(ITEMS_MAX).map(|part| Self::Control(kill(part.to_vec()))).collect()
            }
            other => vec![other],
        }
    }
}

impl Item for LinkMessage {
    fn weight(&self) -> usize {
        BASE + match self {
            Self::Control(ToAgent::Launch(launch)) => {
                launch.launch.tasks.len() * BASE + launch.launch.executor.as_ref().map_or(0, Weigh::weight)
            }
            Self::Control(ToAgent::Kill { tasks, .. }) => tasks.len() * BASE,
            Self::Control(ToAgent::Acknowledge(known)) => known.len() * ACKNOWLEDGEMENT,
            Self::Control(ToAgent::Message(message)) => message.data.len(),
            Self::Control(ToAgent::WipeVolumes(volumes)) => volumes.len() * BASE,
            Self::Control(ToAgent::LookUpUser(name)) => name.len(),
            Self::Control(
                ToAgent::Registered { .. }
                | ToAgent::Refused { .. }
                | ToAgent::Ping(_)
                | ToAgent::ControlTask(..)
                | ToAgent::ShutdownExecutor(..)
                | ToAgent::ShutdownFramework(_),
            )
            | Self::OpenData(_)
            | Self::OpenVolume(_) => BASE,
        }
    }

    /// Acknowledgements that wait behind each other are one message.
    fn join(&mut self, next: Self) -> Option<Self> {
        match (self, next) {
            (Self::Control(ToAgent::Acknowledge(known)), Self::Control(ToAgent::Acknowledge(more)))
                if known.len() + more.len() <= ITEMS_MAX =>
            {
                known.extend(more);
                None
            }
            (_, next) => Some(next),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::TaskKey;

    fn acknowledge(count: u64) -> LinkMessage {
        let key = TaskKey { framework: "F1-1".parse().unwrap(), task: "t".parse().unwrap() };
        LinkMessage::Control(ToAgent::Acknowledge((1..=count).map(|sequence| (key.clone(), sequence)).collect()))
    }

    #[test]
    fn acknowledgements_join_up_to_a_message() {
        let mut first = acknowledge(2);
        assert!(first.join(acknowledge(3)).is_none());
        assert_eq!(first.weight(), acknowledge(5).weight());
        assert!(first.join(acknowledge(ITEMS_MAX as u64)).is_some());
        assert!(first.join(LinkMessage::Control(ToAgent::Ping(1))).is_some());
    }

    #[test]
    fn long_lists_are_split() {
        let weights: Vec<usize> = acknowledge(2001).split().iter().map(Item::weight).collect();
        assert_eq!(weights, [1000, 1000, 1].map(|count| acknowledge(count).weight()));
    }
}
