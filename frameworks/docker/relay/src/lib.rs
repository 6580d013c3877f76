//! Relays a connection of a Docker client, and tells the client if a container's output is cut off.
//!
//! Clients take the end of an attached stream for the end of the output, even in the middle of a frame. So only whole
//! frames are passed on, and a cut adds the frame by which engines report an error.

pub mod runs;

use bytes::BytesMut;
use std::io;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, sink, split};

const BUFFER_BYTES: usize = 64 << 10;
const HEADER_BYTES: usize = 8;
const STDERR_FRAME: u8 = 2;
/// The kinds of frames before it are standard output and standard error.
const ERROR_FRAME: u8 = 3;
const CUT: &str = "the connection to the container was lost, so its output is incomplete";

/// What the server sends next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// Frames, unless the bytes show otherwise.
    Frames,
    /// Anything else, such as the output of a terminal.
    Bytes,
}

/// Copies both directions. The end of one, such as that of standard input, leaves the other open. `on_complete` is
/// called if the server's output has ended properly, before the client sees that end. Otherwise `cause` is awaited.
pub async fn relay(
    client: impl AsyncRead + AsyncWrite,
    server: impl AsyncRead + AsyncWrite,
    mut expected: Expected,
    on_complete: impl FnOnce(),
    cause: impl Future<Output = Option<String>>,
) -> io::Result<()> {
    let (mut from_client, mut to_client) = split(client);
    let (mut from_server, mut to_server) = split(server);
    let input = async {
        let _ = copy(&mut from_client, &mut to_server, &mut Expected::Bytes).await;
        let _ = to_server.shutdown().await;
        // A server that takes no more input may still have output, which closing the connection now would lose.
        let _ = tokio::io::copy(&mut from_client, &mut sink()).await;
        Ok(())
    };
    let output = async {
        match copy(&mut from_server, &mut to_client, &mut expected).await {
            Ok(()) => on_complete(),
            Err(error) => {
                let message = cause.await.map_or_else(|| CUT.to_owned(), |cause| format!("{CUT}: {cause}"));
                if expected == Expected::Bytes {
                    return Err(error);
                }
                to_client.write_all(&frame(ERROR_FRAME, message.as_bytes())).await?;
            }
        }
        to_client.shutdown().await
    };
    tokio::try_join!(input, output).map(drop)
}

async fn copy(
    from: &mut (impl AsyncRead + Unpin),
    to: &mut (impl AsyncWrite + Unpin),
    expected: &mut Expected,
) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(BUFFER_BYTES);
        if from.read_buf(&mut buffer).await? == 0 {
            return if buffer.is_empty() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) };
        }
        let mut whole = 0;
        while let Some(length) = expected.take(&buffer[whole..]) {
            whole += length;
        }
        to.write_all(&buffer.split_to(whole)).await?;
        to.flush().await?;
    }
}

impl Expected {
    /// The length of the frame at the start of these bytes. None: it is incomplete.
    fn take(&mut self, bytes: &[u8]) -> Option<usize> {
        let (kind, rest) = bytes.split_first()?;
        match self {
            // The fourth zero belongs to the length, and so limits the buffer to 16 MiB.
            Self::Frames if (1..=ERROR_FRAME).contains(kind) && rest.iter().take(4).all(|byte| *byte == 0) => {
                let length = HEADER_BYTES + u32::from_be_bytes(*bytes.get(4..)?.first_chunk()?) as usize;
                (length <= bytes.len()).then_some(length)
            }
            _ => {
                *self = Self::Bytes;
                Some(bytes.len())
            }
        }
    }
}

/// The frame that makes a client print this text on its standard error.
#[must_use]
pub fn error_output(text: &str) -> Vec<u8> {
    frame(STDERR_FRAME, text.as_bytes())
}

fn frame(kind: u8, content: &[u8]) -> Vec<u8> {
    [&[kind, 0, 0, 0][..], &(content.len() as u32).to_be_bytes(), content].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::stream;
    use tokio::io::{empty, join};
    use tokio_util::io::StreamReader;

    /// What the client gets of bytes that arrive one by one, and whether that counts as complete.
    async fn relayed(sent: &[u8], is_reset: bool) -> (Vec<u8>, bool) {
        let end = is_reset.then(|| Err(io::Error::from(io::ErrorKind::ConnectionReset)));
        let server = StreamReader::new(stream::iter(sent.chunks(1).map(Ok).chain(end)));
        let mut received = Vec::new();
        let mut is_complete = false;
        let client = join(empty(), &mut received);
        let cause = async { Some("why".to_owned()) };
        let _ = relay(client, join(server, sink()), Expected::Frames, || is_complete = true, cause).await;
        (received, is_complete)
    }

    #[tokio::test]
    async fn a_cut_at_any_byte_ends_with_an_error_frame() {
        let first = frame(1, b"one");
        let all = [first.clone(), frame(2, b"two")].concat();
        assert_eq!(relayed(&all, false).await, (all.clone(), true));
        let cut = ([first.clone(), frame(ERROR_FRAME, format!("{CUT}: why").as_bytes())].concat(), false);
        for length in first.len()..all.len() {
            assert_eq!(relayed(&all[..length], true).await, cut);
            assert!(length == first.len() || relayed(&all[..length], false).await == cut);
        }
    }

    #[tokio::test]
    async fn terminals_pass_unchanged() {
        for sent in [b"\x01$ ".to_vec(), b"$ \x01".to_vec()] {
            assert_eq!(relayed(&sent, true).await, (sent.clone(), false));
        }
    }
}
