//! Estimates the encoded size of messages in bytes, without encoding the messages. The estimates are used to limit the
//! size of batches and queues.

use crate::{
    AgentInfo, Attributes, Labels, Offer, Resources, TaskInfo, TaskStatus,
    attributes::AttributeValue,
    container::{Container, Network},
    drain::AgentNotice,
    executor_messages::NumberedStatus,
    health::{HealthCheck, Probe},
    link::{AgentExecutor, AgentLaunch, AgentTask, Registration},
    old_forms,
    reconcile::Answer,
    resources::{Ranges, Resource, Value},
    scheduling::{Event, NumberedEvent},
    task::{Command, DirectorySource, Discovery, ExecutorInfo},
};

/// The bytes to add for the fields that are not measured, such as ids, numbers and tags.
pub const BASE: usize = 64;

/// The maximum estimated size of a batch in one message. A single item may be larger, and is then sent alone. The limit
/// leaves a margin for wrong estimates, so that messages stay below 1 MiB.
pub const BATCH_MAX: usize = 512 * 1024;

/// The estimated size of a range, which has two numbers.
const RANGE: usize = 24;

/// The estimated size of a resource, without its ranges or set items.
const RESOURCE: usize = 2 * BASE;

/// The estimated size of one entry in an agent's total resources. Such an entry has only a name and a number.
const TOTAL: usize = 32;

/// A value whose encoded size can be estimated.
pub trait Weigh {
    /// The approximate encoded size, in bytes.
    fn weight(&self) -> usize;
}

impl Weigh for TaskStatus {
    fn weight(&self) -> usize {
        let container = self
            .container
            .as_ref()
            .map_or(0, |container| BASE + container.container_id.len() + texts(&container.ip_address));
        4 * BASE + self.message.len() + self.data.len() + self.labels.weight() + container
    }
}

impl Weigh for Answer {
    fn weight(&self) -> usize {
        match self {
            Self::Status(status) => status.weight(),
            Self::Recovering { .. } => 2 * BASE,
        }
    }
}

impl Weigh for NumberedEvent {
    fn weight(&self) -> usize {
        BASE + match &self.event {
            Event::Offers(offers, details) => {
                offers.iter().map(Weigh::weight).chain(details.iter().map(Weigh::weight)).sum()
            }
            Event::Release(requests) => requests.len() * BASE,
            Event::Rescinded(offers) => offers.len() * BASE,
            Event::Updates(statuses) => statuses.iter().map(Weigh::weight).sum(),
            Event::Message { data, .. } => data.len(),
            Event::AgentNotices(changes) => changes.notices.iter().map(Weigh::weight).sum(),
            Event::StoredState { entries, .. } => entries.weight(),
            Event::Standby { .. }
            | Event::Subscribed { .. }
            | Event::Failure { .. }
            | Event::Heartbeat
            | Event::Closed { .. } => BASE,
        }
    }
}

impl Weigh for crate::demand::OfferDetails {
    fn weight(&self) -> usize {
        let conditions = self.conditions.iter().map(|condition| BASE + texts([&condition.subject, &condition.message]));
        (self.executors.len() + self.kept.len() + self.used_on_every_agent.iter().count()) * 2 * BASE
            + conditions.sum::<usize>()
    }
}

impl Weigh for Offer {
    fn weight(&self) -> usize {
        // An offer includes the agent's total resources. `weight` counts `RESOURCE` bytes for each entry, but the
        // totals are sent without reservations and volumes, and only need `TOTAL` bytes. So subtract the difference.
        let totals = self.agent_info.resources.weight() - (RESOURCE - TOTAL) * self.agent_info.resources.iter().len();
        4 * BASE + self.agent_info.weight() + totals + self.resources.weight()
    }
}

impl Weigh for AgentNotice {
    fn weight(&self) -> usize {
        2 * BASE + self.agent_info.weight() + self.agent_info.resources.weight()
    }
}

impl Weigh for AgentInfo {
    fn weight(&self) -> usize {
        BASE + self.hostname.len() + self.isolation.len() + self.attributes.weight()
    }
}

impl Weigh for Attributes {
    fn weight(&self) -> usize {
        let value = |value: &AttributeValue| match value {
            AttributeValue::Scalar(_) => 0,
            AttributeValue::Ranges(ranges) => ranges.weight(),
            AttributeValue::Text(text) => text.len(),
        };
        self.0.iter().map(|attribute| BASE + attribute.name.len() + value(&attribute.value)).sum()
    }
}

impl Weigh for Resources {
    fn weight(&self) -> usize {
        match self.sums() {
            Some(sums) => RESOURCE * self.iter().len() + RANGE * sums.ranges,
            None => self.iter().map(Weigh::weight).sum(),
        }
    }
}

impl Weigh for Resource {
    fn weight(&self) -> usize {
        RESOURCE
            + match &self.value {
                Value::Scalar(_) => 0,
                Value::Ranges(ranges) => ranges.weight(),
                Value::Set(items) => items.iter().map(|item| item.len() + 4).sum(),
            }
    }
}

impl Weigh for Ranges {
    fn weight(&self) -> usize {
        RANGE * self.iter().count()
    }
}

impl Weigh for AgentLaunch {
    fn weight(&self) -> usize {
        let executor = self.launch.executor.as_ref().map_or(0, Weigh::weight);
        executor + self.launch.tasks.iter().map(|task| task.weight()).sum::<usize>()
    }
}

impl Weigh for ExecutorInfo {
    fn weight(&self) -> usize {
        BASE + self.name.len() + self.command.weight() + self.data.len()
    }
}

impl Weigh for TaskInfo {
    fn weight(&self) -> usize {
        let described = self.name.len() + self.labels.weight() + old_forms::weight(&self.options) + self.data.len();
        let gpus = self.options.pinned_gpus.iter().chain(self.options.avoided_gpus.iter().flatten());
        let more = self.container.as_ref().map_or(0, Weigh::weight)
            + self
                .options
                .pinned_image
                .as_ref()
                .map_or(0, |image| texts(image.digest.iter().chain(&image.content).chain([&image.id])))
            + gpus.map(|gpu| BASE + gpu.to_string().len()).sum::<usize>()
            + self.options.volume_paths.iter().map(|(id, path)| BASE + id.as_str().len() + path.len()).sum::<usize>()
            + self.options.volume_owners.keys().map(|id| 2 * BASE + id.as_str().len()).sum::<usize>()
            + self.options.volume_frameworks.keys().map(|id| 2 * BASE + id.as_str().len()).sum::<usize>()
            + self.discovery.as_ref().map_or(0, Weigh::weight)
            + texts(&self.options.volume_note)
            + texts(&self.options.health_check_host)
            + self.health_check.as_ref().map_or(0, Weigh::weight);
        4 * BASE + more + described + self.resources.weight() + self.command.weight()
    }
}

impl Weigh for Command {
    fn weight(&self) -> usize {
        let uris = self.uris.iter().map(|uri| BASE + uri.value.len() + texts(&uri.output_file));
        let directories = self.directories.iter().map(|directory| match &directory.source {
            DirectorySource::Host(source) => texts([source, &directory.path]),
            DirectorySource::Shared(_) | DirectorySource::Volume(_) => BASE + directory.path.len(),
        });
        let others = texts(self.arguments.iter().chain(&self.user).chain(&self.working_directory));
        self.value.len() + others + uris.chain(directories).sum::<usize>() + self.environment.weight()
    }
}

impl Weigh for Container {
    fn weight(&self) -> usize {
        let Self::Docker(docker) = self;
        let network = if let Network::Named(name) = &docker.network { name.len() } else { 0 };
        BASE + docker.image.len()
            + network
            + docker.labels.weight()
            + RANGE * docker.port_mappings.len()
            + texts(docker.entrypoint.iter().flatten())
            + texts(docker.required_sources.iter().chain(&docker.hostname).chain(&docker.credentials))
            + texts(docker.volumes.iter().flat_map(|mount| [&mount.source, &mount.container_path]))
            + texts(docker.options.iter().flat_map(|option| [&option.name, &option.value]))
    }
}

impl Weigh for Discovery {
    fn weight(&self) -> usize {
        let ports = texts(self.ports.iter().flat_map(|port| [&port.name, &port.protocol]));
        BASE + self.name.len() + ports + self.labels.weight()
    }
}

impl Weigh for HealthCheck {
    fn weight(&self) -> usize {
        BASE + match &self.probe {
            Probe::Http { path: text, .. } | Probe::Grpc { service: text, .. } => text.len(),
            Probe::Tcp { .. } => 0,
            Probe::Command { command, environment, .. } => texts(command) + environment.weight(),
        }
    }
}

impl Weigh for NumberedStatus {
    fn weight(&self) -> usize {
        self.status.weight()
    }
}

impl Weigh for AgentTask {
    fn weight(&self) -> usize {
        let updates: usize = self.unacknowledged.iter().map(Weigh::weight).sum();
        2 * BASE + self.info.as_ref().map_or(0, Weigh::weight) + self.latest.weight() + updates
    }
}

impl Weigh for AgentExecutor {
    fn weight(&self) -> usize {
        2 * BASE + self.info.weight()
    }
}

impl Weigh for Registration {
    fn weight(&self) -> usize {
        let held = self.tasks.iter().map(Weigh::weight).chain(self.executors.iter().map(Weigh::weight));
        let places = self.places.iter().map(|place| 2 * BASE + place.resources.weight());
        let volumes = self.volumes.iter().map(|volume| 3 * BASE + texts(&volume.app));
        self.info.weight() + held.chain(places).chain(volumes).sum::<usize>()
    }
}

/// The estimated size of these texts, including the tag and length of each.
fn texts<'a>(texts: impl IntoIterator<Item = &'a String>) -> usize {
    texts.into_iter().map(|text| text.len() + 2).sum()
}

/// Shortens a message for users to about `max` bytes by cutting out the middle. This is needed because such messages
/// may quote input of any size.
#[must_use]
pub fn shortened(text: String, max: usize) -> String {
    if text.len() <= max {
        return text;
    }
    let head = text.floor_char_boundary(max / 2);
    let tail = text.ceil_char_boundary(text.len() - max / 2);
    format!("{}[{} bytes left out]{}", &text[..head], tail - head, &text[tail..])
}

impl Weigh for Labels {
    fn weight(&self) -> usize {
        self.iter().map(|(name, value)| name.len() + value.len() + 4).sum()
    }
}

/// Splits a list into batches, each with an estimated size of at most `max` bytes. If a single item is larger than
/// `max`, it gets a batch of its own.
pub fn batches<T: Weigh>(items: impl IntoIterator<Item = T>, max: usize) -> Vec<Vec<T>> {
    batches_by(items, max, Weigh::weight)
}

/// Splits a list into batches of at most the size `max`. `weigh` estimates the size of each item.
pub fn batches_by<T>(items: impl IntoIterator<Item = T>, max: usize, weigh: impl Fn(&T) -> usize) -> Vec<Vec<T>> {
    let mut batches: Vec<Vec<T>> = Vec::new();
    let mut weight = 0;
    for item in items {
        let item_weight = weigh(&item);
        match batches.last_mut().filter(|_| weight + item_weight <= max) {
            Some(batch) => {
                weight += item_weight;
                batch.push(item);
            }
            None => {
                weight = item_weight;
                batches.push(vec![item]);
            }
        }
    }
    batches
}

impl<T: Weigh + ?Sized> Weigh for std::sync::Arc<T> {
    fn weight(&self) -> usize {
        (**self).weight()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Thing(usize);

    impl Weigh for Thing {
        fn weight(&self) -> usize {
            self.0
        }
    }

    fn cut(weights: &[usize]) -> Vec<Vec<usize>> {
        let pieces = batches(weights.iter().map(|weight| Thing(*weight)), 10);
        pieces.into_iter().map(|piece| piece.into_iter().map(|thing| thing.0).collect()).collect()
    }

    #[test]
    fn batches_stay_within_the_limit_except_for_one_large_item() {
        assert_eq!(cut(&[]), [[0; 0]; 0]);
        assert_eq!(cut(&[4, 6, 1]), [vec![4, 6], vec![1]]);
        assert_eq!(cut(&[3, 50, 3]), [vec![3], vec![50], vec![3]]);
    }
}
