//! Passes bytes between the master's stream and the process of a session.
//!
//! The stream is always read, also while the process takes no input, because its end must be noticed at once. So callers
//! may only send a limited amount ahead, and are told how much was taken.

use super::SessionError;
use agent_executor::exec::{CHUNK_BYTES, ExecSession, INPUT_BYTES_AHEAD, Outputs, Window};
use futures::StreamExt;
use proffer_proto::v1::{AgentData, ExecOutput, MasterData, agent_data::Data, exec_input::Input, exec_output::Output};
use std::pin::Pin;
use tokio::{
    io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, DuplexStream},
    sync::{Semaphore, mpsc},
};
use tonic::Streaming;

/// Ctrl-D, which ends the input of a terminal.
const END_OF_INPUT: u8 = 4;

/// Runs until the process's last output is sent, or the caller is gone.
pub(super) async fn relay(
    session: ExecSession,
    from: &mut Streaming<MasterData>,
    to: &mpsc::Sender<AgentData>,
) -> Result<(), SessionError> {
    let ExecSession { input, outputs, window } = session;
    let (queue, queued) = tokio::io::duplex(INPUT_BYTES_AHEAD);
    let room = Semaphore::new(INPUT_BYTES_AHEAD);
    let feeding = async {
        feed(queued, input, window.is_some(), &room, to).await;
        std::future::pending().await
    };
    tokio::select! {
        ended = listen(from, queue, &room, window.as_ref()) => ended,
        ended = forward(outputs, to) => ended,
        never = feeding => never,
    }
}

async fn listen(
    from: &mut Streaming<MasterData>,
    mut queue: DuplexStream,
    room: &Semaphore,
    window: Option<&Window>,
) -> Result<(), SessionError> {
    while let Ok(Some(message)) = from.message().await {
        match (message.input.and_then(|input| input.input), window) {
            (Some(Input::Data(bytes)), _) => {
                let taken = u32::try_from(bytes.len()).ok().and_then(|count| room.try_acquire_many(count).ok());
                taken.ok_or(SessionError::TooMuchInput)?.forget();
                queue.write_all(&bytes).await.map_err(|_| SessionError::InputAfterEnd)?;
            }
            (Some(Input::EndOfInput(_)), _) => drop(queue.shutdown().await),
            (Some(Input::Resize(size)), Some(window)) => window.resize(size).await,
            (Some(Input::Resize(_) | Input::Start(_) | Input::Volume(_)) | None, _) => {}
        }
    }
    Ok(())
}

async fn feed(
    mut queued: DuplexStream,
    mut input: Pin<Box<dyn AsyncWrite + Send>>,
    is_terminal: bool,
    room: &Semaphore,
    to: &mpsc::Sender<AgentData>,
) {
    let mut bytes = vec![0; CHUNK_BYTES];
    while let Ok(count @ 1..) = queued.read(&mut bytes).await {
        if input.write_all(&bytes[..count]).await.is_err() {
            // The process has closed its input. Without confirmations the caller stops sending.
            return std::future::pending().await;
        }
        room.add_permits(count);
        send(to, Output::InputTaken(count as u32)).await;
    }
    let _ = if is_terminal { input.write_all(&[END_OF_INPUT]).await } else { input.shutdown().await };
}

async fn forward(mut outputs: Outputs, to: &mpsc::Sender<AgentData>) -> Result<(), SessionError> {
    while let Some(output) = outputs.next().await {
        send(to, output?).await;
    }
    Ok(())
}

/// If the stream has broken, its other direction shows that too.
async fn send(to: &mpsc::Sender<AgentData>, output: Output) {
    let _ = to.send(AgentData { data: Some(Data::Output(ExecOutput { output: Some(output) })) }).await;
}
