//! Converts messages for the master when the connection is ready for them, and splits large registrations.

use futures::{FutureExt, Stream, StreamExt, stream};
use proffer_proto::{
    convert::registration::{AGENT_MESSAGE_BYTES_MAX, split},
    v1::AgentMessage,
};
use prost::Message;
use proto_types::{
    link::{FromAgent, Registration},
    weight::{BATCH_MAX, Weigh},
};
use tokio::sync::oneshot;
use tracing::{error, warn};

/// Bytes of unacknowledged updates in a registration that has to be a single message.
const UPDATES_WEIGHT_MAX: usize = AGENT_MESSAGE_BYTES_MAX / 4;

/// The agent's half of a link. Only a large registration waits to learn whether the master accepts parts.
pub(super) fn wire(
    batches: impl Stream<Item = Vec<FromAgent>>,
    parts_accepted: oneshot::Receiver<bool>,
) -> impl Stream<Item = AgentMessage> {
    let parts_accepted = parts_accepted.shared();
    batches.flat_map(stream::iter).flat_map(move |message| match message {
        FromAgent::Register(registration) if registration.weight() > BATCH_MAX => {
            let messages = parts_accepted.clone().map(|accepted| match accepted {
                Ok(true) => stream::iter(split(*registration)).boxed(),
                Ok(false) => stream::iter([in_one_message(registration)]).boxed(),
                // The link could not be opened.
                Err(_) => stream::empty().boxed(),
            });
            messages.flatten_stream().boxed()
        }
        message => stream::iter([message.into()]).boxed(),
    })
}

/// The registration for a master of an earlier release.
fn in_one_message(mut registration: Box<Registration>) -> AgentMessage {
    let updates: usize = registration.tasks.iter().flat_map(|task| &task.unacknowledged).map(Weigh::weight).sum();
    if updates > UPDATES_WEIGHT_MAX {
        warn!(
            "the agent sends only the newest status update of each task, because it has {updates} bytes of \
             unacknowledged updates and this master's version accepts only {UPDATES_WEIGHT_MAX}. Upgrade the masters"
        );
        for task in &mut registration.tasks {
            task.unacknowledged = task.unacknowledged.pop().into_iter().collect();
        }
    }
    let message = AgentMessage::from(FromAgent::Register(registration));
    let bytes = message.encoded_len();
    if bytes > AGENT_MESSAGE_BYTES_MAX {
        error!(
            "cannot register: the list of the agent's tasks is {bytes} bytes long, but this master's version accepts \
             at most {AGENT_MESSAGE_BYTES_MAX}. The tasks keep running. Upgrade the masters"
        );
    }
    message
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::{convert::registration::Parts, v1::agent_message::Message as Wire};
    use proto_types::{
        AgentInfo, Epoch, ExecutorId, Role, TaskKey, TaskState, TaskStatus, link::AgentTask, status::Source, time::Wall,
    };

    /// A registration whose tasks each have two unacknowledged updates of 100 kB.
    fn registration(tasks: usize) -> FromAgent {
        let task = |number| {
            let key = TaskKey { framework: "f".parse().unwrap(), task: format!("t{number}").parse().unwrap() };
            let bare = TaskStatus::new(key.task.clone(), TaskState::Running, Source::Executor, Wall(1));
            let status = |sequence| TaskStatus { sequence, data: vec![7; 100_000], ..bare.clone() };
            let latest = status(2);
            let unacknowledged = vec![status(1), status(2)];
            AgentTask { key, executor: ExecutorId::built_in(), role: Role::any(), info: None, latest, unacknowledged }
        };
        FromAgent::Register(Box::new(Registration {
            id: None,
            cluster: None,
            info: AgentInfo::default(),
            epoch: Epoch(1),
            tasks: (0..tasks).map(task).collect(),
            executors: Vec::new(),
            task_format: 0,
            capabilities: Default::default(),
            places: Vec::new(),
            volumes: Vec::new(),
            conditions: Vec::new(),
            boot: Default::default(),
        }))
    }

    async fn sent(message: FromAgent, parts_accepted: bool) -> Vec<AgentMessage> {
        let (answer, answered) = oneshot::channel();
        answer.send(parts_accepted).unwrap();
        wire(stream::iter([vec![message]]), answered).collect().await
    }

    #[tokio::test]
    async fn small_parts_add_up_to_the_whole_registration() {
        let messages = sent(registration(100), true).await;
        let mut parts = Parts::default();
        assert!(messages.iter().all(|message| message.encoded_len() < 1 << 20));
        let joined: Vec<_> = messages.into_iter().filter_map(|message| parts.join(message).unwrap()).collect();
        assert!(joined == [AgentMessage::from(registration(100))]);
    }

    #[tokio::test]
    async fn an_earlier_master_gets_all_tasks_in_one_message() {
        assert!(sent(registration(10), false).await == [AgentMessage::from(registration(10))]);
        let messages = sent(registration(100), false).await;
        let [AgentMessage { message: Some(Wire::Register(whole)) }] = &messages[..] else { panic!("it was split") };
        let updates = whole.tasks.iter().flat_map(|task| &task.unacknowledged);
        assert_eq!(updates.map(|status| status.sequence).collect::<Vec<_>>(), [2; 100]);
    }
}
