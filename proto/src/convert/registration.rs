//! Large registrations travel as several `RegisterPart` messages and a final `Register`. The cores see only the whole.

use super::{Invalid, field_path::FieldPath};
use crate::v1::{self, agent_message::Message as Wire};
use prost::Message as _;
use proto_types::{
    link::Registration,
    weight::{BATCH_MAX, batches},
};

/// The key in the response metadata of `Link` by which a master announces that it accepts parts.
pub const PARTS_ACCEPTED: &str = "proffer-register-parts";

/// The largest single message that masters read from an agent, in bytes.
pub const AGENT_MESSAGE_BYTES_MAX: usize = 64 << 20;

/// Bytes of all parts of a registration at most. This bounds the memory that one link can take from a master.
const PARTS_BYTES_MAX: u64 = 16 << 30;

/// The messages of a registration. Task descriptions are copied only when their message is taken.
pub fn split(mut registration: Registration) -> impl Iterator<Item = v1::AgentMessage> {
    let tasks = batches(std::mem::take(&mut registration.tasks), BATCH_MAX).into_iter();
    let tasks = tasks.map(|tasks| v1::RegisterPart { tasks: to_wire(tasks), executors: Vec::new() });
    let executors = batches(std::mem::take(&mut registration.executors), BATCH_MAX).into_iter();
    let executors = executors.map(|executors| v1::RegisterPart { tasks: Vec::new(), executors: to_wire(executors) });
    let messages = tasks.chain(executors).map(Wire::RegisterPart).chain([Wire::Register(registration.into())]);
    messages.map(|message| v1::AgentMessage { message: Some(message) })
}

fn to_wire<W>(held: Vec<impl Into<W>>) -> Vec<W> {
    held.into_iter().map(Into::into).collect()
}

/// The parts that have arrived on one link.
#[derive(Debug, Default)]
pub struct Parts {
    joined: v1::RegisterPart,
    bytes: u64,
}

impl Parts {
    /// Keeps a part, and returns every other message. A `Register` comes back with the content of the parts before it.
    ///
    /// # Errors
    /// The parts exceed the limit for a registration.
    pub fn join(&mut self, mut message: v1::AgentMessage) -> Result<Option<v1::AgentMessage>, Invalid> {
        match &mut message.message {
            Some(Wire::RegisterPart(part)) => return self.keep(part).map(|()| None),
            Some(Wire::Register(register)) => {
                let joined = std::mem::take(self).joined;
                register.tasks.extend(joined.tasks);
                register.executors.extend(joined.executors);
            }
            _ => {}
        }
        Ok(Some(message))
    }

    fn keep(&mut self, part: &mut v1::RegisterPart) -> Result<(), Invalid> {
        self.bytes += part.encoded_len() as u64;
        if self.bytes > PARTS_BYTES_MAX {
            let limit = PARTS_BYTES_MAX >> 30;
            let message =
                format!("the agent's task descriptions and updates exceed {limit} GiB; stop some of its tasks");
            return Err(FieldPath::root().field("register_part").invalid(message));
        }
        self.joined.tasks.append(&mut part.tasks);
        self.joined.executors.append(&mut part.executors);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_beyond_the_limit_are_refused() {
        let part = v1::RegisterPart { tasks: vec![v1::AgentTask::default()], executors: Vec::new() };
        let mut parts = Parts { bytes: PARTS_BYTES_MAX - part.encoded_len() as u64, ..Parts::default() };
        let message = v1::AgentMessage { message: Some(Wire::RegisterPart(part)) };
        assert_eq!(parts.join(message.clone()), Ok(None));
        assert!(parts.join(message).unwrap_err().message.contains("exceed 16 GiB"));
    }
}
