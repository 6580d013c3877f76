//! Lets every gRPC client use a Unix socket.
//!
//! Clients based on gRPC's C core (Python, Ruby, PHP, C++) and some others name the socket's path as the server that they
//! ask for. That is no valid host name, and the HTTP/2 library refuses such requests before anybody sees them. On a Unix
//! socket the name means nothing, so [`AuthorityRewriter`] replaces it in the bytes that arrive. For that it has to read all header
//! blocks and write them anew, because later ones refer to earlier ones.

use axum::http::uri;
use bytes::{Buf, BufMut, BytesMut};
use loona_hpack::{Decoder, Encoder};
use std::{
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The first bytes of every HTTP/2 client.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Length, type, flags and stream of a frame.
const FRAME_HEADER_BYTES: usize = 9;

/// The largest frame that a server accepts unless it says otherwise, and ours doesn't.
const FRAME_BYTES_MAX: usize = 16_384;

/// The largest header block. The server accepts 16 KiB of headers.
const BLOCK_BYTES_MAX: usize = 4 * FRAME_BYTES_MAX;

/// The largest table of earlier headers that a client may refer to: HTTP/2's default, which the server doesn't change.
const TABLE_BYTES_MAX: usize = 4096;

/// Bytes that are read at once.
const READ_BYTES: usize = 16_384;

const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_STREAM: u8 = 0x1;
const END_HEADERS: u8 = 0x4;
const PADDED: u8 = 0x8;
const PRIORITY: u8 = 0x20;

/// A connection whose requests all name a valid server.
pub(crate) struct AuthorityRewriter<S> {
    stream: S,
    /// Bytes from the stream that are not looked at yet.
    arrived: BytesMut,
    /// Bytes for the reader.
    ready: BytesMut,
    rewriter: HeaderRewriter,
}

impl<S> AuthorityRewriter<S> {
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, arrived: BytesMut::new(), ready: BytesMut::new(), rewriter: HeaderRewriter::default() }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for AuthorityRewriter<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        while this.ready.is_empty() {
            let start = this.arrived.len();
            this.arrived.resize(start + READ_BYTES, 0);
            let mut read = ReadBuf::new(&mut this.arrived[start..]);
            let polled = Pin::new(&mut this.stream).poll_read(context, &mut read);
            let count = read.filled().len();
            this.arrived.truncate(start + count);
            ready!(polled)?;
            if count == 0 {
                // An incomplete frame is passed on unchanged, and the server reports the error.
                this.ready = this.arrived.split();
                break;
            }
            this.rewriter.take(&mut this.arrived, &mut this.ready)?;
        }
        let count = into.remaining().min(this.ready.len());
        into.put_slice(&this.ready[..count]);
        this.ready.advance(count);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for AuthorityRewriter<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

/// How far the incoming bytes are understood.
#[derive(Default)]
enum Position {
    /// Before the preface.
    #[default]
    Start,
    /// So many bytes belong to a frame that is passed on as it is. 0: before a frame.
    Frame(usize),
    /// Behind a part of a header block.
    Block(Block),
    /// It isn't HTTP/2.
    Other,
}

/// A header block that has begun.
struct Block {
    stream: u32,
    end_stream: u8,
    bytes: BytesMut,
}

struct HeaderRewriter {
    position: Position,
    decoder: Decoder<'static>,
    encoder: Encoder<'static>,
}

impl Default for HeaderRewriter {
    fn default() -> Self {
        let mut decoder = Decoder::new();
        decoder.set_max_allowed_table_size(TABLE_BYTES_MAX);
        Self { position: Position::default(), decoder, encoder: Encoder::new() }
    }
}

impl HeaderRewriter {
    /// Moves whatever is complete from `arrived` to `ready`.
    fn take(&mut self, arrived: &mut BytesMut, ready: &mut BytesMut) -> io::Result<()> {
        loop {
            match &mut self.position {
                Position::Other => {
                    ready.unsplit(arrived.split());
                    return Ok(());
                }
                Position::Start => {
                    let known = arrived.len().min(PREFACE.len());
                    if arrived[..known] != PREFACE[..known] {
                        self.position = Position::Other;
                    } else if known < PREFACE.len() {
                        return Ok(());
                    } else {
                        ready.unsplit(arrived.split_to(known));
                        self.position = Position::Frame(0);
                    }
                }
                Position::Frame(rest) if *rest > 0 => {
                    let count = arrived.len().min(*rest);
                    ready.unsplit(arrived.split_to(count));
                    *rest -= count;
                    if *rest > 0 {
                        return Ok(());
                    }
                }
                Position::Frame(_) | Position::Block(_) => {
                    if !self.frame(arrived, ready)? {
                        return Ok(());
                    }
                }
            }
        }
    }

    /// Begins the next frame; false if not enough of it has arrived.
    fn frame(&mut self, arrived: &mut BytesMut, ready: &mut BytesMut) -> io::Result<bool> {
        if arrived.len() < FRAME_HEADER_BYTES {
            return Ok(false);
        }
        let length = usize::from(arrived[0]) << 16 | usize::from(arrived[1]) << 8 | usize::from(arrived[2]);
        let kind = arrived[3];
        let flags = arrived[4];
        let begun = match std::mem::replace(&mut self.position, Position::Frame(0)) {
            Position::Block(block) => Some(block),
            _ => None,
        };
        let expected = if begun.is_some() { CONTINUATION } else { HEADERS };
        if kind != expected {
            // The server refuses a block that is interrupted.
            self.position = Position::Frame(FRAME_HEADER_BYTES + length);
            return Ok(true);
        }
        if length > FRAME_BYTES_MAX {
            return Err(invalid("a header frame is too large"));
        }
        if arrived.len() < FRAME_HEADER_BYTES + length {
            self.position = begun.map_or(Position::Frame(0), Position::Block);
            return Ok(false);
        }
        let mut frame = arrived.split_to(FRAME_HEADER_BYTES + length);
        let stream = (&frame[5..]).get_u32();
        frame.advance(FRAME_HEADER_BYTES);
        let mut block = match begun {
            Some(block) => block,
            None => {
                strip(&mut frame, flags)?;
                Block { stream, end_stream: flags & END_STREAM, bytes: BytesMut::new() }
            }
        };
        block.bytes.unsplit(frame);
        if block.bytes.len() > BLOCK_BYTES_MAX {
            return Err(invalid("the headers are too large"));
        }
        if flags & END_HEADERS == 0 {
            self.position = Position::Block(block);
        } else {
            self.rewrite(&block, ready)?;
        }
        Ok(true)
    }

    fn rewrite(&mut self, block: &Block, ready: &mut BytesMut) -> io::Result<()> {
        let mut headers = Vec::new();
        let mut size = 0;
        let decoded = self.decoder.decode_with_cb(&block.bytes, |name, value| {
            // One byte may stand for a long header that was sent before.
            size += name.len() + value.len();
            if size <= BLOCK_BYTES_MAX {
                headers.push((name.into_owned(), value.into_owned()));
            }
        });
        decoded.map_err(|error| invalid(&format!("{error:?}")))?;
        if size > BLOCK_BYTES_MAX {
            return Err(invalid("the headers are too large"));
        }
        let renamed = headers.iter().map(|(name, value)| {
            let is_wrong = name == b":authority" && uri::Authority::try_from(value.as_slice()).is_err();
            (name.as_slice(), if is_wrong { b"localhost" } else { value.as_slice() })
        });
        let encoded = self.encoder.encode(renamed);
        // A block without headers is a frame too: it may end the stream.
        let last = encoded.len().saturating_sub(1) / FRAME_BYTES_MAX;
        for number in 0..=last {
            let part = &encoded[number * FRAME_BYTES_MAX..encoded.len().min((number + 1) * FRAME_BYTES_MAX)];
            let (kind, end_stream) = if number == 0 { (HEADERS, block.end_stream) } else { (CONTINUATION, 0) };
            ready.put_uint(part.len() as u64, 3);
            ready.put_u8(kind);
            ready.put_u8(end_stream | if number == last { END_HEADERS } else { 0 });
            ready.put_u32(block.stream);
            ready.put_slice(part);
        }
        Ok(())
    }
}

/// Removes the padding and the priority, which servers ignore.
fn strip(frame: &mut BytesMut, flags: u8) -> io::Result<()> {
    let mut padding = 0;
    if flags & PADDED != 0 {
        padding = usize::from(frame.first().copied().ok_or_else(|| invalid("a frame without its padding"))?);
        frame.advance(1);
    }
    let priority = if flags & PRIORITY != 0 { 5 } else { 0 };
    if frame.len() < priority + padding {
        return Err(invalid("a frame is shorter than its padding"));
    }
    frame.advance(priority);
    frame.truncate(frame.len() - padding);
    Ok(())
}

fn invalid(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
        let mut frame = Vec::new();
        frame.put_uint(payload.len() as u64, 3);
        frame.extend([kind, flags]);
        frame.put_u32(stream);
        frame.extend(payload);
        frame
    }

    /// Sends the bytes in pieces of this size, and returns the result.
    async fn renamed(bytes: &[u8], piece: usize) -> io::Result<Vec<u8>> {
        let (mut client, server) = tokio::io::duplex(piece);
        let bytes = bytes.to_vec();
        let sent = tokio::spawn(async move { client.write_all(&bytes).await });
        let mut read = Vec::new();
        let result = AuthorityRewriter::new(server).read_to_end(&mut read).await;
        let _ = sent.await.unwrap();
        result.map(|_| read)
    }

    #[tokio::test]
    async fn paths_become_localhost_and_everything_else_stays() {
        let mut encoder = Encoder::new();
        let path: (&[u8], &[u8]) = (b":path", b"/a");
        let headers =
            |authority: &'static [u8]| [(b":authority".as_slice(), authority), path, (b"x-long", &[b'a'; 200])];
        let first = encoder.encode(headers(b"%2Ftmp%2Fsocket"));
        // The second block refers to the first.
        let second = encoder.encode(headers(b"m1:5050"));
        let padded = [&[3, 0, 0, 0, 0, 9], &first[..10]].concat();
        let sent = [
            PREFACE.to_vec(),
            frame(4, 0, 0, &[]),
            frame(HEADERS, PADDED | PRIORITY, 1, &[padded, vec![0; 3]].concat()),
            frame(CONTINUATION, END_HEADERS, 1, &first[10..]),
            frame(0, END_STREAM, 1, &[7; 3000]),
            frame(HEADERS, END_HEADERS | END_STREAM, 3, &second),
        ]
        .concat();
        for piece in [1, 7, 100_000] {
            let mut read = BytesMut::from(renamed(&sent, piece).await.unwrap().as_slice());
            assert_eq!(read.split_to(PREFACE.len() + 9)[..], sent[..PREFACE.len() + 9]);
            let mut decoder = Decoder::new();
            let mut next = |flags: u8, authority: &[u8]| {
                let length = usize::from(read[1]) << 8 | usize::from(read[2]);
                let frame = read.split_to(9 + length);
                assert_eq!(frame[3..5], [HEADERS, flags]);
                let decoded = decoder.decode(&frame[9..]).unwrap();
                assert_eq!(decoded.len(), 3);
                assert_eq!(decoded[0], (b":authority".to_vec(), authority.to_vec()));
                assert_eq!(decoded[1], (b":path".to_vec(), b"/a".to_vec()));
                if flags & END_STREAM == 0 {
                    assert_eq!(read.split_to(9 + 3000)[9..], [7; 3000]);
                }
            };
            next(END_HEADERS, b"localhost");
            next(END_HEADERS | END_STREAM, b"m1:5050");
            assert!(read.is_empty());
        }
    }

    #[tokio::test]
    async fn trailers_may_be_empty_and_headers_long() {
        let long = vec![b'a'; 2 * FRAME_BYTES_MAX];
        let block = Encoder::new().encode([(b"x-long".as_slice(), long.as_slice())]);
        let (first, rest) = block.split_at(FRAME_BYTES_MAX);
        let mut sent = [PREFACE.to_vec(), frame(HEADERS, 0, 1, first)].concat();
        let (second, third) = rest.split_at(rest.len().min(FRAME_BYTES_MAX));
        sent.extend([frame(CONTINUATION, 0, 1, second), frame(CONTINUATION, END_HEADERS, 1, third)].concat());
        let trailers = frame(HEADERS, END_HEADERS | END_STREAM, 1, &[]);
        sent.extend(&trailers);
        let mut read = BytesMut::from(renamed(&sent, 1000).await.unwrap().as_slice());
        read.advance(PREFACE.len());
        let mut block = Vec::new();
        let mut kinds = Vec::new();
        while !read.is_empty() {
            let length = usize::from(read[1]) << 8 | usize::from(read[2]);
            let frame = read.split_to(FRAME_HEADER_BYTES + length);
            kinds.push((frame[3], frame[4]));
            block.extend_from_slice(&frame[FRAME_HEADER_BYTES..]);
        }
        assert_eq!(Decoder::new().decode(&block).unwrap(), [(b"x-long".to_vec(), long)]);
        assert_eq!(kinds.last(), Some(&(HEADERS, END_HEADERS | END_STREAM)), "{kinds:?}");
        assert_eq!((kinds[0], kinds[kinds.len() - 2].1), ((HEADERS, 0), END_HEADERS), "{kinds:?}");
    }

    #[tokio::test]
    async fn few_bytes_do_not_become_many() {
        let block = Encoder::new().encode([(b"x-long".as_slice(), [b'a'; 3000].as_slice())]);
        // The newest header that was sent before, again and again.
        let repeated = [block, vec![0x80 | 62; 10_000]].concat();
        let too_large_a_table = [&[0x3f, 0xff, 0xff, 0x03][..], &[0x82]].concat();
        for block in [repeated, too_large_a_table] {
            let sent = [PREFACE.to_vec(), frame(HEADERS, END_HEADERS, 1, &block)].concat();
            assert!(renamed(&sent, 1000).await.is_err());
        }
    }

    #[tokio::test]
    async fn other_protocols_pass_and_nonsense_is_an_error() {
        let request = b"PRO / HTTP/1.1\r\n\r\n";
        assert_eq!(renamed(request, 4).await.unwrap(), request);
        let cut = [PREFACE, &[0, 0, 9, HEADERS, 4]].concat();
        assert_eq!(renamed(&cut, 4).await.unwrap(), cut, "the reader says what is missing");
        for payload in [frame(HEADERS, PADDED, 1, &[200]), frame(HEADERS, END_HEADERS, 1, &[0xff, 0xff, 0xff])] {
            assert!(renamed(&[PREFACE, &payload].concat(), 64).await.is_err());
        }
    }
}
