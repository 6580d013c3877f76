//! One stream of a tunnel: bytes in both directions, each of which can end by itself.

use axum::http::StatusCode;
use bytes::{Buf, Bytes, BytesMut};
use h2::{Reason, RecvStream, SendStream, client::ResponseFuture};
use std::{
    future::poll_fn,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};

/// A relay's buffer grows between these sizes while data flows, because most streams are silent.
const BUFFER_BYTES_MIN: usize = 4 << 10;
const BUFFER_BYTES_MAX: usize = 256 << 10;

/// Dropping it cancels the stream at the other end.
#[derive(Debug)]
pub(crate) struct Stream {
    reader: Reader,
    writer: SendStream<Bytes>,
}

#[derive(Debug)]
struct Reader {
    source: Source,
    unread: Bytes,
}

#[derive(Debug)]
enum Source {
    /// The front writes before the node executor has answered, which saves a round trip.
    Opening(ResponseFuture),
    Open(RecvStream),
    Refused,
}

impl Stream {
    pub(crate) const fn opening(response: ResponseFuture, writer: SendStream<Bytes>) -> Self {
        Self { reader: Reader { source: Source::Opening(response), unread: Bytes::new() }, writer }
    }

    pub(crate) const fn accepted(reader: RecvStream, writer: SendStream<Bytes>) -> Self {
        Self { reader: Reader { source: Source::Open(reader), unread: Bytes::new() }, writer }
    }

    /// Puts back bytes that were read too early.
    pub(crate) fn unread(&mut self, bytes: &[u8]) {
        self.reader.unread = [bytes, &self.reader.unread].concat().into();
    }

    /// Waits until the other end has dropped the stream, or the tunnel has ended.
    pub(crate) async fn cancelled(&mut self) {
        let _ = poll_fn(|context| self.writer.poll_reset(context)).await;
    }

    /// Copies both directions until both have ended, or the stream is cancelled.
    pub(crate) async fn relay(self, socket: impl AsyncRead + AsyncWrite) {
        let (mut from, mut to) = tokio::io::split(socket);
        let Self { mut reader, mut writer } = self;
        let inward = async {
            while let Some(mut bytes) = poll_fn(|context| reader.poll_next(context)).await? {
                // A socket that takes no more may still have its last words to say.
                if to.write_all_buf(&mut bytes).await.is_err() || to.flush().await.is_err() {
                    return Ok(());
                }
            }
            let _ = to.shutdown().await;
            Ok(())
        };
        if let Err(error) = tokio::try_join!(inward, send_all(&mut from, &mut writer)) {
            tracing::debug!(%error, "a stream was cancelled");
        }
    }
}

async fn send_all(from: &mut (impl AsyncRead + Unpin), writer: &mut SendStream<Bytes>) -> io::Result<()> {
    let mut size = BUFFER_BYTES_MIN;
    loop {
        let mut buffer = BytesMut::with_capacity(size);
        let count = tokio::select! {
            read = from.read_buf(&mut buffer) => read.unwrap_or(0),
            reset = poll_fn(|context| writer.poll_reset(context)) => return after_reset(reset),
        };
        if count == 0 {
            // The reading direction reports a stream that is gone.
            let _ = writer.send_data(Bytes::new(), true);
            return Ok(());
        }
        size = (2 * count).clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX);
        let mut bytes = buffer.freeze();
        while !bytes.is_empty() {
            match poll_fn(|context| poll_room(writer, context, bytes.len())).await {
                Some(room) if writer.send_data(bytes.split_to(room), false).is_ok() => {}
                _ => return after_reset(poll_fn(|context| writer.poll_reset(context)).await),
            }
        }
    }
}

/// A peer that has sent everything and reads no more resets without an error. What it sent still has to be delivered.
fn after_reset(reset: Result<Reason, h2::Error>) -> io::Result<()> {
    match reset {
        Ok(Reason::NO_ERROR) => Ok(()),
        Ok(reason) => Err(io::Error::other(h2::Error::from(reason))),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// How many of the wanted bytes may be sent. None: the stream takes no more.
fn poll_room(writer: &mut SendStream<Bytes>, context: &mut Context<'_>, wanted: usize) -> Poll<Option<usize>> {
    writer.reserve_capacity(wanted);
    while writer.capacity() == 0 {
        if !matches!(ready!(writer.poll_capacity(context)), Some(Ok(_))) {
            return Poll::Ready(None);
        }
    }
    Poll::Ready(Some(writer.capacity().min(wanted)))
}

impl Reader {
    /// The next bytes. None: the peer has sent everything.
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        while self.unread.is_empty() {
            match &mut self.source {
                Source::Opening(response) => {
                    let response = ready!(Pin::new(response).poll(context)).map_err(io::Error::other)?;
                    let is_open = response.status() == StatusCode::OK;
                    self.source = if is_open { Source::Open(response.into_body()) } else { Source::Refused };
                }
                Source::Refused => return Poll::Ready(Err(io::ErrorKind::ConnectionRefused.into())),
                Source::Open(body) => match ready!(body.poll_data(context)) {
                    Some(Ok(bytes)) => {
                        let _ = body.flow_control().release_capacity(bytes.len());
                        self.unread = bytes;
                    }
                    Some(Err(error)) if !error.is_reset() || error.reason() != Some(Reason::NO_ERROR) => {
                        return Poll::Ready(Err(io::Error::other(error)));
                    }
                    Some(Err(_)) | None => return Poll::Ready(Ok(None)),
                },
            }
        }
        Poll::Ready(Ok(Some(std::mem::take(&mut self.unread))))
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if let Some(mut bytes) = ready!(self.reader.poll_next(context))? {
            let count = bytes.len().min(buffer.remaining());
            buffer.put_slice(&bytes[..count]);
            bytes.advance(count);
            self.reader.unread = bytes;
        }
        Poll::Ready(Ok(()))
    }
}

/// Writes to a stream that is gone are dropped. Reading then gives the peer's last answer, or the cause.
impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if bytes.is_empty() {
            return Poll::Ready(Ok(0));
        }
        let Some(room) = ready!(poll_room(&mut self.writer, context, bytes.len())) else {
            return Poll::Ready(Ok(bytes.len()));
        };
        let _ = self.writer.send_data(Bytes::copy_from_slice(&bytes[..room]), false);
        Poll::Ready(Ok(room))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        let _ = self.writer.send_data(Bytes::new(), true);
        Poll::Ready(Ok(()))
    }
}
