//! One line of a recorded conversation between a scheduler and a master.

use prost::Message;
use protox::prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};
use std::{fmt, sync::LazyLock};

static PROTOS: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(proffer_proto::DESCRIPTORS).expect("the committed descriptors are valid"));

/// A line consists of words, and optionally a colon and a body.
pub(super) struct Line {
    head: String,
    pub(super) body: String,
}

impl Line {
    pub(super) fn parse(text: &str) -> Self {
        let (head, body) = text.split_once(": ").unwrap_or((text, ""));
        Self { head: head.to_owned(), body: body.to_owned() }
    }

    pub(super) fn with_message(head: String, message: &impl Message) -> Self {
        let mut line = Self { head, body: String::new() };
        let decoded = DynamicMessage::decode(line.descriptor().unwrap(), message.encode_to_vec().as_slice());
        line.body = decoded.unwrap().to_text_format();
        line
    }

    pub(super) fn word(&self, index: usize) -> &str {
        self.head.split(' ').nth(index).unwrap_or_default()
    }

    pub(super) fn number(&self) -> u64 {
        self.word(1).parse().unwrap()
    }

    pub(super) fn message<M: Message + Default>(&self) -> M {
        self.dynamic_message().unwrap().transcode_to().unwrap()
    }

    fn dynamic_message(&self) -> Option<DynamicMessage> {
        Some(DynamicMessage::parse_text_format(self.descriptor()?, &self.body).unwrap())
    }

    fn descriptor(&self) -> Option<MessageDescriptor> {
        let name = match (self.word(0), self.word(1)) {
            ("start" | "open", _) => "SubscribeRequest".to_owned(),
            ("event", _) => "Event".to_owned(),
            ("call", _) => format!("{}Request", self.word(2)),
            ("reply", _) => format!("{}Response", self.word(2)),
            ("user", "SetRoles") => "FrameworkInfo".to_owned(),
            ("user", method) => format!("{method}Request"),
            _ => return None,
        };
        PROTOS.get_message_by_name(&format!("proffer.v1.{name}"))
    }
}

/// Compares the parsed protobuf messages instead of their texts, because the text format differs between protobuf
/// libraries.
impl PartialEq for Line {
    fn eq(&self, other: &Self) -> bool {
        self.head == other.head && self.dynamic_message() == other.dynamic_message()
    }
}

impl fmt::Debug for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.head, self.body)
    }
}
