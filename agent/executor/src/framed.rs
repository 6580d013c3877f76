//! The messages of `ExecutorService` without HTTP/2, which costs a short task more than its messages do.
//!
//! The agent listens for this on a second socket, and the built-in executor uses it if it is there. Both may be of
//! different versions. A frame is one byte for its kind, four for its length (lowest first), and its body.

use futures::{FutureExt, Stream, StreamExt};
use proffer_client::unix_stream::{Reader, Writer};
use prost::Message;
use std::{
    path::{Path, PathBuf},
    pin::{Pin, pin},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, MissedTickBehavior, Sleep, interval, sleep},
};
use tonic::{Code, Status};

const HEAD_BYTES: usize = 5;

/// Any kind other than these two is a gRPC status code. Its body is the status's text, and it ends the conversation.
const MESSAGE: u8 = 0;
const HEARTBEAT: u8 = u8::MAX;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// After so long without a frame, the peer counts as hung.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// The usual size of the buffers. Messages are gathered for one write up to this size.
const BUFFER_BYTES: usize = 64 * 1024;

/// The socket beside the agent's gRPC socket. Its path is no longer, so it fits into an address too.
#[must_use]
pub fn socket_beside(socket: &Path) -> PathBuf {
    socket.with_extension("raw")
}

#[derive(Debug)]
pub struct Receiver {
    reader: Reader,
    bytes: Vec<u8>,
    /// Where the next frame begins.
    start: usize,
    message_bytes_max: usize,
    silence_max: Duration,
    silence: Pin<Box<Sleep>>,
}

impl Receiver {
    #[must_use]
    pub fn new(reader: Reader, message_bytes_max: usize) -> Self {
        Self {
            reader,
            bytes: Vec::new(),
            start: 0,
            message_bytes_max,
            silence_max: SILENCE_MAX,
            silence: Box::pin(sleep(SILENCE_MAX)),
        }
    }

    /// The next message, or none at the end. The errors are those that gRPC would give.
    pub async fn message<M: Message + Default>(&mut self) -> Result<Option<M>, Status> {
        loop {
            while let Some((&[kind, length @ ..], rest)) = self.bytes[self.start..].split_first_chunk::<HEAD_BYTES>() {
                let length = u32::from_le_bytes(length) as usize;
                let limit = self.message_bytes_max;
                if length > limit {
                    return Err(Status::out_of_range(format!(
                        "a message has {length} bytes, but the limit is {limit}"
                    )));
                }
                let Some(body) = rest.get(..length) else { break };
                self.start += HEAD_BYTES + length;
                match kind {
                    MESSAGE => return M::decode(body).map(Some).map_err(|error| Status::internal(error.to_string())),
                    HEARTBEAT => {}
                    code => return Err(Status::new(Code::from_i32(code.into()), String::from_utf8_lossy(body))),
                }
            }
            if self.read().await? == 0 {
                return Ok(None);
            }
        }
    }

    async fn read(&mut self) -> Result<usize, Status> {
        self.bytes.drain(..std::mem::take(&mut self.start));
        if self.bytes.is_empty() {
            self.bytes.shrink_to(BUFFER_BYTES);
        }
        self.bytes.reserve(BUFFER_BYTES);
        self.silence.as_mut().reset(Instant::now() + self.silence_max);
        tokio::select! {
            biased;
            read = self.reader.read_buf(&mut self.bytes) => read.map_err(|error| Status::unavailable(error.to_string())),
            () = &mut self.silence => Err(Status::unavailable("the peer sends no heartbeats")),
        }
    }
}

/// Sends messages until they end, one is an error, or the peer is gone.
pub async fn send<M: Message>(mut writer: Writer, messages: impl Stream<Item = Result<M, Status>>) {
    let mut messages = pin!(messages);
    let mut heartbeat = interval(HEARTBEAT_INTERVAL);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut bytes = Vec::new();
    let mut is_open = true;
    while is_open {
        tokio::select! {
            biased;
            next = messages.next() => is_open = append(next, &mut bytes),
            _ = heartbeat.tick() => append_head(HEARTBEAT, 0, &mut bytes),
        }
        while is_open
            && bytes.len() < BUFFER_BYTES
            && let Some(next) = messages.next().now_or_never()
        {
            is_open = append(next, &mut bytes);
        }
        if writer.write_all(&bytes).await.is_err() {
            return;
        }
        bytes.clear();
        bytes.shrink_to(2 * BUFFER_BYTES);
    }
    let _ = writer.shutdown().await;
}

/// Returns whether more may follow.
fn append<M: Message>(next: Option<Result<M, Status>>, bytes: &mut Vec<u8>) -> bool {
    match next {
        Some(Ok(message)) => {
            append_head(MESSAGE, message.encoded_len(), bytes);
            message.encode_raw(bytes);
            return true;
        }
        Some(Err(status)) => {
            append_head(status.code() as u8, status.message().len(), bytes);
            bytes.extend_from_slice(status.message().as_bytes());
        }
        None => {}
    }
    false
}

fn append_head(kind: u8, length: usize, bytes: &mut Vec<u8>) {
    bytes.push(kind);
    bytes.extend_from_slice(&u32::try_from(length).unwrap_or(u32::MAX).to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use proffer_client::unix_stream::split;
    use tokio::net::UnixStream;

    const LIMIT: usize = 1 << 20;

    fn connection() -> (Writer, Receiver) {
        let (one, other) = UnixStream::pair().unwrap();
        (split(one).unwrap().1, Receiver::new(split(other).unwrap().0, LIMIT))
    }

    fn receiving(messages: Vec<Result<String, Status>>) -> Receiver {
        let (writer, receiver) = connection();
        tokio::spawn(send(writer, stream::iter(messages)));
        receiver
    }

    #[tokio::test]
    async fn messages_of_any_size_arrive_in_order() {
        let texts = [1, 0, 900_000, 2, BUFFER_BYTES, 3].map(|length| "x".repeat(length));
        let mut receiver = receiving(texts.iter().cloned().map(Ok).collect());
        for text in texts {
            assert!(receiver.message::<String>().await.unwrap() == Some(text));
        }
        assert_eq!(receiver.message::<String>().await.unwrap(), None);
    }

    #[tokio::test]
    async fn a_status_ends_the_conversation() {
        let mut receiver = receiving(vec![Err(Status::failed_precondition("superseded")), Ok("late".to_owned())]);
        let status = receiver.message::<String>().await.unwrap_err();
        assert_eq!((status.code(), status.message()), (Code::FailedPrecondition, "superseded"));
        assert_eq!(receiver.message::<String>().await.unwrap(), None);
    }

    #[tokio::test]
    async fn a_message_above_the_limit_is_refused() {
        let mut receiver = receiving(vec![Ok("x".repeat(LIMIT))]);
        assert_eq!(receiver.message::<String>().await.unwrap_err().code(), Code::OutOfRange);
    }

    #[tokio::test]
    async fn a_silent_peer_counts_as_hung() {
        let (_writer, mut receiver) = connection();
        receiver.silence_max = Duration::ZERO;
        assert_eq!(receiver.message::<String>().await.unwrap_err().code(), Code::Unavailable);
    }

    #[tokio::test]
    async fn an_idle_peer_sends_heartbeats_that_are_no_messages() {
        let (writer, mut receiver) = connection();
        let sending = tokio::spawn(send(writer, stream::pending::<Result<String, Status>>()));
        assert_eq!(receiver.read().await.unwrap(), HEAD_BYTES);
        sending.abort();
        assert_eq!(receiver.message::<String>().await.unwrap(), None);
    }
}
