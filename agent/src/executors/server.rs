//! Where executors connect: `ExecutorService` on the agent's Unix socket.

use crate::driver::Event;
use agent_core::{ConnectionId, Input};
use agent_executor::host::users;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use proffer_proto::v1::{
    ExecutorCall, ExecutorEvent,
    executor_service_server::{ExecutorService, ExecutorServiceServer},
};
use proffer_server::serve::PeerUser;
use proto_types::executor_messages::FromExecutor;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status, Streaming};
use tracing::debug;

/// Batches of messages to an executor that may wait. A slower executor has to reconnect. One batch can hand over all
/// its tasks, whose descriptions are copied only when they are sent.
const BATCHES_MAX: usize = 4096;

/// An executor may report as much at once as it has tasks; but one update must fit into a record of the journal.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

#[derive(Debug)]
struct ExecutorServer {
    events: mpsc::Sender<Event>,
    connections: AtomicU64,
}

#[tonic::async_trait]
impl ExecutorService for ExecutorServer {
    type AttachStream = BoxStream<'static, Result<ExecutorEvent, Status>>;

    async fn attach(&self, request: Request<Streaming<ExecutorCall>>) -> Result<Response<Self::AttachStream>, Status> {
        let connection = ConnectionId(self.connections.fetch_add(1, Ordering::Relaxed));
        let (sender, receiver) = mpsc::channel(BATCHES_MAX);
        let stopping = |_| Status::unavailable("the agent is stopping");
        self.events.send(Event::ExecutorOpened(connection, sender)).await.map_err(stopping)?;
        let is_other_user = request.extensions().get().is_some_and(|PeerUser(user)| *user != users::own());
        tokio::spawn(listen(connection, is_other_user, request.into_inner(), self.events.clone()));
        let events = ReceiverStream::new(receiver).flat_map(|batch| match batch {
            Ok(messages) => stream::iter(messages).map(ExecutorEvent::from).map(Ok).left_stream(),
            Err(status) => stream::iter([Err(status)]).right_stream(),
        });
        Ok(Response::new(events.boxed()))
    }
}

/// Passes on what an executor says.
async fn listen(
    connection: ConnectionId,
    is_other_user: bool,
    mut calls: Streaming<ExecutorCall>,
    events: mpsc::Sender<Event>,
) {
    loop {
        let call = match calls.message().await {
            Ok(Some(call)) => {
                FromExecutor::try_from(call).map_err(|invalid| Status::invalid_argument(invalid.to_string()))
            }
            Err(status) if status.code() == Code::OutOfRange => {
                Err(Status::invalid_argument(format!("{}; send fewer updates per call", status.message())))
            }
            Ok(None) => break,
            Err(status) => {
                debug!(?connection, %status, "an executor's connection broke");
                break;
            }
        };
        match call.and_then(|message| check_user(message, is_other_user)) {
            Ok(message) => {
                let input = Input::FromExecutor { connection, message };
                if events.send(Event::Input(input)).await.is_err() {
                    return;
                }
            }
            Err(status) => {
                // It may hold good updates, too, which must not be lost: the executor must be notified.
                let _ = events.send(Event::ExecutorProtocolError(connection, status)).await;
                return;
            }
        }
    }
    let _ = events.send(Event::Input(Input::ExecutorClosed { connection })).await;
}

/// Built-in executors run as the agent's user. Those that an earlier version started have tokens that others can read.
fn check_user(message: FromExecutor, is_other_user: bool) -> Result<FromExecutor, Status> {
    match &message {
        FromExecutor::Subscribe(subscription) if is_other_user && subscription.executor.is_built_in() => {
            Err(Status::invalid_argument("only the agent's own user may connect as a built-in executor"))
        }
        _ => Ok(message),
    }
}

pub(crate) fn router(events: mpsc::Sender<Event>) -> axum::Router {
    let service = ExecutorServiceServer::new(ExecutorServer { events, connections: AtomicU64::new(1) })
        .max_decoding_message_size(MESSAGE_BYTES_MAX);
    tonic::service::Routes::new(service).prepare().into_axum_router()
}
