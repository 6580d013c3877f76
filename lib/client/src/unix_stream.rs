//! A Unix socket that does not wake its process when the peer reads.
//!
//! Linux reports a Unix socket as writable each time the peer takes a message. tokio's own stream always waits for that
//! event, so every message wakes its sender once more. This one waits for it only while the socket is full.

use std::{
    io::{self, ErrorKind, IoSlice, Write},
    net::Shutdown,
    os::unix::net::UnixStream,
    pin::Pin,
    task::{Context, Poll},
};
use tokio::{
    io::{AsyncWrite, Join},
    net::unix::pipe,
};

/// The reading half. tokio's type for pipes reads any descriptor, and waits for nothing else.
pub type Reader = pipe::Receiver;

/// The writing half.
#[derive(Debug)]
pub struct Writer {
    socket: UnixStream,
    /// Present while the socket is full.
    waiting: Option<pipe::Sender>,
}

pub fn split(stream: tokio::net::UnixStream) -> io::Result<(Reader, Writer)> {
    let socket = stream.into_std()?;
    let reader = Reader::from_owned_fd_unchecked(socket.try_clone()?.into())?;
    Ok((reader, Writer { socket, waiting: None }))
}

pub fn wrap(stream: tokio::net::UnixStream) -> io::Result<Join<Reader, Writer>> {
    split(stream).map(|(reader, writer)| tokio::io::join(reader, writer))
}

impl AsyncWrite for Writer {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut waiting = match self.waiting.take() {
            Some(waiting) => waiting,
            None => match self.socket.write_vectored(parts) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    pipe::Sender::from_owned_fd_unchecked(self.socket.try_clone()?.into())?
                }
                written => return Poll::Ready(written),
            },
        };
        let written = Pin::new(&mut waiting).poll_write_vectored(context, parts);
        self.waiting = written.is_pending().then_some(waiting);
        written
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.socket.shutdown(Shutdown::Write))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn more_than_the_socket_holds_arrives_in_order() {
        let (one, other) = tokio::net::UnixStream::pair().unwrap();
        let mut one = wrap(one).unwrap();
        let mut other = wrap(other).unwrap();
        let sent: Vec<u8> = (0..1_000_000_u32).flat_map(u32::to_le_bytes).collect();
        let mut received = Vec::new();
        let write = async {
            one.write_all(&sent).await?;
            one.shutdown().await
        };
        tokio::try_join!(write, other.read_to_end(&mut received)).unwrap();
        assert!(received == sent);
        assert!(one.writer().waiting.is_none(), "the peer's reads would wake it");
    }

    #[tokio::test]
    async fn a_waiting_write_fails_when_the_peer_is_gone() {
        let (one, other) = tokio::net::UnixStream::pair().unwrap();
        let mut one = wrap(one).unwrap();
        let bytes = vec![0; 4 << 20];
        let (written, ()) = tokio::join!(one.write_all(&bytes), async { drop(other) });
        written.unwrap_err();
    }
}
