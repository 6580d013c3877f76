//! Loses, duplicates or delays single messages, selected by name and recipient.

use super::{
    hosts::Host,
    network::{CallResult, Packet},
    time,
};
use crate::zookeeper::{FromZooKeeper, ToZooKeeper};
use coordination_core::{Answer, Request};
use proto_types::{
    link::{FromAgent, ToAgent},
    scheduling::{Call, Event, Reply},
};
use std::{fmt, time::Duration};

/// What is done to a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageFault {
    /// It never arrives. Where it travels on a stream, the stream breaks there: streams are whole until they break.
    Lose,
    /// It arrives twice.
    Double,
    /// It arrives so much later, and what follows on its stream not before it.
    Delay(Duration),
}

/// Messages that are singled out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interference {
    /// The name of the message.
    pub message: String,
    pub to: Host,
    pub message_fault: MessageFault,
    /// To the next so many of them.
    pub times: u32,
}

impl MessageFault {
    /// How much later a message arrives.
    #[must_use]
    pub fn delay(self) -> Duration {
        match self {
            Self::Delay(delay) => delay,
            Self::Lose | Self::Double => Duration::ZERO,
        }
    }
}

impl fmt::Display for MessageFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lose => f.write_str("lost"),
            Self::Double => f.write_str("doubled"),
            Self::Delay(delay) => write!(f, "late by {}", time::seconds(*delay)),
        }
    }
}

/// The names of all messages.
pub const NAMES: &[&str] = &[
    "link",
    "subscribe",
    "refused",
    "not-leader",
    "end",
    "register",
    "updates",
    "pong",
    "message",
    "exited",
    "registered",
    "launch",
    "kill",
    "acknowledge",
    "ping",
    "shutdown",
    "reconcile",
    "subscribed",
    "offers",
    "rescinded",
    "failure",
    "heartbeat",
    "closed",
    "accept",
    "decline",
    "revive",
    "suppress",
    "update-framework",
    "teardown",
    "explain",
    "verdicts",
    "declined",
    "answers",
    "sent",
    "explanation",
    "done",
    "refusal",
    "lost",
    "open",
    "create",
    "get",
    "watch",
    "list",
    "delete",
    "close",
    "opened",
    "created",
    "data",
    "names",
    "deleted",
    "answer",
    "changed",
];

/// The name of a message on a stream.
#[must_use]
pub fn packet(packet: &Packet) -> &'static str {
    match packet {
        Packet::AgentLink => "link",
        Packet::FromAgent(message) => from_agent(message),
        Packet::ToAgent(_, message) => to_agent(message),
        Packet::Subscribe(_) => "subscribe",
        Packet::Event(event) => self::event(&event.event),
        Packet::Refused(_) => "refused",
        Packet::NotLeader(_) => "not-leader",
        Packet::ToZooKeeper(message) => to_zookeeper(message),
        Packet::FromZooKeeper(message) => from_zookeeper(message),
        Packet::End => "end",
    }
}

fn to_zookeeper(message: &ToZooKeeper) -> &'static str {
    match message {
        ToZooKeeper::Look | ToZooKeeper::Open(..) => "open",
        ToZooKeeper::Ask(_, request) => match request {
            Request::Create { .. } => "create",
            Request::Get { .. } => "get",
            Request::Watch { .. } => "watch",
            Request::List { .. } => "list",
            Request::Delete { .. } => "delete",
        },
        ToZooKeeper::Close => "close",
    }
}

fn from_zookeeper(message: &FromZooKeeper) -> &'static str {
    match message {
        FromZooKeeper::Opened(_) => "opened",
        FromZooKeeper::Answer(_, answer) => match answer {
            Answer::Created(_) => "created",
            Answer::Data(_) => "data",
            Answer::Names(_) => "names",
            Answer::Deleted => "deleted",
            Answer::Taken
            | Answer::Found
            | Answer::Missing
            | Answer::Lost
            | Answer::Refused(_)
            | Answer::Delayed(_) => "answer",
        },
        FromZooKeeper::Changed(_) => "changed",
    }
}

fn from_agent(message: &FromAgent) -> &'static str {
    match message {
        FromAgent::Register(_) => "register",
        FromAgent::Updates(_) => "updates",
        FromAgent::Pong { .. } => "pong",
        FromAgent::Message(_) => "message",
        FromAgent::ExecutorExited { .. } => "exited",
        FromAgent::VolumesWiped(_) => "wiped",
        FromAgent::Past(_) => "past",
        FromAgent::UserLookedUp { .. } => "user",
    }
}

fn to_agent(message: &ToAgent) -> &'static str {
    match message {
        ToAgent::Registered { .. } => "registered",
        ToAgent::Refused { .. } => "refused",
        ToAgent::Launch(_) => "launch",
        ToAgent::Kill { .. } => "kill",
        ToAgent::Acknowledge(_) => "acknowledge",
        ToAgent::Ping(_) => "ping",
        ToAgent::ShutdownFramework(_) | ToAgent::ShutdownExecutor(..) => "shutdown",
        ToAgent::Message(_) | ToAgent::ControlTask(..) => "message",
        ToAgent::WipeVolumes(_) => "wipe",
        ToAgent::LookUpUser(_) => "user",
    }
}

fn event(event: &Event) -> &'static str {
    match event {
        Event::Subscribed { .. } => "subscribed",
        Event::Offers(..) => "offers",
        Event::Release(_) => "release",
        Event::Rescinded(_) => "rescinded",
        Event::Updates(_) => "updates",
        Event::Message { .. } => "message",
        Event::Failure { .. } => "failure",
        Event::AgentNotices(_) => "notices",
        Event::Heartbeat => "heartbeat",
        Event::Standby { .. } => "standby",
        Event::StoredState { .. } => "state",
        Event::Closed { .. } => "closed",
    }
}

/// The name of a call.
#[must_use]
pub fn call(call: &Call) -> &'static str {
    match call {
        Call::Accept(_) => "accept",
        Call::Decline { .. } => "decline",
        Call::Revive(_) => "revive",
        Call::Suppress(_) => "suppress",
        Call::SetDemands(_) => "demands",
        Call::Kill { .. } => "kill",
        Call::Acknowledge(_) => "acknowledge",
        Call::Reconcile { .. } => "reconcile",
        Call::SendMessage { .. } | Call::ControlTask { .. } => "message",
        Call::Reserve { .. } => "reserve",
        Call::ShutdownExecutor { .. } => "shutdown",
        Call::Unreserve { .. } => "unreserve",
        Call::UpdateFramework { .. } => "update-framework",
        Call::Teardown => "teardown",
        Call::DestroyVolume { .. } => "destroy-volume",
        Call::WriteState { .. } => "write-state",
        Call::KeepAlive => "keep-alive",
        Call::Explain(_) => "explain",
    }
}

/// The name of what a call ends with.
#[must_use]
pub fn result(result: &CallResult) -> &'static str {
    match result {
        CallResult::Answered(Ok(reply)) => match reply {
            Reply::Verdicts(_) => "verdicts",
            Reply::Declined(_) => "declined",
            Reply::Answers { .. } => "answers",
            Reply::Sent(_) => "sent",
            Reply::Explanation(_) => "explanation",
            Reply::Done => "done",
        },
        CallResult::Answered(Err(_)) => "refusal",
        CallResult::NotLeader(_) => "not-leader",
        CallResult::Lost => "lost",
    }
}
