//! Where executors connect: `ExecutorService` on the agent's Unix socket, and the same in plain frames on a second one.

use super::{ClusterVariables, task_sandboxes::TaskSandboxes};
use crate::event::Event;
use agent_core::{ConnectionId, Input};
use agent_executor::{framed, host::users};
use futures::{
    Stream, StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use proffer_client::unix_stream;
use proffer_proto::v1::{
    ExecutorCall, ExecutorEvent,
    executor_service_server::{ExecutorService, ExecutorServiceServer},
};
use proffer_server::{
    listen::{Connection, Listener},
    origin_check::OriginCheck,
    serve::{PeerUser, serve},
    shutdown::CancellationToken,
};
use proto_types::executor_messages::FromExecutor;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{net::UnixStream, sync::mpsc};
use tonic::{Code, Request, Response, Status, Streaming};
use tracing::{debug, warn};

/// Batches of messages to an executor that may wait. A slower executor has to reconnect. One batch can hand over all
/// its tasks, whose descriptions are copied only when they are sent.
const BATCHES_MAX: usize = 4096;

/// An executor may report as much at once as it has tasks; but one update must fit into a record of the journal.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// Before the next try when a connection could not be accepted, such as for lack of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

type Events = BoxStream<'static, Result<ExecutorEvent, Status>>;

#[derive(Debug, Clone)]
pub(crate) struct ExecutorServer {
    events: mpsc::Sender<Event>,
    connections: Arc<AtomicU64>,
    variables: ClusterVariables,
}

#[tonic::async_trait]
impl ExecutorService for ExecutorServer {
    type AttachStream = Events;

    async fn attach(&self, request: Request<Streaming<ExecutorCall>>) -> Result<Response<Self::AttachStream>, Status> {
        let is_other_user = request.extensions().get().is_some_and(|PeerUser(user)| *user != users::own());
        self.open(is_other_user, request.into_inner()).await.map(Response::new)
    }
}

impl ExecutorServer {
    pub(crate) fn new(events: mpsc::Sender<Event>, variables: ClusterVariables) -> Self {
        Self { events, connections: Arc::new(AtomicU64::new(1)), variables }
    }

    /// Serves plain frames and gRPC on their listeners.
    pub(crate) fn spawn(self, (framed, grpc): (Listener, Listener), check: OriginCheck, stop: &CancellationToken) {
        tokio::spawn(stop.clone().run_until_cancelled_owned(self.clone().serve_framed(framed)));
        let service = ExecutorServiceServer::new(self).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let router = tonic::service::Routes::new(service).prepare().into_axum_router();
        tokio::spawn(serve(grpc, check, router, stop.clone()));
    }

    async fn serve_framed(self, listener: Listener) {
        loop {
            let opened = match listener.accept().await {
                Ok(Connection::Unix(stream)) => self.open_framed(stream).await,
                Ok(Connection::Tcp(_)) => Ok(()),
                Err(error) => Err(error.into()),
            };
            if let Err(status) = opened {
                warn!("cannot accept an executor's connection: {}", status.message());
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }

    async fn open_framed(&self, stream: UnixStream) -> Result<(), Status> {
        let is_other_user = stream.peer_cred()?.uid() != users::own();
        let (reader, writer) = unix_stream::split(stream)?;
        let calls = stream::try_unfold(framed::Receiver::new(reader, MESSAGE_BYTES_MAX), |mut receiver| async move {
            let call = receiver.message::<ExecutorCall>().await;
            call.map(|call| call.map(|call| (call, receiver)))
        });
        let events = self.open(is_other_user, calls).await?;
        tokio::spawn(framed::send(writer, events));
        Ok(())
    }

    /// Connects an executor to the driver, and returns what it is to receive.
    async fn open(
        &self,
        is_other_user: bool,
        calls: impl Stream<Item = Result<ExecutorCall, Status>> + Send + 'static,
    ) -> Result<Events, Status> {
        let connection = ConnectionId(self.connections.fetch_add(1, Ordering::Relaxed));
        let (sender, receiver) = mpsc::channel(BATCHES_MAX);
        let stopping = |_| Status::unavailable("the agent is stopping");
        self.events.send(Event::ExecutorOpened(connection, sender)).await.map_err(stopping)?;
        tokio::spawn(listen(connection, is_other_user, calls.boxed(), self.events.clone()));
        let sandboxes = TaskSandboxes::new(connection, self.events.clone());
        let batches = stream::unfold((receiver, sandboxes), |(mut receiver, mut sandboxes)| async move {
            let batch = match receiver.recv().await? {
                Ok(messages) => Ok(sandboxes.make(messages).await),
                Err(status) => Err(status),
            };
            Some((batch, (receiver, sandboxes)))
        });
        let events = batches.fuse().flat_map(|batch| match batch {
            Ok(messages) => stream::iter(messages).map(ExecutorEvent::from).map(Ok).left_stream(),
            Err(status) => stream::iter([Err(status)]).right_stream(),
        });
        let variables = self.variables.clone();
        Ok(events.map_ok(move |event| variables.add_to(event)).boxed())
    }
}

/// Passes on what an executor says.
async fn listen(
    connection: ConnectionId,
    is_other_user: bool,
    mut calls: BoxStream<'static, Result<ExecutorCall, Status>>,
    events: mpsc::Sender<Event>,
) {
    loop {
        let call = match calls.next().await.transpose() {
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
