//! The simulated network between the scheduler and the master. It validates requests as a real master does.

use super::{Answer, Cluster, time::Wait};
use crate::testing::methods;
use master_core::{CallId, ConnectionId, Input};
use proffer_proto::{convert::status, v1};
use proto_types::{
    Principal,
    scheduling::{NumberedEvent, Refusal, Subscribe},
};
use std::collections::BTreeMap;
use tonic::Status;

/// The maximum size of a request that a master accepts, in bytes.
const REQUEST_BYTES_MAX: usize = 4 << 20;

/// A message for the scheduler. The `u64` in each variant is the number that the scheduler gave to the stream or call.
#[derive(Debug)]
pub enum ToScheduler {
    /// An event of a stream.
    Event(u64, Box<v1::Event>),
    /// A stream has ended.
    StreamEnded(u64, Status),
    /// A call has ended. The result is the encoded response or the error.
    CallEnded(u64, Result<Vec<u8>, Status>),
}

#[derive(Debug, Default)]
pub(super) struct Connection {
    /// For each open stream, the number that the scheduler gave to the stream.
    streams: BTreeMap<ConnectionId, u64>,
    messages: Vec<ToScheduler>,
    /// The calls that a test has delayed. If this is `None`, calls arrive at once.
    delayed: Option<Vec<DelayedCall>>,
    is_down: bool,
}

#[derive(Debug)]
struct DelayedCall {
    number: u64,
    method: String,
    request: Vec<u8>,
}

impl Connection {
    fn has_messages(&self) -> bool {
        !self.messages.is_empty()
    }

    /// Whether the scheduler, if one is running, is expected to subscribe soon. That is the case if it has no open
    /// stream and its network works.
    pub(super) fn is_expected(&self) -> bool {
        self.streams.is_empty() && !self.is_down
    }

    pub(super) fn send(&mut self, connection: ConnectionId, event: &NumberedEvent) {
        if let Some(stream) = self.streams.get(&connection) {
            self.messages.push(ToScheduler::Event(*stream, Box::new(event.into())));
        }
    }

    pub(super) fn refuse(&mut self, connection: ConnectionId, refusal: &Refusal) {
        self.end(connection, status::refused(refusal));
    }

    pub(super) fn close(&mut self, connection: ConnectionId) {
        self.end(connection, Status::unavailable("the master ended the stream"));
    }

    fn end(&mut self, connection: ConnectionId, status: Status) {
        if let Some(stream) = self.streams.remove(&connection) {
            self.messages.push(ToScheduler::StreamEnded(stream, status));
        }
    }

    /// Ends all streams, and fails the calls that the test has delayed. Returns the ids of the ended streams.
    pub(super) fn break_streams(&mut self) -> Vec<ConnectionId> {
        let connections: Vec<ConnectionId> = self.streams.keys().copied().collect();
        for connection in &connections {
            self.end(*connection, broken());
        }
        let lost = self.delayed.take().into_iter().flatten();
        self.messages.extend(lost.map(|call| ToScheduler::CallEnded(call.number, Err(broken()))));
        connections
    }
}

fn broken() -> Status {
    Status::unavailable("the test broke the connection")
}

impl Cluster {
    /// Adds the connection of a second scheduler. Exchange that scheduler's messages inside [`Cluster::as_standby`].
    pub fn add_standby(&mut self) {
        self.standby = Some(Connection::default());
    }

    /// Runs `work` on the second scheduler's connection. Returns `None` if there is no second scheduler.
    pub fn as_standby<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> Option<T> {
        std::mem::swap(&mut self.connection, self.standby.as_mut()?);
        let result = work(self);
        std::mem::swap(&mut self.connection, self.standby.as_mut()?);
        Some(result)
    }

    /// Makes the second scheduler's connection the main connection. Call this after the first scheduler has ended.
    pub fn replace_by_standby(&mut self) {
        if let Some(standby) = self.standby.take() {
            self.connection = standby;
        }
    }

    /// Whether any messages are waiting to be delivered to a scheduler.
    #[must_use]
    pub fn has_messages(&self) -> bool {
        self.connection.has_messages() || self.standby.as_ref().is_some_and(Connection::has_messages)
    }

    pub(super) fn connection_of(&mut self, stream: ConnectionId) -> &mut Connection {
        match &mut self.standby {
            Some(standby) if standby.streams.contains_key(&stream) => standby,
            _ => &mut self.connection,
        }
    }

    /// Lets the cluster react to all requests so far, and returns the messages for the scheduler.
    pub fn take_messages(&mut self) -> Vec<ToScheduler> {
        self.settle();
        std::mem::take(&mut self.connection.messages)
    }

    /// The scheduler opens a stream.
    pub fn subscribe(&mut self, stream: u64, request: v1::SubscribeRequest) {
        let connection = ConnectionId(self.next_number());
        self.connection.streams.insert(connection, stream);
        match Subscribe::try_from(request) {
            _ if self.connection.is_down => self.connection.end(connection, broken()),
            Err(invalid) => self.connection.end(connection, invalid.into()),
            Ok(request) => {
                let principal = Principal::anonymous();
                let request = Box::new(request);
                self.send_to_master(Input::Subscribe { connection, principal, request });
            }
        }
    }

    /// The scheduler closes a stream.
    pub fn close_stream(&mut self, stream: u64) {
        let found = self.connection.streams.iter().find(|(_, number)| **number == stream);
        if let Some((&connection, _)) = found {
            self.connection.streams.remove(&connection);
            self.send_to_master(Input::SchedulerClosed { connection, too_slow: false });
        }
    }

    /// The scheduler calls a method of `SchedulerService`.
    pub fn call(&mut self, number: u64, method: &str, request: Vec<u8>) {
        let result = match &mut self.connection.delayed {
            _ if self.connection.is_down => Err(broken()),
            Some(delayed) => return delayed.push(DelayedCall { number, method: method.to_owned(), request }),
            None => self.answer(method, &request),
        };
        self.connection.messages.push(ToScheduler::CallEnded(number, result));
    }

    fn answer(&mut self, method: &str, request: &[u8]) -> Result<Vec<u8>, Status> {
        if request.len() > REQUEST_BYTES_MAX {
            return Err(Status::out_of_range("the request has more than 4 MiB"));
        }
        methods::serve(method, request, |session, body| {
            match self.send_to_master(Input::Call {
                call: CallId(0),
                principal: Principal::anonymous(),
                may_view: true,
                session,
                body,
            }) {
                Some(Answer::Scheduler(reply)) => reply.map_err(|refusal| status::refused(&refusal)),
                _ => Err(Status::internal("the master did not answer")),
            }
        })
    }

    /// Tells the cluster that the scheduler's process has ended. This closes its streams and drops its messages.
    pub fn forget_scheduler(&mut self) {
        self.close_streams();
        self.connection.messages.clear();
    }

    /// See [`crate::testing::World::disconnect_scheduler`].
    pub fn disconnect_scheduler(&mut self) {
        self.connection.is_down = true;
        self.close_streams();
    }

    /// See [`crate::testing::World::reconnect_scheduler`].
    pub fn reconnect_scheduler(&mut self) {
        self.connection.is_down = false;
        self.wait = Some(Wait::Subscription);
    }

    /// See [`crate::testing::World::delay_calls`].
    pub fn delay_calls(&mut self) {
        self.connection.delayed.get_or_insert_default();
    }

    /// See [`crate::testing::World::deliver_calls`].
    pub fn deliver_calls(&mut self) {
        for call in self.connection.delayed.take().into_iter().flatten() {
            self.call(call.number, &call.method, call.request);
        }
    }

    fn close_streams(&mut self) {
        for connection in self.connection.break_streams() {
            self.send_to_master(Input::SchedulerClosed { connection, too_slow: false });
        }
    }
}
