//! The connection to the agent. It is retried without limit, because agents restart.

use super::agent_messages;
use crate::{event::Event, framed, options::Options};
use futures::StreamExt;
use proffer_client::unix_stream;
use proffer_proto::v1::{ExecutorCall, ExecutorEvent, executor_service_client::ExecutorServiceClient};
use proto_types::retry::Backoff;
use std::{os::unix::fs::MetadataExt, path::PathBuf, time::Duration};
use tokio::{net::UnixStream, sync::mpsc};
use tokio_stream::wrappers::ReceiverStream;

/// Messages that may wait for the agent. Fuller, and the connection is given up: everything is sent again.
const CALLS_MAX: usize = 1024;

/// The largest message that is heard: an agent may hand over many tasks at once. Smaller, and a message that is refused is
/// sent again and refused for ever.
const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Between attempts to connect. An agent that restarts is back within a second.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(2));

/// Connects to the agent and passes on what it says, until the driver is gone.
pub(crate) async fn run(options: Options, events: mpsc::Sender<Event>) {
    let mut backoff = BACKOFF;
    while !events.is_closed() {
        match run_session(options.socket.clone(), &events).await {
            Ok(()) => backoff.reset(),
            Err(error) if is_superseded(&error) => {
                tracing::warn!("a newer process of this executor has taken over its tasks");
                let _ = events.send(Event::Superseded).await;
                return;
            }
            Err(error) if is_rejected(&error) => {
                tracing::error!(%error, "a message between agent and executor was rejected")
            }
            Err(error) => tracing::debug!(error = %proffer_client::exit::chain(&*error), "the agent is disconnected"),
        }
        if events.send(Event::Disconnected).await.is_err() {
            return;
        }
        if is_removed() {
            tracing::warn!("the agent's directory was removed, so no agent will take these tasks back");
            let _ = events.send(Event::Abandoned).await;
            return;
        }
        tokio::time::sleep(backoff.next_pause()).await;
    }
}

/// Whether the executor's directory was removed: an agent that is only away, or moved, leaves it.
fn is_removed() -> bool {
    std::fs::metadata(".").is_ok_and(|directory| directory.nlink() == 0)
}

type LinkError = Box<dyn std::error::Error + Send + Sync>;

/// Whether the agent says that a newer start of this executor has taken its tasks over.
fn is_superseded(error: &LinkError) -> bool {
    let status = error.downcast_ref::<tonic::Status>();
    status.is_some_and(|status| status.code() == tonic::Code::FailedPrecondition)
}

/// Whether a message was malformed or too large.
fn is_rejected(error: &LinkError) -> bool {
    let status = error.downcast_ref::<tonic::Status>();
    status.is_some_and(|status| matches!(status.code(), tonic::Code::InvalidArgument | tonic::Code::OutOfRange))
}

async fn run_session(socket: PathBuf, events: &mpsc::Sender<Event>) -> Result<(), LinkError> {
    match UnixStream::connect(framed::socket_beside(&socket)).await {
        Ok(stream) => run_framed(stream, events).await,
        // Agents before version 0.3 speak only gRPC.
        Err(_) => Box::pin(run_grpc(socket, events)).await,
    }
}

async fn run_framed(stream: UnixStream, events: &mpsc::Sender<Event>) -> Result<(), LinkError> {
    let (reader, writer) = unix_stream::split(stream)?;
    // A task of its own, which the set ends with the session.
    let mut sending = tokio::task::JoinSet::new();
    let outgoing = connected(events).await?;
    sending.spawn(framed::send(writer, outgoing.map(Ok)));
    let mut incoming = framed::Receiver::new(reader, MESSAGE_BYTES_MAX);
    while let Some(message) = incoming.message().await? {
        pass_on(message, events).await?;
    }
    Ok(())
}

async fn run_grpc(socket: PathBuf, events: &mpsc::Sender<Event>) -> Result<(), LinkError> {
    let channel = proffer_client::channel::unix(socket).await?;
    let outgoing = connected(events).await?;
    let mut client = ExecutorServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let mut incoming = client.attach(outgoing).await?.into_inner();
    while let Some(message) = incoming.message().await? {
        pass_on(message, events).await?;
    }
    Ok(())
}

/// Returns the driver's calls. It says first who this is: the agent answers only then.
async fn connected(events: &mpsc::Sender<Event>) -> Result<ReceiverStream<ExecutorCall>, LinkError> {
    let (calls, outgoing) = mpsc::channel(CALLS_MAX);
    events.send(Event::Connected(calls)).await?;
    Ok(ReceiverStream::new(outgoing))
}

async fn pass_on(message: ExecutorEvent, events: &mpsc::Sender<Event>) -> Result<(), LinkError> {
    for event in agent_messages::events(message)? {
        events.send(event).await?;
    }
    Ok(())
}
