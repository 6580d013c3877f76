//! Length-prefixed protobuf messages.

use prost::Message;

/// The largest message: an environment and arguments fill it first. Larger ones are a fault of the other side.
const BYTES_MAX: usize = 16 * 1024 * 1024;

/// Bytes that arrived, of which the last message may still be incomplete.
#[derive(Debug, Default)]
pub(crate) struct Frames {
    bytes: Vec<u8>,
    start: usize,
}

#[derive(Debug, thiserror::Error)]
#[error("received an invalid message")]
pub(crate) struct InvalidFrame;

impl Frames {
    /// Writes a message behind its length.
    pub(crate) fn write(message: &impl Message, to: &mut Vec<u8>) {
        let length = u32::try_from(message.encoded_len()).unwrap_or(u32::MAX);
        to.extend_from_slice(&length.to_le_bytes());
        message.encode_raw(to);
    }

    /// The frame of a message that is already encoded.
    pub(crate) fn of(body: &[u8]) -> Vec<u8> {
        [u32::try_from(body.len()).unwrap_or(u32::MAX).to_le_bytes().as_slice(), body].concat()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.start == self.bytes.len()
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) {
        if self.start > 0 {
            self.bytes.drain(..self.start);
            self.start = 0;
        }
        self.bytes.extend_from_slice(bytes);
    }

    pub(crate) fn next<M: Message + Default>(&mut self) -> Result<Option<M>, InvalidFrame> {
        self.next_body()?.map(|body| M::decode(body).map_err(|_| InvalidFrame)).transpose()
    }

    pub(crate) fn next_body(&mut self) -> Result<Option<&[u8]>, InvalidFrame> {
        let rest = &self.bytes[self.start..];
        let Some((length, rest)) = rest.split_first_chunk::<4>() else { return Ok(None) };
        let length = u32::from_le_bytes(*length) as usize;
        if length > BYTES_MAX {
            return Err(InvalidFrame);
        }
        let Some(body) = rest.get(..length) else { return Ok(None) };
        self.start += 4 + length;
        Ok(Some(body))
    }
}
